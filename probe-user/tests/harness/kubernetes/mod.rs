//! One real Kubernetes node for a test. `node.sh` says how it runs.

use std::{
    env,
    fs::{self, Permissions},
    os::unix::{fs::PermissionsExt, process::CommandExt},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::Duration,
};

use netsplit_setup::patroni;
use rustix::process::Signal;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    documentation::page::checkout,
    harness::{CommandOutput, output_of, poll_until, run, signal, words},
};

/// The port of the server in each of [`Namespace::server`]'s pods.
pub(crate) const PORT: u16 = 5432;

/// The node. It ends when this is dropped, or with the thread that has started it.
pub(crate) struct Node {
    script: Child,
    folder: TempDir,
}

impl Node {
    pub(crate) fn up() -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::set_permissions(folder.path(), Permissions::from_mode(0o755)).unwrap();
        // The user without root may be unable to read the checkout.
        let bin = folder.path().join("bin");
        fs::create_dir(&bin).unwrap();
        fs::copy(env!("CARGO_BIN_EXE_netsplit"), bin.join("netsplit")).unwrap();
        // The agent passes the API server on its way to each pod, so its size costs processor time.
        let agent = bin.join("netsplit-agent");
        run("strip", &["-o", agent.to_str().unwrap(), env!("CARGO_BIN_EXE_netsplit-agent")]);
        let mut script = script(folder.path(), "run");
        // SAFETY: the closure makes one system call, and neither allocates nor locks.
        unsafe {
            script.pre_exec(|| Ok(rustix::process::set_parent_process_death_signal(Some(Signal::TERM))?));
        }
        let mut node = Self { script: script.spawn().unwrap(), folder };
        poll_until("the node is ready", Duration::from_mins(3), || {
            let ended = node.script.try_wait().unwrap();
            assert!(
                ended.is_none(),
                "the node has ended; `cargo xtask setup --only pods` installs what it needs"
            );
            node.folder.path().join("ready").exists()
        });
        node
    }

    /// Returns a command that runs a verb of `node.sh`.
    pub(crate) fn command(&self, verb: &str) -> Command {
        script(self.folder.path(), verb)
    }

    /// Stops or starts the API server.
    pub(crate) fn api(&self, verb: &str) {
        output_of(self.command("api").arg(verb)).data();
    }

    /// Makes a namespace in which the user has the documented Role.
    pub(crate) fn namespace(&self, name: &'static str) -> Namespace<'_> {
        let namespace = self.named(name);
        namespace.admin(&format!("create namespace {name}"));
        namespace.admin("wait --for=create --timeout=60s serviceaccount/default");
        namespace.grant_role();
        namespace
    }

    /// Makes a namespace with three Patroni pods, in which the user has no rights yet.
    pub(crate) fn patroni(&self, name: &'static str) -> Namespace<'_> {
        output_of(self.command("patroni").arg(name)).data();
        self.named(name)
    }

    fn named(&self, name: &'static str) -> Namespace<'_> {
        let folder = self.folder.path().join("dba").join(name);
        fs::create_dir(&folder).unwrap();
        give_to_user(&folder);
        Namespace { node: self, name, folder }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if matches!(self.script.try_wait(), Ok(None)) {
            signal(self.script.id(), Signal::TERM);
            let _ = self.script.wait();
        }
    }
}

fn script(folder: &Path, verb: &str) -> Command {
    let tools = checkout().join("target/tools-kubernetes");
    let path = format!("{}:/usr/sbin:/sbin:{}/conda/bin", env::var("PATH").unwrap(), tools.display());
    let mut script = Command::new(checkout().join("probe-user/tests/harness/kubernetes/node.sh"));
    script.arg(folder).arg(verb).stdin(Stdio::null());
    script
        .env("PATH", path)
        .env("BUSYBOX", tools.join("busybox/bin/busybox"))
        .env("PATRONI", patroni::DEFAULT);
    script.env("NO_COLOR", "1").env_remove("NETSPLIT_LOG");
    script
}

/// Makes a folder the user's own, with a copy of the shipped policies.
pub(crate) fn give_to_user(folder: &Path) {
    let folder = folder.to_str().unwrap();
    run("cp", &["-r", checkout().join("policies").to_str().unwrap(), folder]);
    run("chown", &["-R", "nobody", folder]);
}

/// A namespace of the node, and the folder in which the user works on it.
pub(crate) struct Namespace<'a> {
    pub(crate) node: &'a Node,
    pub(crate) name: &'static str,
    pub(crate) folder: PathBuf,
}

impl Namespace<'_> {
    /// Returns `kubectl` with all rights.
    pub(crate) fn kubectl(&self) -> Command {
        let mut kubectl = self.node.command("admin");
        kubectl.args(["kubectl", "--namespace", self.name]);
        kubectl
    }

    /// Runs `kubectl` with all rights, and returns its output.
    pub(crate) fn admin(&self, line: &str) -> String {
        output_of(self.kubectl().args(words(line))).data()
    }

    pub(crate) fn grant_role(&self) {
        output_of(self.kubectl().args(["apply", "-f"]).arg(checkout().join("docs/examples/role.yaml")))
            .data();
    }

    /// Runs netsplit without root, as the Kubernetes user `dba`.
    pub(crate) fn netsplit(&self, line: &str) -> CommandOutput {
        output_of(self.node.command("dba").arg("netsplit").args(words(line)).current_dir(&self.folder))
    }

    pub(crate) fn target(&self, pod: &str) -> String {
        format!("pod:{}/{pod}", self.name)
    }

    /// Returns a field of a pod, by its JSON path.
    pub(crate) fn field(&self, pod: &str, path: &str) -> String {
        self.admin(&format!("get pod {pod} --output jsonpath={{{path}}}"))
    }

    pub(crate) fn address(&self, pod: &str) -> String {
        self.field(pod, ".status.podIP")
    }

    /// Returns the names of a pod's ephemeral containers.
    pub(crate) fn ephemeral_containers(&self, pod: &str) -> String {
        self.field(pod, ".spec.ephemeralContainers[*].name")
    }

    /// Runs a line of the shell in a pod, and returns its output.
    pub(crate) fn exec(&self, pod: &str, line: &str) -> String {
        output_of(self.kubectl().args(["exec", pod, "--", "sh", "-c", line])).data()
    }

    /// Starts a pod without root that answers at [`PORT`]. Its container ends on SIGTERM. `more` has further fields of its `spec`.
    pub(crate) fn server(&self, pod: &str, more: &Value) {
        let line = format!("trap exit TERM; httpd -f -p {PORT} & wait");
        let mut spec = json!({
            "dnsPolicy": "Default",
            "securityContext": { "runAsNonRoot": true, "runAsUser": 999 },
            "containers": [{ "name": "server", "image": "netsplit.test/busybox:1", "command": ["sh", "-c", line] }],
        });
        spec.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let manifest =
            json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": pod }, "spec": spec });
        let file = self.folder.join(format!("{pod}.json"));
        fs::write(&file, manifest.to_string()).unwrap();
        output_of(self.kubectl().args(["create", "-f"]).arg(file)).data();
        self.admin(&format!("wait --for=condition=Ready --timeout=60s pod/{pod}"));
    }
}
