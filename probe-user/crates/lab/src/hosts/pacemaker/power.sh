#!/bin/sh
# The command `power`, by which the laptop's user and the fence agent work the switch of `switch.sh`.
set -eu
power=/run/lab/power

usage() {
    cat << END
usage: power off HOST          cut the power; the host stays off, also if the cluster asks for its reboot
       power on HOST           give the power back; the host boots after the firmware's time
       power reboot HOST       do both, unless the host is off
       power firmware SECONDS  change the firmware's time, also for hosts that wait for it now
       power status            print which hosts have power, and the firmware's time
       power log               print who asked for what, and what happened
END
}

fail() {
    echo "power: $1" >&2
    exit "$2"
}

# Sends a request to the switch, and waits until it was executed.
ask() {
    id=$(cat /proc/sys/kernel/random/uuid)
    echo "$id $(uname -n) $1 $2" > $power/requests
    until [ -e "$power/answers/$id" ]; do sleep 0.05; done
    read -r answer < "$power/answers/$id"
    [ "$answer" = ok ] || fail "$answer" 1
}

check_host() {
    for folder in "$power"/hosts/*; do
        [ "${folder##*/}" != "$1" ] || return 0
    done
    fail "there is no host '$1'; 'power status' lists them" 2
}

check_seconds() {
    case $1 in
        '' | *[!0-9]* | 0?* | ???????*) fail "'$1' is no time; write whole seconds from 0 to 999999, such as 120" 2 ;;
    esac
}

status() {
    for folder in "$power"/hosts/*; do
        if [ -e "$folder/on" ]; then state=on; else state=off; fi
        echo "${folder##*/} $state"
    done
    echo "firmware $(cat $power/firmware)"
}

case $#:${1-} in
    2:on | 2:off | 2:reboot)
        check_host "$2"
        ask "$1" "$2"
        ;;
    2:firmware)
        check_seconds "$2"
        ask "$1" "$2"
        ;;
    1:status) status ;;
    1:log) cat $power/log ;;
    1:--help | 1:-h) usage ;;
    *)
        usage >&2
        exit 2
        ;;
esac
