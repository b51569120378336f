# Hosts with systemd and sshd, and a laptop: `sh world.sh IMAGE PROGRAMS POLICIES ADDITION`. Each line of standard input names a host
# to boot. ADDITION is a script that runs in this shell before the first boot. It may be empty, and it may replace `run_host`.
#
# This is the first process of a PID namespace, in a mount and a network namespace of its own. All that it makes is in these
# namespaces and in memory, except cgroups. It ends when its standard input ends, and the kernel then ends everything else. So
# nothing remains, however netsplit or a test ends.
set -eu
image=$1 programs=$2 policies=$3 addition=$4
hosts="pg1 pg2 pg3 ha"

# A user of this machine can enter each process that has the same id, and `me` and `dba` can become root. Debian and systemd give these
# ids to no account.
me=65521 dba=65522 guest=65523
for id in $me $dba $guest; do
    if getent passwd "$id" > /dev/null; then
        echo "The hosts need the user id $id for themselves, but an account of this machine has it. Use a virtual machine." >&2
        exit 1
    fi
done

# A cgroup is visible on the whole machine. The number of the network namespace makes its name unique.
group=netsplit-hosts-$(stat --dereference --format=%i /proc/self/ns/net)
hierarchies=$(findmnt --list --noheadings --output=TARGET --types=cgroup,cgroup2) || {
    echo 'The hosts need cgroups, but none is mounted here. `ip netns exec` hides them; `nsenter --net=FILE` does not.' >&2
    exit 1
}

leave() {
    kill -KILL -1 || true
    wait
    for hierarchy in $hierarchies; do
        tries=50
        while [ -d "$hierarchy/$group" ] && [ $tries -gt 0 ]; do
            # The kernel may still be ending the processes.
            find "$hierarchy/$group" -depth -type d -exec rmdir {} + 2> /dev/null || sleep 0.1
            tries=$((tries - 1))
        done
    done
}
trap leave EXIT

mount -t tmpfs -o mode=755 run /run
hostname laptop

# Mounts a root folder at /run/NAME/root. What changes in it stays in memory.
root() {
    mkdir -p "/run/$1/changes" "/run/$1/work" "/run/$1/root"
    mount -t overlay -o "lowerdir=$2,upperdir=/run/$1/changes,workdir=/run/$1/work" "$1" "/run/$1/root"
}

# Adds a user and a group to the root folder that is the working directory: `add_user NAME ID`.
add_user() {
    chroot . useradd --key UID_MAX="$2" --key GID_MAX="$2" --uid="$2" --create-home --shell=/bin/bash "$1"
}

# The laptop: an ordinary user, whose OpenSSH reaches each host.
root laptop "$image"
cd /run/laptop/root
add_user me $me
mkdir -m 700 home/me/.ssh
ssh-keygen -q -t ed25519 -N '' -C me@laptop -f home/me/.ssh/id_ed25519
printf 'Host *\n    User dba\n' > home/me/.ssh/config
# OpenSSH's default takes a quarter of a second of processor time for each connection.
cat > etc/ssh/ssh_config.d/quick.conf << END
KexAlgorithms curve25519-sha256
Ciphers aes128-gcm@openssh.com
END
# The processes there are ordinary children of netsplit or of a test, so they need the /proc of its PID namespace.
for folder in dev proc sys; do mount --rbind "/$folder" "$folder"; done
mkdir -p opt/netsplit/bin opt/netsplit/lib/netsplit home/me/policies
mount --bind "$programs" opt/netsplit/bin
# A package keeps the agents there.
[ ! -d "$programs/../lib/netsplit" ] || mount --bind "$programs/../lib/netsplit" opt/netsplit/lib/netsplit
[ ! -d "$policies" ] || mount --bind "$policies" home/me/policies
mount -t proc proc /proc

# What all hosts have in common: an operator with sudo, and a user without.
root common "$image"
cd /run/common/root
add_user dba $dba
add_user guest $guest
for user in dba guest; do
    mkdir -m 700 "home/$user/.ssh"
    cp /run/laptop/root/home/me/.ssh/id_ed25519.pub "home/$user/.ssh/authorized_keys"
    chroot . chown -R "$user:" "/home/$user/.ssh"
done
echo 'dba ALL=(ALL) NOPASSWD: ALL' > etc/sudoers.d/dba
rm -f etc/ssh/ssh_host_*
printf '127.0.0.1 localhost\n10.99.1.11 pg1\n10.99.1.12 pg2\n10.99.1.13 pg3\n10.99.1.14 ha\n' | tee etc/hosts > /run/laptop/root/etc/hosts
cd /run
umount common/root

# Plugs a machine into a network: `add_link MACHINE INTERFACE BRIDGE PORT SUBNET`. It gets the same addresses each time.
add_link() {
    case $1 in
        laptop) number=10 ;;
        ha) number=14 ;;
        *) number=1${1#pg} ;;
    esac
    ip link add "$4" type veth peer name "$2" address "02:00:00:99:0$5:$number" netns "$1"
    ip link set "$4" master "$3" up
    ip -n "$1" address add "10.99.$5.$number/24" dev "$2"
    ip -n "$1" link set "$2" up
}

# Gives a machine a new network namespace, with a link to the network that all machines share.
connect() {
    ip netns add "$1"
    ip -n "$1" link set lo up
    add_link "$1" eth0 bridge "$1" 1
}

ip link add bridge type bridge
ip link set bridge up
for machine in laptop $hosts; do connect "$machine"; done

# Makes a host's disk, and tells its key to the laptop.
install_host() {
    root "$1" "/run/common/changes:$image"
    echo "$1" > "$1/root/etc/hostname"
    # Without an id, systemd takes this for the first boot after the installation, and enables all services.
    tr -d - < /proc/sys/kernel/random/uuid > "$1/root/etc/machine-id"
    # No program can be started from /home on pg2.
    [ "$1" != pg2 ] || echo '/home /home none bind,noexec 0 0' > "$1/root/etc/fstab"
    ssh-keygen -q -t ed25519 -N '' -C "$1" -f "$1/root/etc/ssh/ssh_host_ed25519_key"
    echo "$1 $(cut -d ' ' -f 1,2 "$1/root/etc/ssh/ssh_host_ed25519_key.pub")" >> laptop/root/home/me/.ssh/known_hosts
}

# Moves this shell into a host's cgroups. Each host has its own, because systemd takes all processes in its cgroup for its own.
join_cgroups() {
    for hierarchy in $hierarchies; do
        mkdir -p "$hierarchy/$group/$1"
        # `cpuset` takes no process before it was set up, and systemd does not use it.
        echo 0 > "$hierarchy/$group/$1/cgroup.procs" 2> /dev/null || true
        # By default, a busy machine gives a cgroup as little processor time as one process outside it. Three hosts need more.
        for share in cpu.shares=8192 cpu.weight=800; do
            [ ! -e "$hierarchy/$group/${share%=*}" ] || echo "${share#*=}" > "$hierarchy/$group/${share%=*}"
        done
    done
}

# Boots a host once, and returns when it ends: `boot_host HOST OPTION`, with an option for systemd-nspawn. Returns 133 for a reboot.
boot_host() {
    # No program can be started from /tmp on pg2.
    tmp=mode=1777
    [ "$1" != pg2 ] || tmp=mode=1777,noexec
    systemd-nspawn --quiet --boot --register=no --keep-unit --link-journal=no --resolv-conf=off --timezone=off \
        --directory="/run/$1/root" --machine="$1" --network-namespace-path="/run/netns/$1" --tmpfs="/tmp:$tmp" \
        --capability=all --system-call-filter="bpf perf_event_open" "$2"
}

# Runs a host until it is powered off.
run_host() {
    join_cgroups "$1"
    while
        boot_host "$1" --bind-ro=/var/lib/netsplit/patroni
        [ $? = 133 ]
    do :; done
}

eval "$addition"
touch laptop/root/home/me/.ssh/known_hosts
chown -R $me:$me laptop/root/home/me/.ssh
echo ready
while read -r host; do
    [ -d "$host" ] || install_host "$host"
    run_host "$host" < /dev/null > "$host/console" 2>&1 &
done
