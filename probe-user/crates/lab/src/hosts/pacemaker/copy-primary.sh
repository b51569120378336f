#!/bin/sh
# Replaces this node's data by a copy from the primary at an address: `copy-primary ADDRESS`. A failure leaves the old data.
set -eu
data=/var/lib/postgresql/15/main
# The keepalives end a copy whose source has lost its power.
source="host=$1 user=postgres password=netsplit connect_timeout=2 keepalives_idle=5 keepalives_interval=1 keepalives_count=5"

cd /
rm -rf $data.new
runuser -u postgres -- /usr/lib/postgresql/15/bin/pg_basebackup --dbname="$source" --checkpoint=fast --no-sync --pgdata=$data.new
runuser -u postgres -- touch $data.new/standby.signal
rm -rf $data
mv $data.new $data
