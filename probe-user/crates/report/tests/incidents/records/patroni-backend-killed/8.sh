#!/bin/sh
e=$(($(date +%s)+15)); psql -c "create table t as select generate_series(1,1500000) i"
# shellcheck disable=SC2016 # The shell that psql starts expands it.
while [ "$(date +%s)" -lt $e ]; do printf '%s\n' 'select pg_backend_pid() as p \gset' '\setenv P :p' '\! kill -9 $P' | psql -v ON_ERROR_STOP=1 >/dev/null 2>&1; done; true
