//! Runs the user's own `kubectl`, with their context and logins, and says what to do if the API server refuses.

use std::{
    io::{self, Read, Write},
    process::{Child, Command, Stdio},
    thread,
    time::Duration,
};

use serde::{Deserialize, de::DeserializeOwned};

use super::PodObject;
use netsplit_base::clock::wait_for;
use netsplit_protocol::agent::{RefusalReason, Refused};
use netsplit_spec::cluster::Pod;

/// How long a request may take, with the user's login plugin.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// How often a wait looks whether kubectl has ended.
const GLANCE: Duration = Duration::from_millis(10);

/// The shell's exit code for a program that it does not find.
const NOT_FOUND: i32 = 127;

/// `kubectl` for one namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Kubectl {
    /// `None` means the namespace of the user's context.
    pub namespace: Option<String>,
}

impl Kubectl {
    /// Returns `kubectl` for the namespace of a pod.
    pub fn of(pod: &Pod) -> Self {
        Self { namespace: pod.namespace.clone() }
    }

    /// Returns the command with these arguments. It ignores Ctrl-C, which is for netsplit: netsplit then ends its sessions in order.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", "trap '' INT QUIT; exec kubectl \"$@\"", "kubectl"]);
        command.args(self.namespace.iter().map(|namespace| format!("--namespace={namespace}")));
        command.args(arguments);
        command
    }

    /// Runs kubectl with this input, and returns what it printed.
    pub fn run(&self, arguments: &[&str], input: &str) -> Result<String, Refused> {
        self.run_within(ANSWER_TIMEOUT, arguments, input)
    }

    /// netsplit keeps the time itself. With `--request-timeout`, kubectl in a pod does not use the pod's login (kubernetes#93474).
    pub(super) fn run_within(
        &self,
        limit: Duration,
        arguments: &[&str],
        input: &str,
    ) -> Result<String, Refused> {
        let cannot =
            |error: io::Error| Refused::of(RefusalReason::Host, format!("kubectl cannot be run: {error}"));
        let mut command = self.command(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().map_err(cannot)?;
        // If kubectl has ended already, its own words say why.
        let _ = child.stdin.take().map(|mut pipe| pipe.write_all(input.as_bytes()));
        let (output, errors) = (text_of(child.stdout.take()), text_of(child.stderr.take()));
        match code_of(&mut child, limit).map_err(cannot)? {
            Some(0) => Ok(output.join().unwrap_or_default()),
            Some(NOT_FOUND) => Err(Refused::of(
                RefusalReason::Host,
                "netsplit reaches pods through kubectl, and there is none in PATH: install kubectl 1.31 or newer".to_owned(),
            )),
            Some(_) => Err(self.refusal(&errors.join().unwrap_or_default())),
            None => Err(self.refusal(&format!("no answer within {} s", limit.as_secs()))),
        }
    }

    /// Returns what `kubectl get` prints for these arguments, or `None` if the named object does not exist.
    pub fn get<T: DeserializeOwned>(&self, arguments: &[&str]) -> Result<Option<T>, Refused> {
        self.get_within(ANSWER_TIMEOUT, arguments)
    }

    pub(super) fn get_within<T: DeserializeOwned>(
        &self,
        limit: Duration,
        arguments: &[&str],
    ) -> Result<Option<T>, Refused> {
        let text = self.run_within(
            limit,
            &[&["get", "--output=json", "--ignore-not-found"], arguments].concat(),
            "",
        )?;
        if text.trim().is_empty() {
            return Ok(None);
        }
        serde_json::from_str(&text).map(Some).map_err(|error| {
            let said = format!("the answer to `kubectl get {}` cannot be read: {error}", arguments.join(" "));
            Refused::of(RefusalReason::Host, said)
        })
    }

    /// Returns the objects of a kind, such as `pods`, that fit a label selector. An empty selector means all.
    pub fn list<T: DeserializeOwned>(&self, kind: &str, selector: &str) -> Result<Vec<T>, Refused> {
        #[derive(Deserialize)]
        struct List<T> {
            items: Vec<T>,
        }
        let list: Option<List<T>> = self.get(&[kind, &format!("--selector={selector}")])?;
        Ok(list.map_or_default(|list| list.items))
    }

    /// Returns the pod with this name, if there is one.
    pub fn pod(&self, name: &str) -> Result<Option<PodObject>, Refused> {
        self.get(&["pod", name])
    }

    /// Returns the URL of the API server to which the user's context leads. It is empty if kubectl itself runs in a pod, without a context.
    pub fn server(&self) -> String {
        let asked = ["config", "view", "--minify", "--output=jsonpath={.clusters[0].cluster.server}"];
        self.run(&asked, "").unwrap_or_default().trim().to_owned()
    }

    /// Makes a refusal of what kubectl has said on stderr. It names the rule or the label that is missing.
    pub fn refusal(&self, errors: &str) -> Refused {
        // The other lines are warnings and the log of client-go.
        let is_log = |line: &&str| line.starts_with("Warning:") || line.contains(".go:");
        let lines: Vec<_> =
            errors.lines().map(str::trim).filter(|line| !line.is_empty() && !is_log(line)).collect();
        let words = if lines.is_empty() { errors.trim().to_owned() } else { lines.join(" ") };
        let fix = self.fix(&words).map_or_default(|fix| format!("; {fix}"));
        Refused::of(RefusalReason::Host, format!("kubectl: {}{fix}", words.trim_end_matches(['.', '?'])))
    }

    fn fix(&self, words: &str) -> Option<String> {
        let quoted = |before: &str| Some(words.split_once(before)?.1.split_once('"')?.0);
        let namespace = quoted("in the namespace \"").or(self.namespace.as_deref()).unwrap_or("NAMESPACE");
        if let Some(resource) = quoted(" resource \"").filter(|_| is_forbidden(words)) {
            let verb = words.split_once(" cannot ")?.1.split(' ').next()?;
            // kubectl tries WebSocket first, which older API servers take for `get`.
            let verbs = if resource == "pods/exec" { "create, get" } else { verb };
            let group = quoted("in API group \"").unwrap_or_default();
            return Some(format!(
                "your Role in the namespace {namespace} needs the rule `{{apiGroups: [\"{group}\"], resources: [{resource}], verbs: \
                 [{verbs}]}}`; docs/examples/role.yaml has the whole Role"
            ));
        }
        if words.contains("violates PodSecurity") {
            // `restricted` refuses root. If `baseline` refuses a container that watches, the database's own has too many capabilities.
            let (why, level, more) = if words.contains("PodSecurity \"restricted")
                && !words.contains("NET_ADMIN")
            {
                let why = "a container that watches starts as root, which the level `baseline` of Pod Security allows";
                (why, "baseline", "; cuts need `privileged`")
            } else {
                ("only the level `privileged` of Pod Security allows NET_ADMIN", "privileged", "")
            };
            return Some(format!(
                "{why}, so the namespace needs this label during the test: \
                 `kubectl label --overwrite namespace {namespace} pod-security.kubernetes.io/enforce={level}`{more}"
            ));
        }
        if words.contains("unknown flag") {
            return Some("netsplit needs kubectl 1.31 or newer".to_owned());
        }
        let is_unreachable =
            ["connect", "no answer within", "logged in"].iter().any(|part| words.contains(part));
        is_unreachable.then(|| "`kubectl get pods` has to work without a question".to_owned())
    }
}

/// Returns whether kubectl's words say that the API server does not allow a request.
pub(super) fn is_forbidden(words: &str) -> bool {
    words.contains("forbidden")
}

/// Reads a stream to its end, on a thread of its own.
fn text_of(stream: Option<impl Read + Send + 'static>) -> thread::JoinHandle<String> {
    thread::spawn(move || {
        let mut bytes = Vec::new();
        let _ = stream.map(|mut stream| stream.read_to_end(&mut bytes));
        String::from_utf8_lossy(&bytes).into_owned()
    })
}

/// Waits for kubectl's exit code. Kills kubectl, and returns `None`, if that takes too long.
fn code_of(child: &mut Child, limit: Duration) -> io::Result<Option<i32>> {
    if let Some(status) = wait_for(limit, GLANCE, || child.try_wait().transpose()) {
        return Ok(Some(status?.code().unwrap_or(1)));
    }
    child.kill()?;
    child.wait().map(|_| None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_names_the_rule_or_the_label_that_is_missing() {
        let kubectl = Kubectl { namespace: Some("shop".to_owned()) };
        let denied = |verb, resource, group| {
            format!(
                "Error from server (Forbidden): pods \"db-0\" is forbidden: User \"dba\" cannot {verb} resource \"{resource}\" in API \
                 group \"{group}\" in the namespace \"shop\""
            )
        };
        for (errors, fix) in [
            (
                denied("patch", "pods/ephemeralcontainers", ""),
                "`{apiGroups: [\"\"], resources: [pods/ephemeralcontainers], verbs: [patch]}`",
            ),
            (denied("create", "pods/exec", ""), "resources: [pods/exec], verbs: [create, get]"),
            (
                denied("list", "endpointslices", "discovery.k8s.io"),
                "`{apiGroups: [\"discovery.k8s.io\"], resources: [endpointslices], verbs: [list]}`",
            ),
            (
                "Error from server (Forbidden): pods \"db-0\" is forbidden: violates PodSecurity \"baseline:latest\"".to_owned(),
                "namespace shop pod-security.kubernetes.io/enforce=privileged",
            ),
            ("error: unknown flag: --custom".to_owned(), "kubectl 1.31"),
            (
                "E1226 1 memcache.go:265] noise\nThe connection to the server localhost:8080 was refused".to_owned(),
                "kubectl: The connection to the server localhost:8080 was refused; `kubectl get pods`",
            ),
        ] {
            let said = kubectl.refusal(&errors).said;
            assert!(said.contains(fix), "{said}");
        }
    }
}
