#!/bin/sh
psql -c "alter system set archive_command='test -e ../once || { touch ../once; sleep 27; }'" -c "select pg_reload_conf()" -c "select pg_sleep(1)" -c "select pg_switch_wal()"
