#!/bin/sh
setsid psql -c "begin; select * from t; select pg_sleep(22)" >>bg.log 2>&1 </dev/null &
