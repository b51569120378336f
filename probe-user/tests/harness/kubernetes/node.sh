#!/usr/bin/env bash
# One real Kubernetes node for tests, in namespaces of its own and with no route out. Run it as root.
#
#   node.sh FOLDER run                  runs the node until SIGTERM; FOLDER/ready exists once it takes pods
#   node.sh FOLDER admin COMMAND...     runs a command as root, with all rights in Kubernetes
#   node.sh FOLDER dba COMMAND...       runs a command without root, as the Kubernetes user `dba`, who has no rights yet
#   node.sh FOLDER job COMMAND...       does the same without a kubeconfig, with the login that a pod of a CI job has
#   node.sh FOLDER inside COMMAND...    runs a command in the network of the node itself, which reaches the pods
#   node.sh FOLDER patroni NAMESPACE    makes the namespace, starts patroni.yaml in it, and waits for the pods
#   node.sh FOLDER api stop|start       stops or starts the API server
#
# Commands see the machine's files. Those of `admin` and `dba` reach the API server but no pod, as on an operator's laptop.
# The programs come from PATH. BUSYBOX names a static busybox, and PATRONI the version of Patroni.
set -euo pipefail

here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")
folder=$(realpath -m "$1")
verb=$2
shift 2

# Prints the folder of this process's cgroup in each hierarchy.
own_cgroups() {
    if [[ -e /sys/fs/cgroup/cgroup.controllers ]]; then
        # In version 2, a cgroup with processes cannot pass controllers on, so the node's is below the root.
        echo /sys/fs/cgroup
        return
    fi
    local controllers path
    while IFS=: read -r _ controllers path; do
        controllers=${controllers#name=}
        local hierarchy=/sys/fs/cgroup/${controllers:-unified}
        # In a container, the root of the mount can be the process's cgroup.
        if [[ -d $hierarchy$path ]]; then echo "$hierarchy$path"; elif [[ -d $hierarchy ]]; then echo "$hierarchy"; fi
    done </proc/self/cgroup
}

# Removes the cgroups of nodes that have ended. The name of a node's cgroup has the pid of this script.
remove_cgroups() {
    local parent cgroup pid
    for parent in $(own_cgroups); do
        for cgroup in "$parent"/netsplit-node-*; do
            pid=${cgroup##*-}
            if [[ -d $cgroup && ($pid == "$$" || ! -d /proc/$pid) ]]; then
                find "$cgroup" -depth -type d -exec rmdir {} + || true
            fi
        done
    done
}

join_cgroups() {
    local parent cgroup
    for parent in $(own_cgroups); do
        cgroup=$parent/netsplit-node-$$
        mkdir "$cgroup"
        if [[ -e $parent/cpuset.mems && ! -e $parent/cgroup.controllers ]]; then
            cat "$parent/cpuset.cpus" >"$cgroup/cpuset.cpus"
            cat "$parent/cpuset.mems" >"$cgroup/cpuset.mems"
        fi
        echo "$BASHPID" >"$cgroup/cgroup.procs"
    done
}

run() {
    mkdir -p "$folder"/{bin,log}
    rm -f "$folder/ready"
    # The user without root may be unable to read the folder that kubectl comes from.
    install -m 755 "$(type -P kubectl)" "$folder/bin/kubectl"
    install -d -o nobody "$folder/dba"
    remove_cgroups
    (
        join_cgroups
        exec setpriv --pdeathsig KILL unshare --net --mount --pid --uts --ipc --cgroup --fork --kill-child \
            --mount-proc "$here/boot.sh" "$folder" 2>"$folder/log/boot"
    ) &
    node=$!
    echo "$node" >"$folder/pid"
    trap end EXIT
    trap 'exit 0' TERM INT
    wait "$node" || { cat "$folder/log/boot" >&2 && false; }
}

# Ends the node's first process. The kernel then ends all others, and `unshare` waits for that.
end() {
    local first
    rm -f "$folder/ready"
    first=$(ps -o pid= --ppid "$node") && kill -KILL $((first))
    wait "$node" 2>/dev/null || true
    remove_cgroups
}

# Prints the node's root folder.
root() { echo "/proc/$(<"$folder/pid")/root"; }

as() {
    local user=$1
    shift
    exec nsenter --net="$(root)/run/netns/laptop" \
        env PATH="$folder/bin:$PATH" KUBECONFIG="$folder/$user.conf" KUBECACHEDIR="$folder/$user/cache" "$@"
}

kubectl() { (as admin kubectl "$@"); }

# Puts the login of `dba` where a pod has that of its service account.
job() {
    local login=$folder/dba/account
    mkdir -p "$login"
    sed -n 's/.*token: "\(.*\)".*/\1/p' "$folder/dba.conf" | tr -d '\n' >"$login/token"
    sed -n 's/.*authority-data: \([^}]*\).*/\1/p' "$folder/dba.conf" | base64 -d >"$login/ca.crt"
    # shellcheck disable=SC2016 # the inner shell expands them
    as dba env -u KUBECONFIG HOME="$folder/dba" KUBERNETES_SERVICE_PORT=6443 \
        KUBERNETES_SERVICE_HOST="$(sed -n 's|.*https://\([^:]*\):.*|\1|p' "$folder/dba.conf")" \
        unshare --mount sh -ec 'mount -t tmpfs tmpfs /run; mkdir -p /run/secrets/kubernetes.io
            ln -s "$0" /run/secrets/kubernetes.io/serviceaccount; exec "$@"' "$login" \
        setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups "$@"
}

patroni() {
    local namespace=$1
    kubectl create namespace "$namespace"
    # An earlier namespace of this name may have left its data.
    rm -rf "$(root)/var/lib/volumes/${namespace:?}"
    sed "s/@PATRONI@/${PATRONI:?name a version of Patroni}/" "$here/patroni.yaml" | kubectl -n "$namespace" apply -f -
    kubectl -n "$namespace" wait --timeout=150s --for=jsonpath='{.status.readyReplicas}'=3 statefulset/pg
}

api() {
    case $1 in
    stop)
        touch "$folder/api-stopped"
        kill_api
        while kubectl get --raw /livez &>/dev/null; do sleep 0.2; done
        ;;
    start)
        rm -f "$folder/api-stopped"
        local deadline=$((SECONDS + 60))
        until kubectl get --raw /readyz &>/dev/null; do
            ((SECONDS < deadline))
            sleep 0.2
        done
        ;;
    *) return 2 ;;
    esac
}

# SIGTERM would leave open sessions of `kubectl exec` alive for a minute.
kill_api() {
    local node
    node=$(<"$folder/pid")
    nsenter --pid="/proc/$node/ns/pid_for_children" kill -KILL "$(<"$(root)/run/node/api.pid")"
}

case $verb in
run) run ;;
admin) as admin "$@" ;;
dba) as dba HOME="$folder/dba" setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups "$@" ;;
job) job "$@" ;;
inside) exec nsenter --net="/proc/$(<"$folder/pid")/ns/net" "$@" ;;
patroni) patroni "$@" ;;
api) api "$@" ;;
*)
    echo "unknown verb: $verb" >&2
    exit 2
    ;;
esac
