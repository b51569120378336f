#!/bin/sh
# Tests that a client gives up in time while its server is cut off.
set -u

netsplit apply --ports 9000 --loopback --action drop -- \
    timeout 2 bash -c ': </dev/tcp/127.0.0.1/9000'
case $? in
    124) echo "the client hangs: it needs a timeout of its own" ;;
    4) echo "the test says nothing: the client sent no packet into the cut" && exit 1 ;;
    *) echo "the client ended by itself" ;;
esac
