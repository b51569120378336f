#!/bin/sh
setsid mariadb --no-defaults -S "$NETSPLIT_DIR/socket" netsplit -e "alter table big add h char(128) as (sha2(repeat(i,300000),512)) stored" >>bg.log 2>&1 </dev/null &
