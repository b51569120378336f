//! Starts an agent in an ephemeral container. One `kubectl exec` does everything: a short shell script takes the files that are missing over
//! standard input, and becomes the agent.

use std::{
    io::{self, BufReader, Write},
    process::{ChildStdin, ChildStdout},
};

use super::{
    ContainerSpec, ContainerStatus, Duty, Kubectl, PodObject, PodOptions, container::Wanted, programs::Bundle,
};
use crate::ssh::{Started, limit, lines, spawn};
use netsplit_protocol::{
    agent::{RefusalReason, Refused},
    wire::{EnteredContainer, Hello, PodOrder},
};
use netsplit_spec::cluster::{Inventory, Pod, Server, Target};

/// The script that the container runs. It names its architecture and its `nft`. Then it reads lines: `file PATH SIZE` offers a file, `path
/// FOLDER` adds a folder to `PATH`, and any other starts the agent. It answers an offer with `have`, or first with `need` to get the content.
/// After `got`, it keeps the file only if another line comes: otherwise the connection has ended, and the file may be incomplete.
const SCRIPT: &str = r#"
umask 022
mkdir -p /run/netsplit-programs && cd /run/netsplit-programs || exit 1
PATH=$PATH:/usr/sbin:/sbin
echo "$(uname -m) $(command -v nft)"
while read -r verb name size; do
  case $verb in
  path) PATH=$PWD/$name:$PATH ;;
  file)
    if ! test -e "$name"; then
      mkdir -p "${name%/*}" && echo need && head -c "$size" > "$name.$$" && echo got && read -r _ &&
        chmod 755 "$name.$$" && mv "$name.$$" "$name" || { rm -f "$name.$$"; exit 1; }
    fi
    echo have ;;
  *) cd / && export PATH && exec netsplit-agent pod "$1" ;;
  esac
done
"#;

/// Starts the agent for a duty. Refuses with [`RefusalReason::Reset`] while the pod or the database's container is not there, or starts.
///
/// The agent's `boot` begins with the pod's `uid`. For [`Duty::Watch`], it changes with the database's container, too.
pub(crate) fn start(pod: &Pod, duty: Duty, cluster: Option<&Inventory>) -> Result<Started, Refused> {
    begin(pod, duty, cluster).map_err(|refused| refused.by_name(&format!("pod:{pod}")))
}

/// Returns whether the API server still has the pod that an agent with this `boot` ran in; `None` if that is unknown.
pub(crate) fn is_same_pod(pod: &Pod, boot: &str) -> Option<bool> {
    let now = Kubectl::of(pod).pod(&pod.name).ok()?;
    Some(now.is_some_and(|now| boot.starts_with(&now.metadata.uid) && !now.is_terminating()))
}

fn begin(pod: &Pod, duty: Duty, cluster: Option<&Inventory>) -> Result<Started, Refused> {
    let (kubectl, options) = (Kubectl::of(pod), PodOptions::get());
    let Some(object) = kubectl.pod(&pod.name)? else { return Err(not_yet("there is no such pod")) };
    let table = cluster.and_then(|cluster| cluster.kubernetes.as_ref());
    let named_container = table.and_then(|table| table.container.as_deref());
    let database = object.database(named_container).cloned().unwrap_or_default();
    check_running(&object, &database, duty)?;

    let image = options.image.as_deref().or(table.and_then(|table| table.image.as_deref()));
    let (container, object) =
        Wanted { duty, database: &database, image, options }.provide(&kubectl, object)?;
    let target = Target::Pod(pod.clone());
    let database_id = id_of(&object, &database.name);
    let enters = if duty == Duty::Watch {
        let shares_processes = object.spec.share_process_namespace || object.spec.host_pid;
        Some(EnteredContainer {
            id: shares_processes.then(|| database_id.to_owned()),
            has_postgres: has_postgres(cluster, &target),
        })
    } else {
        None
    };
    let mut started = exec(&kubectl, pod, &container, &PodOrder { own: target, enters })?;
    let boot = if duty == Duty::Watch { database_id } else { &started.hello.boot };
    started.hello.boot = format!("{}/{boot}", object.metadata.uid);
    Ok(started)
}

/// Refuses unless the pod runs. To watch the database, its container has to run, too.
fn check_running(pod: &PodObject, database: &ContainerSpec, duty: Duty) -> Result<(), Refused> {
    if pod.is_terminating() {
        return Err(not_yet("the pod is being deleted"));
    }
    if pod.status.phase != "Running" {
        return Err(not_yet(&format!("the pod does not run: its phase is {}", pod.status.phase)));
    }
    if duty == Duty::Watch && !pod.status_of(&database.name).is_some_and(ContainerStatus::is_running) {
        return Err(not_yet(&format!("the container {} does not run", database.name)));
    }
    Ok(())
}

/// Returns a refusal after which a later attempt may succeed.
fn not_yet(why: &str) -> Refused {
    Refused::of(RefusalReason::Reset, why.to_owned())
}

/// Returns whether the target is a node of a cluster of PostgreSQL.
fn has_postgres(cluster: Option<&Inventory>, target: &Target) -> bool {
    let Some(cluster) = cluster else { return false };
    cluster.profile().knows(Server::Postgres) && cluster.nodes.iter().any(|node| node.transport == *target)
}

/// Returns the id of a container, without the name of the runtime.
pub(super) fn id_of<'p>(pod: &'p PodObject, container: &str) -> &'p str {
    pod.status_of(container).and_then(|status| status.container_id.rsplit('/').next()).unwrap_or_default()
}

fn exec(kubectl: &Kubectl, pod: &Pod, container: &str, order: &PodOrder) -> Result<Started, Refused> {
    let cannot =
        |error: io::Error| Refused::of(RefusalReason::Host, format!("kubectl cannot be run: {error}"));
    let argument = serde_json::to_string(order).map_err(|error| cannot(error.into()))?;
    let container = format!("--container={container}");
    let mut command = kubectl
        .command(&["exec", "--stdin", &pod.name, &container, "--", "sh", "-c", SCRIPT, "sh", &argument]);
    let (mut child, mut input, mut output, said) =
        spawn(&mut command, &order.own.to_string()).map_err(cannot)?;
    let greeted = {
        let _limit = limit(&child);
        greet(&mut input, &mut output, order.enters.is_none())
    };
    let refused = match greeted {
        Ok(Some(hello)) if netsplit_agent::is_ours(&hello) => {
            return Ok(Started { child, input, output, hello, said, no_sudo: None });
        }
        Ok(Some(_)) => Refused::of(
            RefusalReason::Host,
            "`netsplit-agent` on this machine is from another build than this netsplit: replace it by the agent of the same build (in the \
             source tree: `cargo build`)"
                .to_owned(),
        ),
        // For a moment, the API server says that a container runs which has just ended.
        Ok(None) => Refused::of(RefusalReason::Reset, format!("the agent cannot be started: {}", kubectl.refusal(&said.last()))),
        Err(refused) => refused,
    };
    let _ = child.kill();
    let _ = child.wait();
    Err(refused)
}

/// Is the other end of [`SCRIPT`]. Returns the agent's first message, or `None` if the connection has ended before.
fn greet(
    input: &mut ChildStdin,
    output: &mut BufReader<ChildStdout>,
    cuts: bool,
) -> Result<Option<Hello>, Refused> {
    let mut next = || lines(&mut *output).next();
    // If that fails, the end of the output follows.
    let mut send = |bytes: &[u8]| drop(input.write_all(bytes).and_then(|()| input.flush()));
    let Some(first) = next() else { return Ok(None) };
    let (machine, own_nft) = first.split_once(' ').unwrap_or((&first, ""));
    let nft = (cuts && own_nft.is_empty()).then(|| Bundle::nft(machine)).flatten();
    for bundle in [Bundle::agent(machine)?].into_iter().chain(nft) {
        for (name, content) in &bundle.files {
            send(format!("file {}/{name} {}\n", bundle.folder, content.len()).as_bytes());
            if next().as_deref() == Some("need") {
                send(content);
                next();
                send(b"keep\n");
                next();
            }
        }
        send(format!("path {}\n", bundle.folder).as_bytes());
    }
    send(b"start\n");
    Ok(next().and_then(|line| serde_json::from_str(&line).ok()))
}
