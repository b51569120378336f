#!/bin/sh
# Prepares PostgreSQL after a boot, before Corosync starts: `rejoin ADDRESS NODES`, with the virtual address and the number of nodes.
#
# A former primary may have writes that the new one lacks, so each node takes a new copy. If a majority of the nodes waits for a copy,
# the cluster has no quorum, and no primary will come. These nodes then join with the data that they have.
set -eu
address=$1 nodes=$2
# All hosts share this folder. A node locks its file there while it waits, and a loss of power releases the lock.
waiting=/run/lab/waiting
own=$waiting/$(uname -n)

# Tells all waiting nodes to keep their data, if they are a majority. Each gets a file, because the first to leave may end the majority.
release_majority() {
    set --
    for lock in "$waiting"/*.lock; do
        flock --shared --nonblock "$lock" true || set -- "$@" "${lock%.lock}.keep"
    done
    [ $(($# * 2)) -le "$nodes" ] || touch "$@"
}

# The resource agent takes a server that was not shut down for a failed one.
recover_own_data() {
    pg_ctlcluster --skip-systemctl-redirect -o '-c listen_addresses=' 15 main start
    pg_ctlcluster --skip-systemctl-redirect 15 main stop
}

rm -f "$own.keep"
exec 9> "$own.lock"
flock 9
until copy-primary "$address"; do
    release_majority
    if [ -e "$own.keep" ]; then
        recover_own_data
        break
    fi
    sleep 1
done
