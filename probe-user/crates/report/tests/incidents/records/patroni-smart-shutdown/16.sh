#!/bin/sh
setsid psql -c "select pg_sleep(25)" >>bg.log 2>&1 </dev/null &
sleep 1; kill -TERM "$(head -1 data/postmaster.pid)"
