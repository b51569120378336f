# shellcheck shell=sh
# The power switch of the hosts. This is an addition to `world.sh`, and uses its functions. `$rings` is the number of networks.
#
# The laptop and the hosts reach the switch through the folder /run/lab, which no cut affects. `power.sh` is the client.
#
#   power/requests      a pipe with lines of ID ASKER ACTION TARGET
#   power/answers/ID    "ok", or why the request was refused
#   power/firmware      the seconds between the return of the power and the boot
#   power/log           who asked for what, and what happened
#   power/hosts/HOST    `on` exists while the host has power, and `running` from its boot until its last process has ended
: "${rings:?}" "${hierarchies:?}" "${group:?}" "${me:?}"
power=/run/lab/power

# The seconds that the switch takes for a host's request, as a BMC does. Two hosts that ask within this time both lose their power.
reaction=1

log() {
    echo "$(date --utc +%FT%T.%2NZ) $*" >> $power/log
}

has_power() {
    [ -e "$power/hosts/$1/on" ]
}

start_firmware() {
    date +%s%3N > "$power/hosts/$1/since.new"
    mv "$power/hosts/$1/since.new" "$power/hosts/$1/since"
}

# Reads the firmware's time anew at each call, so that a shorter time also ends a boot that has begun.
is_firmware_done() {
    has_power "$1" || return 1
    read -r since < "$power/hosts/$1/since"
    read -r seconds < $power/firmware
    [ "$(date +%s%3N)" -ge $((since + seconds * 1000)) ]
}

# Removes a host's links and its network namespace, with all addresses, rules and programs in it.
disconnect() {
    ip link delete "$1" || true
    [ ! -e "/run/netns/$1" ] || ip netns delete "$1"
    ip link delete "$1-ring1" 2> /dev/null || true
}

# Boots a host with a new network namespace and new cgroups, and returns when it has ended.
run_once() {
    connect "$1"
    [ "$rings" = 1 ] || add_link "$1" eth1 ring1 "$1-ring1" 2
    log "$1 boots"
    code=0
    boot_host "$1" --bind=/run/lab || code=$?
    disconnect "$1"
    for hierarchy in $hierarchies; do
        find "$hierarchy/$group/$1" -mindepth 1 -depth -type d -exec rmdir {} + 2> /dev/null || true
    done
    has_power "$1" || return 0
    if [ $code = 133 ]; then
        log "$1 has reset itself"
        start_firmware "$1"
    else
        log "$1 has switched itself off"
        rm -f "$power/hosts/$1/on"
    fi
}

# Boots a host whenever it has power. The first boot does not wait for the firmware.
run_host() {
    join_cgroups "$1"
    disconnect "$1"
    state=$power/hosts/$1
    mkdir "$state"
    read -r shell _ < /proc/self/stat
    echo "$shell" > "$state/shell"
    touch "$state/on"
    while :; do
        # In this order, a `cut_power` at the same moment either sees `running`, or prevents the boot.
        touch "$state/running"
        if has_power "$1"; then run_once "$1"; fi
        rm "$state/running"
        until is_firmware_done "$1"; do sleep 0.2; done
    done
}

children() {
    cat "/proc/$1/task/$1/children" 2> /dev/null || true
}

# Prints the id of a host's systemd, if it runs. Its parent is systemd-nspawn, which is a child of the shell in `run_host`.
first_process() {
    read -r shell < "$power/hosts/$1/shell"
    for child in $(children "$shell"); do children "$child"; done
}

# Ends a host. The links die first, because the kernel would send a FIN or a RST for each socket of a killed process.
kill_host() {
    processes=$(first_process "$1")
    printf 'link set %s down\n' "$1" "$1-ring1" | ip -force -batch - 2> /dev/null || true
    for process in $processes; do kill -KILL "$process" 2> /dev/null || true; done
}

cut_power() {
    rm -f "$power/hosts/$1/on"
    kill_host "$1"
    log "$1 is off"
    # A host that was about to boot had no process yet.
    while [ -e "$power/hosts/$1/running" ]; do
        sleep 0.05
        kill_host "$1"
    done
}

give_power() {
    start_firmware "$1"
    touch "$power/hosts/$1/on"
    log "$1 is on"
}

# Executes `on`, `off` or `reboot` for a host. A reboot leaves a host off that was off, so that fencing does not undo `power off`.
switch_host() {
    if has_power "$2"; then
        [ "$1" = on ] || cut_power "$2"
        [ "$1" != reboot ] || give_power "$2"
    elif [ "$1" = on ]; then
        give_power "$2"
    else
        log "$2 stays off"
    fi
}

answer() {
    echo "$2" > "$power/answers/$1.new"
    mv "$power/answers/$1.new" "$power/answers/$1"
}

# Executes a request that was accepted, even if the asker loses its power in the meantime. Requests for one host take turns.
execute() {
    [ "$2" = laptop ] || sleep $reaction
    {
        flock 9
        switch_host "$3" "$4"
    } 9> "$power/hosts/$4/lock"
    answer "$1" ok
}

set_firmware() {
    echo "$1" > $power/firmware.new
    mv $power/firmware.new $power/firmware
}

serve() {
    while read -r id asker action target; do
        log "$asker asks: $action $target"
        if [ "$asker" != laptop ] && ! has_power "$asker"; then
            log "refused: $asker is off"
            answer "$id" "$asker is off"
        elif [ "$action" = firmware ]; then
            set_firmware "$target"
            answer "$id" ok
        else
            execute "$id" "$asker" "$action" "$target" &
        fi
    done
}

if [ "$rings" = 2 ]; then
    ip link add ring1 type bridge
    ip link set ring1 up
fi
umask 022
mkdir -p $power/answers $power/hosts /run/lab/waiting /run/laptop/root/run/lab
mount --bind /run/lab /run/laptop/root/run/lab
set_firmware 8
touch $power/log
mkfifo -m 600 $power/requests
chown "$me" $power/requests
# The pipe is open for writing, too, so that it does not end after the first client.
serve 0<> $power/requests > /dev/null &
