#!/bin/sh
mariadb --no-defaults -S "$NETSPLIT_DIR/socket" netsplit -e "create table big(i int primary key); insert into big select seq from seq_1_to_2000"
