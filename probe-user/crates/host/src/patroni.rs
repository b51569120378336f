//! Finds `patronictl` and the configuration that it needs, with the help of a running Patroni.

use std::{
    ffi::{OsStr, OsString},
    fs, io,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{arguments, environment_of, status_of};

/// The variable that names the configuration file of `patronictl`.
pub const PATRONICTL_CONFIG: &str = "PATRONICTL_CONFIG_FILE";

/// The beginnings of the variables by which Patroni's clients for Kubernetes and Consul find their server and their login. The default of
/// `KUBECONFIG` is below `HOME`.
///
/// Other variables must not be passed on: `setpriv` starts as root, so Patroni's user could run code as root by `LD_PRELOAD`.
const FOR_THE_STORE: [&str; 4] = ["HOME", "KUBECONFIG", "KUBERNETES_SERVICE_", "CONSUL_HTTP_"];

/// How a Patroni was started. `patronictl` reads the same configuration, as the same user: only that user may be able to
/// read the configuration and the keys that it names.
pub(crate) struct PatroniProcess {
    /// The program `patronictl`, which is installed beside Patroni.
    pub(crate) program: PathBuf,
    /// Patroni's own variables (`PATRONI_…`), and the one that names its configuration file.
    pub(crate) environment: Vec<(OsString, OsString)>,
    /// Its configuration file, or folder of files.
    pub(crate) file: Option<PathBuf>,
    /// Its variables of [`FOR_THE_STORE`]. In a container, docker and podman set them.
    for_the_store: Vec<(OsString, OsString)>,
    /// Its working directory.
    pub(crate) folder: PathBuf,
    user: String,
    group: String,
    groups: Vec<String>,
}

impl PatroniProcess {
    pub(crate) fn of(pid: u32) -> io::Result<Self> {
        let words = arguments(pid);
        let (program, file) = programs(&words);
        let (mut environment, mut for_the_store) = (Vec::new(), Vec::new());
        for (name, value) in environment_of(pid)? {
            if name.as_bytes().starts_with(b"PATRONI") {
                environment.push((name, value));
            } else if is_for_the_store(&name) {
                for_the_store.push((name, value));
            }
        }
        if let Some(file) = file {
            environment.push((PATRONICTL_CONFIG.into(), file.into()));
        }
        let status = status_of(pid)?;
        let folder = fs::read_link(format!("/proc/{pid}/cwd"))?;
        Ok(Self {
            program,
            environment,
            file: file.map(|file| folder.join(file)),
            for_the_store,
            folder,
            user: status.euid.to_string(),
            group: status.egid.to_string(),
            groups: status.groups.iter().map(u32::to_string).collect(),
        })
    }

    /// Returns `patronictl` with arguments for a Patroni of this host.
    pub(crate) fn patronictl(&self, arguments: &[String]) -> Command {
        let groups = match self.groups.as_slice() {
            [] => "--clear-groups".to_owned(),
            groups => format!("--groups={}", groups.join(",")),
        };
        let mut command = Command::new("setpriv");
        command.args([
            format!("--reuid={}", self.user),
            format!("--regid={}", self.group),
            groups,
            "--".to_owned(),
        ]);
        command.arg(&self.program).args(arguments).current_dir(&self.folder);
        command.envs(self.environment.iter().chain(&self.for_the_store).cloned());
        command
    }

    /// Returns `patronictl` with arguments, for an agent that runs as Patroni's user.
    pub(crate) fn own_patronictl(&self, arguments: &[String]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(arguments).current_dir(&self.folder);
        command.envs(crate::in_pod::entered().iter().flat_map(|container| container.variables.clone()));
        command.envs(self.environment.iter().chain(&self.for_the_store).cloned());
        command
    }

    /// Returns the arguments of docker and podman that start a program as Patroni was started. The values of the variables
    /// come from the environment of docker or podman, because every user can read arguments.
    pub(crate) fn exec(&self) -> Vec<OsString> {
        let user = format!("{}:{}", self.user, self.group).into();
        let place = ["exec".into(), "--user".into(), user, "--workdir".into(), self.folder.clone().into()];
        let variables = self.environment.iter().flat_map(|(name, _)| ["--env".into(), name.clone()]);
        place.into_iter().chain(variables).collect()
    }
}

fn is_for_the_store(variable: &OsStr) -> bool {
    FOR_THE_STORE.iter().any(|start| variable.as_bytes().starts_with(start.as_bytes()))
}

/// Returns the path of `patronictl` and Patroni's configuration file, by Patroni's command line.
fn programs(arguments: &[String]) -> (PathBuf, Option<&String>) {
    let name = |word: &String| {
        Path::new(word).file_name().is_some_and(|name| name == "patroni" || name == "patroni.py")
    };
    let at = arguments.iter().position(name).unwrap_or_default();
    let (program, rest) = arguments.split_at(at + 1);
    let file = rest.iter().rfind(|word| !word.is_empty() && !word.starts_with('-'));
    let patroni = match program {
        // `python3 -m patroni`: the programs of a virtual environment are beside its Python.
        [python, .., module, _] if module == "-m" => Path::new(python).with_file_name("patroni"),
        _ => PathBuf::from(&arguments[at]),
    };
    let extension = patroni.extension().map_or_default(|_| ".py");
    (patroni.with_file_name(format!("patronictl{extension}")), file)
}

#[cfg(test)]
mod tests {
    use std::{io::Read, process::Stdio};

    use super::*;

    #[test]
    fn patronictl_gets_only_the_variables_of_patroni_and_its_store() {
        let needed = ["CONSUL_HTTP_TOKEN", "HOME", "KUBECONFIG", "KUBERNETES_SERVICE_HOST", "PATRONI_SCOPE"];
        let mut command = Command::new("/bin/sh");
        command.args(["-c", "echo; read -r _"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        command.env_clear().envs(needed.iter().chain(&["LD_LIBRARY_PATH", "PATH"]).map(|name| (name, "/x")));
        let mut patroni = command.spawn().unwrap();
        // /proc shows the variables only when the program has started.
        patroni.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        let patronictl = PatroniProcess::of(patroni.id()).unwrap().patronictl(&[]);
        patroni.wait().unwrap();
        let passed = patronictl.get_envs().filter(|(_, value)| *value == Some("/x".as_ref()));
        assert_eq!(passed.map(|(name, _)| name).collect::<Vec<_>>(), needed);
    }

    #[test]
    fn patronictl_is_beside_patroni_and_reads_the_same_file() {
        for (line, program, file) in [
            (
                "/usr/bin/python3 /usr/bin/patroni /etc/patroni/16-main.yml ",
                "/usr/bin/patronictl",
                "/etc/patroni/16-main.yml",
            ),
            ("/venv/bin/python3 -m patroni --debug p.yml", "/venv/bin/patronictl", "p.yml"),
            ("/usr/bin/python3 -s /usr/bin/patroni p.yml", "/usr/bin/patronictl", "p.yml"),
            ("python3 /patroni.py postgres0.yml", "/patronictl.py", "postgres0.yml"),
            ("/opt/patroni", "/opt/patronictl", "–"),
        ] {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            let (found, named) = programs(&words);
            assert_eq!((found.to_str(), named.map_or("–", String::as_str)), (Some(program), file), "{line}");
        }
    }
}
