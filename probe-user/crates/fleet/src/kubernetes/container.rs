//! Finds an ephemeral container of netsplit in a pod, or makes one. It cannot be removed, so one that is still there is used again.

use std::time::Duration;

use serde_json::{Value, json};

use super::{ContainerSpec, ContainerStatus, Kubectl, PodObject, PodOptions};
use netsplit_base::clock::wait_for;
use netsplit_protocol::agent::{RefusalReason, Refused};
use netsplit_spec::cluster::{Inventory, Pod};

/// How long the kubelet may take to start a container, and to pull its image.
const START_TIMEOUT: Duration = Duration::from_mins(2);

/// How often a wait asks the API server.
const GLANCE: Duration = Duration::from_millis(200);

/// The reasons for which a container waits while all is well.
const STARTING: [&str; 2] = ["ContainerCreating", "PodInitializing"];

/// What each container's script begins with. The manual says how an operator ends the container by this file. The kubelet would make one
/// `$` of `$$`.
const BEGIN: &str = "mkdir -p /run; echo ${$} > /run/netsplit.pid; trap exit HUP; ";

/// How a shell waits, so that it still takes signals and reaps orphans.
const WAIT: &str = "while :; do sleep 86400 & wait $!; done";

/// What an agent in a pod is there for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Duty {
    /// It cuts and probes. Its container outlives that of the database.
    Cut,
    /// It watches, runs clients, and acts on servers. Its container sees the processes of the database's container, and ends with that.
    Watch,
}

/// The kinds of containers. The name of each begins with that of its kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Nft,
    Ebpf,
    Watch,
}

impl Kind {
    fn prefix(self) -> &'static str {
        match self {
            Self::Nft => "netsplit-cut-",
            Self::Ebpf => "netsplit-ebpf-",
            Self::Watch => "netsplit-watch-",
        }
    }

    /// Returns the pod's containers of this kind, the newest first.
    fn among(self, pod: &PodObject) -> impl Iterator<Item = &ContainerSpec> {
        pod.spec.ephemeral_containers.iter().rev().filter(move |one| one.name.starts_with(self.prefix()))
    }

    fn runs_in(self, pod: &PodObject) -> bool {
        self.among(pod).any(|one| pod.status_of(&one.name).is_some_and(ContainerStatus::is_running))
    }

    /// Returns the sets of capabilities to ask for, one after the other.
    fn capabilities(self, database: &ContainerSpec) -> Vec<Value> {
        let only = |add: &[&str]| vec![json!({"drop": ["ALL"], "add": add})];
        match self {
            Self::Nft => only(&["NET_ADMIN"]),
            Self::Ebpf => only(&[
                "NET_ADMIN",
                "SYS_ADMIN",
                "SYS_PTRACE",
                "SYS_CHROOT",
                "DAC_OVERRIDE",
                "CHOWN",
                "FOWNER",
                "MKNOD",
            ]),
            Self::Watch => {
                // Root can enter only a container whose capabilities it has, too.
                let context = &database.security_context;
                let mut same = context["capabilities"]["add"].as_array().cloned().unwrap_or_default();
                same.extend((context["privileged"] == true).then(|| json!("SYS_PTRACE")));
                // containerd gives that to every container, and CRI-O does not. A policy of the cluster may forbid asking for it.
                let more = [same.clone(), vec![json!("SYS_CHROOT")]].concat();
                vec![json!({"add": more}), json!({"add": same})]
            }
        }
    }

    /// Returns the script of the container's first process. When the pod is deleted, it must not end later than the database.
    fn script(self, pod: &PodObject) -> String {
        match self {
            Self::Nft => format!("{BEGIN}trap exit TERM; {WAIT}"),
            // Rules that delay need a TAP device.
            Self::Ebpf => {
                format!("{BEGIN}trap exit TERM; mkdir -p /dev/net; mknod /dev/net/tun c 10 200; {WAIT}")
            }
            // The agent has to see PostgreSQL shut down.
            Self::Watch if pod.spec.share_process_namespace => {
                format!(
                    "{BEGIN}trap 'while grep -qsx postgres /proc/[0-9]*/comm; do sleep 1; done; exit' TERM; {WAIT}"
                )
            }
            Self::Watch if pod.spec.host_pid => format!("{BEGIN}trap exit TERM; {WAIT}"),
            // The kernel ends it with the database's container. It has no child: PostgreSQL may be the first process there, and takes the
            // death of an orphan for a crash.
            Self::Watch => format!("{BEGIN}trap '' TERM; exec sleep 2147483647"),
        }
    }

    /// Returns the fields that `kubectl debug --custom` adds to the container.
    fn fields(self, capabilities: &Value, database: &ContainerSpec) -> Value {
        let mut context = json!({
            "runAsUser": 0,
            "runAsGroup": 0,
            "runAsNonRoot": false,
            "capabilities": capabilities,
        });
        if self == Self::Ebpf {
            // The runtimes' profile forbids mounting a bpffs.
            context["appArmorProfile"] = json!({"type": "Unconfined"});
        }
        let mut fields = json!({"securityContext": context, "workingDir": "/"});
        // A server can overwrite the variables of its process. The kubelet gives this container the same, so netsplit reads no Secret.
        if self == Self::Watch {
            (fields["env"], fields["envFrom"]) =
                (variables_of(database).into(), database.env_from.clone().into());
        }
        fields
    }
}

/// Returns a container's `env` for another one. `PATH` and those of the loader are left out, because they can name files that the other one lacks.
fn variables_of(database: &ContainerSpec) -> Vec<Value> {
    let mut all = database.env.clone();
    all.retain(|variable| {
        !variable["name"].as_str().is_some_and(|name| name == "PATH" || name.starts_with("LD_"))
    });
    for resource in
        all.iter_mut().filter_map(|it| it.pointer_mut("/valueFrom/resourceFieldRef")?.as_object_mut())
    {
        resource.entry("containerName").or_insert_with(|| json!(database.name));
    }
    all
}

/// The container that an agent needs.
pub(super) struct Wanted<'a> {
    pub(super) duty: Duty,
    pub(super) database: &'a ContainerSpec,
    /// The image that the operator has named.
    pub(super) image: Option<&'a str>,
    pub(super) options: &'a PodOptions,
}

/// Returns whether netsplit has ever made a container for cuts in the pod.
pub(super) fn has_cut(pod: &PodObject) -> bool {
    [Kind::Nft, Kind::Ebpf].iter().any(|kind| kind.among(pod).next().is_some())
}

/// Returns whether a container runs in which agents watch.
pub(super) fn has_running_watch(pod: &PodObject) -> bool {
    Kind::Watch.runs_in(pod)
}

/// Returns whether only nft can cut in a pod of this cluster: the operator has not asked for eBPF, and no container for it runs there.
pub fn lacks_ebpf(cluster: &Inventory) -> Result<bool, Refused> {
    for (_, pod) in cluster.pods().into_iter().filter(|_| !PodOptions::get().ebpf) {
        if !Kubectl::of(pod).pod(&pod.name)?.is_some_and(|object| Kind::Ebpf.runs_in(&object)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether an agent that only watches would add a container to the pod.
pub fn lacks_watcher(pod: &Pod, cluster: &Inventory) -> Result<bool, Refused> {
    let Some(object) = Kubectl::of(pod).pod(&pod.name)? else { return Ok(false) };
    let (options, table) = (PodOptions::get(), cluster.kubernetes.clone().unwrap_or_default());
    let database = object.database(table.container.as_deref()).cloned().unwrap_or_default();
    let image = options.image.as_deref().or(table.image.as_deref());
    Ok(Wanted { duty: Duty::Watch, database: &database, image, options }.find(&object).is_none())
}

impl Wanted<'_> {
    fn kind(&self) -> Kind {
        match self.duty {
            Duty::Cut if self.options.ebpf => Kind::Ebpf,
            Duty::Cut => Kind::Nft,
            Duty::Watch => Kind::Watch,
        }
    }

    fn image(&self) -> &str {
        self.image.unwrap_or(&self.database.image)
    }

    /// Returns a container that runs or starts, and will do. One for eBPF comes first, because only it sees all cuts.
    fn find<'p>(&self, pod: &'p PodObject) -> Option<&'p ContainerSpec> {
        let better = (self.duty == Duty::Cut).then_some(Kind::Ebpf);
        let target = (self.duty == Duty::Watch).then_some(&self.database.name);
        better.into_iter().chain([self.kind()]).flat_map(|kind| kind.among(pod)).find(|one| {
            let status = pod.status_of(&one.name);
            let is_any_image_good = self.image.is_none() && status.is_some_and(ContainerStatus::is_running);
            status.is_none_or(|status| status.state.get("terminated").is_none())
                && one.target_container_name.as_ref() == target
                && (is_any_image_good || one.image == self.image())
        })
    }

    /// Returns the name of a running container, and the pod as it is then.
    pub(super) fn provide(
        &self,
        kubectl: &Kubectl,
        mut pod: PodObject,
    ) -> Result<(String, PodObject), Refused> {
        let name = match self.find(&pod) {
            Some(found) => found.name.clone(),
            None => self.make(kubectl, &pod)?,
        };
        let mut is_fresh = true;
        let mut has_started = || {
            if !std::mem::take(&mut is_fresh) {
                let same =
                    kubectl.pod(&pod.metadata.name)?.filter(|now| now.metadata.uid == pod.metadata.uid);
                pod =
                    same.ok_or_else(|| Refused::of(RefusalReason::Reset, "the pod was deleted".to_owned()))?;
            }
            let status = pod.status_of(&name);
            match status.and_then(failure) {
                Some(why) => Err(self.not_started(&name, &why)),
                None => Ok(status.is_some_and(ContainerStatus::is_running).then_some(())),
            }
        };
        let late =
            || self.not_started(&name, &format!("it has not started within {} s", START_TIMEOUT.as_secs()));
        wait_for(START_TIMEOUT, GLANCE, || has_started().transpose()).ok_or_else(late)??;
        Ok((name, pod))
    }

    /// Adds a container to the pod, and returns its name.
    fn make(&self, kubectl: &Kubectl, pod: &PodObject) -> Result<String, Refused> {
        self.options.allow(pod)?;
        let kind = self.kind();
        // The next container of an image without a shell would fail, too, and stay in the pod.
        for earlier in kind.among(pod).filter(|one| one.image == self.image()) {
            if let Some(why) = pod.status_of(&earlier.name).and_then(failure).filter(|why| lacks_shell(why)) {
                return Err(self.not_started(&earlier.name, &why));
            }
        }
        let name = format!("{}{}", kind.prefix(), kind.among(pod).count() + 1);
        let (container, image) = (format!("--container={name}"), format!("--image={}", self.image()));
        let (target, script) = (format!("--target={}", self.database.name), kind.script(pod));
        let mut arguments =
            vec!["debug", &pod.metadata.name, &container, &image, "--image-pull-policy=IfNotPresent"];
        arguments.extend(["--profile=baseline", "--custom=/dev/stdin"]);
        arguments.extend((kind == Kind::Watch).then_some(target.as_str()));
        arguments.extend(["--", "sh", "-c", &script]);
        let mut first_refusal = None;
        for capabilities in kind.capabilities(self.database) {
            match kubectl.run(&arguments, &kind.fields(&capabilities, self.database).to_string()) {
                Ok(_) => return Ok(name),
                Err(refused) => drop(first_refusal.get_or_insert(refused)),
            }
        }
        // Another command may have made it at the same time.
        let found = kubectl.pod(&pod.metadata.name)?.and_then(|now| Some(self.find(&now)?.name.clone()));
        found.ok_or_else(|| {
            let why = first_refusal.map_or_default(|refused| refused.said);
            Refused::of(RefusalReason::Host, format!("the ephemeral container {name} cannot be made: {why}"))
        })
    }

    fn not_started(&self, name: &str, why: &str) -> Refused {
        let fix = if lacks_shell(why) {
            "name an image that has a shell with `--image`, such as `--image busybox`"
        } else {
            "`kubectl describe pod` may say more, and `--image` names another image"
        };
        let said = format!(
            "the ephemeral container {name} of the image {} does not run: {why}; {fix}",
            self.image()
        );
        Refused::of(RefusalReason::Host, said)
    }
}

/// Returns why a container has ended, or will not start.
fn failure(status: &ContainerStatus) -> Option<String> {
    let details = status.state.get("terminated").or_else(|| status.state.get("waiting"))?;
    let reason = details["reason"].as_str().filter(|reason| !STARTING.contains(reason))?;
    Some(
        details["message"]
            .as_str()
            .map_or_else(|| reason.to_owned(), |message| format!("{reason}: {message}")),
    )
}

/// Returns whether the runtime has not found `sh`. These are the words of runc and of crun.
fn lacks_shell(why: &str) -> bool {
    why.contains("executable file") && why.contains("not found")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a pod with these ephemeral containers: name, image and state.
    fn pod(containers: &[(&str, &str, &str)]) -> PodObject {
        let spec = |(name, image, _): &(&str, &str, &str)| json!({"name": name, "image": image, "targetContainerName": name.contains("watch").then_some("db")});
        let status = |(name, _, state): &(&str, &str, &str)| json!({"name": name, "state": {*state: {}}});
        serde_json::from_value(json!({
            "spec": {
                "containers": [{"name": "db", "image": "own"}],
                "ephemeralContainers": containers.iter().map(spec).collect::<Vec<_>>(),
            },
            "status": {"ephemeralContainerStatuses": containers.iter().map(status).collect::<Vec<_>>()},
        }))
        .unwrap()
    }

    #[test]
    fn a_container_that_is_still_there_is_used_again() {
        let (nft, ebpf) = (("netsplit-cut-1", "own", "running"), ("netsplit-ebpf-1", "own", "running"));
        let watch = ("netsplit-watch-1", "own", "running");
        let (cut, watches) = (Duty::Cut, Duty::Watch);
        for (containers, duty, wants_ebpf, image, expected) in [
            (vec![nft, watch], cut, false, None, Some(nft.0)),
            (vec![nft, watch], watches, true, None, Some(watch.0)),
            (vec![nft], cut, true, None, None),
            (vec![ebpf, nft], cut, false, None, Some(ebpf.0)),
            (vec![nft], cut, false, Some("tools"), None),
            (vec![("netsplit-cut-1", "tools", "running")], cut, false, None, Some(nft.0)),
            // Its image cannot be pulled.
            (vec![("netsplit-cut-1", "typo", "waiting")], cut, false, None, None),
            (vec![("netsplit-cut-1", "own", "waiting")], cut, false, None, Some(nft.0)),
            (vec![("netsplit-watch-1", "own", "terminated")], watches, false, None, None),
            (vec![("debugger-x", "own", "running")], cut, false, None, None),
        ] {
            let (pod, options) = (pod(&containers), PodOptions { ebpf: wants_ebpf, ..PodOptions::default() });
            let wanted = Wanted { duty, database: &pod.spec.containers[0], image, options: &options };
            assert_eq!(wanted.find(&pod).map(|one| one.name.as_str()), expected, "{containers:?}");
        }
    }

    #[test]
    fn the_container_that_watches_can_look_into_the_database() {
        for (context, expected) in [
            (Value::Null, json!(["SYS_CHROOT"])),
            (
                json!({"capabilities": {"add": ["SYS_NICE"], "drop": ["ALL"]}}),
                json!(["SYS_NICE", "SYS_CHROOT"]),
            ),
            (json!({"privileged": true}), json!(["SYS_PTRACE", "SYS_CHROOT"])),
        ] {
            let database = ContainerSpec { security_context: context, ..ContainerSpec::default() };
            assert_eq!(Kind::Watch.capabilities(&database)[0]["add"], expected);
        }
    }

    #[test]
    fn an_image_without_a_shell_gets_no_second_container() {
        let mut pod = pod(&[("netsplit-cut-1", "own", "terminated")]);
        let message = "exec: \"sh\": executable file not found in $PATH: unknown";
        pod.status.ephemeral_container_statuses[0].state =
            json!({"terminated": {"reason": "StartError", "message": message}});
        let options = PodOptions::default();
        let wanted =
            Wanted { duty: Duty::Cut, database: &pod.spec.containers[0], image: None, options: &options };
        let refused = wanted.make(&Kubectl::default(), &pod).unwrap_err();
        assert!(
            refused.said.contains("netsplit-cut-1") && refused.said.contains("`--image busybox`"),
            "{refused}"
        );
    }
}
