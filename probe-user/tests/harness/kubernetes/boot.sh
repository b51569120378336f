#!/usr/bin/env bash
# The first process of the node. node.sh starts it in new namespaces; everything that it changes ends with them.
set -euo pipefail

[[ $$ == 1 ]] || { echo "only node.sh can start this script" >&2 && exit 2; }
folder=$1
etc=/run/node
address=10.87.0.1
pods=10.244.0.0/24
image=netsplit.test/busybox:1

mount_folders() {
    local program
    mount -t tmpfs -o mode=755 node /run
    mkdir -p $etc/{bin,cni,patroni,sysctl}
    # The programs may lie in the folders that are covered below.
    for program in kube{-apiserver,-controller-manager,-scheduler,-proxy,let,ctl}; do
        touch "$etc/bin/$program"
        mount --bind "$(command -v "$program")" "$etc/bin/$program"
    done
    cp "${BUSYBOX:?name a static busybox}" $etc/busybox
    mount --bind /var/lib/netsplit/patroni $etc/patroni
    export PATH=$etc/bin:$PATH
    for covered in /opt /var/lib /var/log; do mount -t tmpfs -o mode=755 node $covered; done
    mkdir -m 777 /var/lib/volumes
}

# Mounts a /sys that shows the node's interfaces, and has the node's cgroup as the root of each hierarchy.
mount_sys() {
    local hierarchies type path options
    hierarchies=$(awk '$3 ~ /^cgroup2?$/ && $2 ~ "^/sys/fs/cgroup" { print $3, $2, $4 }' /proc/mounts)
    umount --recursive --lazy /sys
    mount -t sysfs sysfs /sys
    if [[ $hierarchies == "cgroup2 /sys/fs/cgroup "* ]]; then
        mount -t cgroup2 cgroup2 /sys/fs/cgroup
        mkdir /sys/fs/cgroup/init
        echo 1 >/sys/fs/cgroup/init/cgroup.procs
        sed 's/[^ ]\+/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
    else
        mount -t tmpfs -o mode=755 node /sys/fs/cgroup
        while read -r type path options; do
            mkdir "$path"
            mount -t "$type" -o "rw,${options#r[ow],}" "$type" "$path"
        done <<<"$hierarchies"
    fi
}

# containerd puts all containers below the cgroup `k8s.io`. With the default weight, they would together get as much processor time as one
# thread of the API server. On a busy machine, Patroni and netsplit's agents would then stall for seconds.
prefer_pods() {
    if [[ -e /sys/fs/cgroup/cgroup.controllers ]]; then
        mkdir /sys/fs/cgroup/k8s.io
        echo 2000 >/sys/fs/cgroup/k8s.io/cpu.weight
    else
        local cpu
        cpu=$(findmnt --noheadings --first-only --types cgroup --options cpu --output TARGET)
        mkdir "$cpu/k8s.io"
        echo 20480 >"$cpu/k8s.io/cpu.shares"
    fi
}

# The kubelet sets these for the whole kernel unless they have its values. It gets private files instead.
cover_sysctls() {
    local setting name
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        name=${setting%=*}
        echo "${setting#*=}" >"$etc/sysctl/${name##*/}"
        mount --bind "$etc/sysctl/${name##*/}" "/proc/sys/$name"
    done
}

# Makes the node's network, and the namespace `laptop`, which has a route to the API server only.
make_network() {
    hostname node
    ip link set lo up
    ip netns add laptop
    ip link add eth0 type veth peer name eth0 netns laptop
    ip address add $address/30 dev eth0
    ip link set eth0 up
    ip -n laptop address add 10.87.0.2/30 dev eth0
    ip -n laptop link set eth0 up
    ip -n laptop link set lo up
    echo 1 >/proc/sys/net/ipv4/ip_forward
    # A pod's reply to a connection through a Service must pass netfilter, although it stays on the bridge. Without the
    # module br_netfilter, kube-proxy masquerades such connections, so that the reply goes to the node.
    masquerade=false
    echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables || masquerade=true
    cat >$etc/cni/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{
  "type": "bridge", "bridge": "cni0", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "$pods"}}]}
END
}

make_logins() {
    local user token
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 7 -subj /CN=kubernetes \
        -addext "subjectAltName=IP:$address,IP:10.96.0.1" -keyout $etc/api.key -out $etc/api.crt 2>/dev/null
    openssl genrsa -out $etc/accounts.key 2048 2>/dev/null
    for user in admin:system:masters dba:people; do
        token=$(openssl rand -hex 16)
        echo "$token,${user%%:*},${user%%:*},${user#*:}" >>$etc/tokens
        install -m 600 /dev/stdin "$folder/${user%%:*}.conf" <<END
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://$address:6443", certificate-authority-data: $(base64 -w0 $etc/api.crt)}}]
users: [{name: test, user: {token: "$token"}}]
END
    done
    chown nobody "$folder/dba.conf"
    export KUBECONFIG=$folder/admin.conf KUBECACHEDIR=$etc/cache
}

# Makes the only image. It has busybox, and neither nft nor a C library. It is also the image of the pods' sandboxes.
make_image() {
    local root=$etc/image/root applet loader
    mkdir -p $root/{bin,etc,usr/{bin,lib,share},home/postgres,var/run/postgresql}
    mkdir -m 1777 $root/tmp
    cp $etc/busybox $root/bin/busybox
    for applet in $($etc/busybox --list); do [[ $applet == busybox ]] || ln -s busybox "$root/bin/$applet"; done
    # These links work where the node's /usr/lib is mounted.
    ln -s usr/lib $root/lib
    for loader in /lib64/ld-linux*; do
        if [[ -e $loader ]]; then mkdir -p $root/lib64 && ln -s "$(realpath "$loader")" "$root$loader"; fi
    done
    printf 'root:x:0:0::/:/bin/sh\npostgres:x:999:999::/home/postgres:/bin/sh\n' >$root/etc/passwd
    printf 'root:x:0:\npostgres:x:999:\n' >$root/etc/group
    chown 999:999 $root/home/postgres $root/var/run/postgresql
    tar -C $root --numeric-owner -cf $etc/image/layer.tar .
    cat >$etc/image/config.json <<END
{"architecture": "$(dpkg --print-architecture)", "os": "linux",
 "config": {"Env": ["PATH=/usr/bin:/bin"], "Cmd": ["sleep", "2147483647"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum <$etc/image/layer.tar | cut -d' ' -f1)"]}}
END
    echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"$image\"], \"Layers\": [\"layer.tar\"]}]" >$etc/image/manifest.json
    tar -C $etc/image -cf $etc/image.tar manifest.json config.json layer.tar
}

start() { "$@" &>>"$folder/log/$1" & }

# Repeats a command until it succeeds, for at most 90 seconds.
await() {
    local deadline=$((SECONDS + 90))
    until "$@" &>"$folder/log/await"; do
        ((SECONDS < deadline)) || { echo "the node waited in vain for: $*" >&2 && tail -n 5 "$folder"/log/[!b]* >&2 && exit 1; }
        sleep 0.3
    done
}

# Runs the API server whenever the file `api-stopped` is absent.
serve_api() {
    while sleep 0.1; do
        [[ -e $folder/api-stopped ]] && continue
        start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $address \
            --service-cluster-ip-range 10.96.0.0/24 --tls-cert-file $etc/api.crt --tls-private-key-file $etc/api.key \
            --token-auth-file $etc/tokens --authorization-mode RBAC --allow-privileged \
            --service-account-issuer https://kubernetes.default.svc --service-account-key-file $etc/accounts.key \
            --service-account-signing-key-file $etc/accounts.key --kubelet-preferred-address-types InternalIP
        echo $! >$etc/api.pid
        wait $! 2>/dev/null || true
    done
}

start_containerd() {
    cat >$etc/containerd.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$image"
restrict_oom_score_adj = true
disable_apparmor = true
disable_hugetlb_controller = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$etc/cni" }
END
    start containerd --config $etc/containerd.toml
    await ctr -n k8s.io images import $etc/image.tar
}

start_kubelet() {
    cat >$etc/kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
protectKernelDefaults: true
cgroupDriver: cgroupfs
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
failCgroupV1: false
makeIPTablesUtilChains: false
oomScoreAdj: 0
resolvConf: ""
localStorageCapacityIsolation: false
evictionHard: {memory.available: 1Mi}
imageGCHighThresholdPercent: 100
volumePluginDir: $etc/volume-plugins
# A container that has ended starts again soon, however often a test ends it.
featureGates: {KubeletCrashLoopBackOffMax: true}
crashLoopBackOff: {maxContainerRestartPeriod: 2s}
END
    start kubelet --config $etc/kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip $address
}

umask 022
mount_folders
mount_sys
prefer_pods
cover_sysctls
mount --make-rshared /
make_network
make_logins
start etcd --data-dir /var/lib/etcd
serve_api &
make_image
start_containerd
await kubectl get --raw /readyz
start kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
    --service-account-private-key-file $etc/accounts.key --root-ca-file $etc/api.crt \
    --flex-volume-plugin-dir $etc/volume-plugins --node-monitor-grace-period 10m
start kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0
# The zeros leave the kernel's limits for connection tracking alone.
start kube-proxy --kubeconfig "$KUBECONFIG" --proxy-mode nftables --cluster-cidr $pods --oom-score-adj 0 \
    --masquerade-all=$masquerade --conntrack-max-per-core 0 --conntrack-min 0 \
    --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
start_kubelet
await kubectl wait --timeout=0 --for=condition=Ready node/node
await kubectl get serviceaccount default
touch "$folder/ready"
wait
