#!/bin/sh
# Succeeds on the primary of a cluster that could fail over now: `is-whole.sh ADDRESS NODES`, with the virtual address and the number
# of nodes.
set -eu
address=$1 nodes=$2

ip -oneline address show | grep -qF " $address/"

sql="select count(*) from pg_stat_replication where state = 'streaming' and application_name ~ '^pg[0-9]'"
streaming=$(setpriv --reuid=postgres --regid=postgres --init-groups /usr/lib/postgresql/15/bin/psql -XAtqc "$sql")
[ "$streaming" = $((nodes - 1)) ]

# The primary's monitor gives 1001 to the primary, and at most 1000 to each standby that streams.
scores=$(cibadmin --query --scope nodes | grep 'name="master-postgres"')
[ "$(echo "$scores" | grep -c 'value="1001"')" = 1 ]
[ "$(echo "$scores" | grep -cE 'value="(1000|9[0-9][0-9])"')" = $((nodes - 1)) ]

# Pacemaker has seen each server start, and has nothing left to do.
[ "$(crm_resource --resource postgres-clone --locate | grep -c 'is running on')" = "$nodes" ]
crmadmin --status "$(crmadmin --dc_lookup --quiet)" 2>&1 | grep -q S_IDLE
