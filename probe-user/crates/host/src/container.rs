//! Finds the containers of docker and podman on this machine by their first processes.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs, io,
    path::{Component, Path, PathBuf},
    process::Command,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use crate::{
    program::{Program, ProgramError},
    stat::begin_of,
};
use netsplit_base::{errors::in_a_line, threads::lock};
use netsplit_spec::cluster::Target;

/// How long docker and podman may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// How long netsplit relies on an answer that a container does not run. Observers ask several times a second, and each question starts a
/// program.
const ABSENCE: Duration = Duration::from_secs(1);

/// The most symbolic links that a path may lead through, as in the kernel (`path_resolution(7)`).
const MOST_LINKS: usize = 40;

/// A running container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Container {
    /// `docker` or `podman`.
    pub(crate) engine: &'static str,
    /// Its first process, by the id on this machine.
    pub(crate) pid: u32,
    /// When that process started. A later process may have the same id, but not the same start.
    begin: u64,
    /// Its variables, each as `NAME=VALUE`.
    pub(crate) variables: Arc<Vec<String>>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ContainerError {
    #[error("the container `{0}` cannot be found: neither docker nor podman is installed here")]
    NoEngine(String),
    #[error(
        "the container `{name}` cannot be found ({answers}); `docker ps -a` and `podman ps -a`, as root, list those that \
         netsplit can find"
    )]
    Unknown {
        name: String,
        /// What docker and podman said.
        answers: String,
        /// Whether the container certainly does not exist. If this is false, an engine may only be down.
        is_gone: bool,
    },
    #[error("the container `{name}` does not run; `{engine} start {name}` starts it")]
    Stopped { name: String, engine: &'static str },
}

impl ContainerError {
    /// Returns whether the container certainly does not run.
    pub fn is_down(&self) -> bool {
        matches!(self, Self::Stopped { .. } | Self::Unknown { is_gone: true, .. })
    }
}

/// An answer of docker and podman, and when it came.
type EngineAnswer = (Instant, Result<Container, ContainerError>);

impl Container {
    /// Asks docker and podman for a container. An answer counts as long as the container's first process lives.
    pub(crate) fn named(name: &str) -> Result<Self, ContainerError> {
        static ANSWERS: Mutex<BTreeMap<String, EngineAnswer>> = Mutex::new(BTreeMap::new());
        let answers = || lock(&ANSWERS);
        if let Some((asked, answer)) = answers().get(name) {
            let counts = match answer {
                Ok(container) => begin_of(container.pid) == Some(container.begin),
                Err(_) => asked.elapsed() < ABSENCE,
            };
            if counts {
                return answer.clone();
            }
        }
        let answer = ask(name);
        answers().insert(name.to_owned(), (Instant::now(), answer.clone()));
        answer
    }

    /// Returns the container's root folder as a path of this machine.
    fn root(&self) -> PathBuf {
        PathBuf::from(format!("/proc/{}/root", self.pid))
    }
}

fn ask(name: &str) -> Result<Container, ContainerError> {
    let mut answers = Vec::new();
    for engine in ["docker", "podman"] {
        let mut inspect = command_of(engine);
        inspect.args([
            "inspect",
            "--type",
            "container",
            "--format",
            "{{.State.Pid}} {{json .Config.Env}}",
            name,
        ]);
        match Program::new(inspect).succeed(ANSWER_TIMEOUT, &|| false) {
            Ok(ended) => {
                let (first, variables) = ended.stdout.split_once(' ').unwrap_or((&ended.stdout, ""));
                let (first, variables) = (
                    first.trim().parse().ok(),
                    Arc::new(serde_json::from_str(variables).unwrap_or_default()),
                );
                let running =
                    first.and_then(|pid| Some(Container { engine, pid, begin: begin_of(pid)?, variables }));
                return running.ok_or_else(|| ContainerError::Stopped { name: name.to_owned(), engine });
            }
            Err(ProgramError::Start { source, .. }) if source.kind() == io::ErrorKind::NotFound => {}
            Err(ProgramError::Failed { said, .. }) => answers.push(format!("{engine}: {said}")),
            Err(error) => answers.push(in_a_line(&error)),
        }
    }
    Err(if answers.is_empty() {
        ContainerError::NoEngine(name.to_owned())
    } else {
        let is_gone = answers.iter().all(|said| said.to_lowercase().contains("no such container"));
        ContainerError::Unknown { name: name.to_owned(), answers: answers.join("; "), is_gone }
    })
}

/// Returns the names of all running containers.
pub fn names_of_containers() -> Vec<String> {
    listed(&[])
}

/// Returns the names of the containers of a project of Compose, in order, each with whether it runs.
pub fn containers_of_project(project: &str) -> BTreeMap<String, bool> {
    let label = format!("--filter=label=com.docker.compose.project={project}");
    let running = listed(&[&label]);
    listed(&[&label, "--all"]).into_iter().map(|name| (name.clone(), running.contains(&name))).collect()
}

/// Returns the command that prints the output of a running container.
pub fn logs_of_container(name: &str, options: &[&str]) -> Result<Command, ContainerError> {
    let mut logs = command_of(Container::named(name)?.engine);
    logs.arg("logs").args(options).arg(name);
    Ok(logs)
}

fn listed(options: &[&str]) -> Vec<String> {
    let names = |engine| {
        let mut list = command_of(engine);
        list.args(["ps", "--format", "{{.Names}}"]).args(options);
        Program::new(list).succeed(ANSWER_TIMEOUT, &|| false).map_or_default(|ended| ended.stdout)
    };
    let all = ["docker", "podman"].map(names).concat();
    all.lines().map(str::to_owned).collect()
}

/// Returns a command of docker or podman that concerns this machine, even if the environment or a setting names another
/// one: its process ids would be those of unrelated processes here.
pub(crate) fn command_of(engine: &str) -> Command {
    let mut command = Command::new(engine);
    command.env_remove("DOCKER_HOST").env("DOCKER_CONTEXT", "default").env_remove("CONTAINER_HOST");
    command
}

/// Returns the path by which this process reaches a file of a node. A container's files are below the root folder of its
/// first process. Only the path's symbolic links are followed, so the file need not exist.
pub fn path_on(target: &Target, path: &Path) -> Result<PathBuf, ContainerError> {
    match target {
        Target::Container(name) => Ok(below(&Container::named(name)?.root(), path)),
        _ => Ok(path.to_owned()),
    }
}

/// Follows the symbolic links of a path below `root`, as a process with this root folder would. The kernel would take an absolute link,
/// such as `/var/run` in most images, for a path of this machine.
fn below(root: &Path, path: &Path) -> PathBuf {
    let names = |path: &Path| -> Vec<OsString> {
        let names =
            path.components().rev().filter(|part| !matches!(part, Component::RootDir | Component::CurDir));
        names.map(|part| part.as_os_str().to_owned()).collect()
    };
    let (mut left, mut found, mut links) = (names(path), PathBuf::new(), 0);
    while let Some(name) = left.pop() {
        if name == ".." {
            found.pop();
            continue;
        }
        found.push(name);
        if links < MOST_LINKS
            && let Ok(link_target) = fs::read_link(root.join(&found))
        {
            links += 1;
            found = if link_target.is_absolute() {
                PathBuf::new()
            } else {
                found.parent().unwrap_or(Path::new("")).to_owned()
            };
            left.extend(names(&link_target));
        }
    }
    root.join(found)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_link_in_a_container_stays_in_it() {
        let folder = tempfile::tempdir().expect("a folder");
        let root = folder.path();
        fs::create_dir_all(root.join("run/postgresql")).expect("a folder");
        fs::create_dir(root.join("var")).expect("a folder");
        for (link_target, link) in
            [("/run", "var/run"), ("../../..", "var/up"), ("self", "self"), ("run", "r")]
        {
            symlink(link_target, root.join(link)).expect("a link");
        }
        for (path, expected) in [
            ("/var/run/postgresql", "run/postgresql"),
            ("/var/up/etc/passwd", "etc/passwd"),
            ("/r/../run/./x", "run/x"),
            ("relative", "relative"),
        ] {
            assert_eq!(below(root, Path::new(path)), root.join(expected), "{path}");
        }
        below(root, Path::new("/self"));
    }

    #[test]
    fn a_missing_container_is_reported_with_a_fix() {
        let error = Container::named("netsplit-there-is-none-of-this-name").expect_err("no container");
        assert!(error.to_string().contains("cannot be found"), "{error}");
    }
}
