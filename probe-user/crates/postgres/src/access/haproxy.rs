//! Finds the configuration of each `HAProxy` on a machine.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

use netsplit_base::errors::in_a_line;
use netsplit_host::{Process, arguments, environment_of, path_on};
use netsplit_spec::cluster::{Node, Server, Target};

/// Where packages keep it.
const USUAL: &str = "/etc/haproxy/haproxy.cfg";

/// The configuration of one `HAProxy`.
pub(crate) struct HaproxyFiles {
    /// The first file or folder.
    pub(crate) first: PathBuf,
    /// The text of all files.
    pub(crate) text: String,
    /// Its first process, if it runs.
    pub(crate) pid: Option<u32>,
    /// The variables of this process.
    pub(crate) environment: Option<BTreeMap<String, String>>,
}

/// Returns the configuration of each `HAProxy` that runs on a machine, or why it cannot be read. If none runs, returns the file at the usual
/// place, if there is one.
pub(crate) fn haproxy_files(machine: &Node) -> Vec<Result<HaproxyFiles, String>> {
    let processes = Process::all(Server::Haproxy, machine).unwrap_or_default();
    if processes.is_empty() {
        return match read_on(&machine.transport, Path::new(USUAL)) {
            Ok(text) => vec![Ok(HaproxyFiles { first: USUAL.into(), text, pid: None, environment: None })],
            Err(_) => Vec::new(),
        };
    }
    // After a reload, the old process has the same files until its last client has left.
    let mut by_files = BTreeMap::new();
    for process in &processes {
        let haproxy = RunningHaproxy::of(process.pid(), &machine.transport);
        by_files.insert(haproxy.files.clone(), haproxy);
    }
    by_files.into_values().map(|haproxy| haproxy.read_files(machine)).collect()
}

/// A process of `HAProxy`.
struct RunningHaproxy {
    pid: u32,
    environment: Option<BTreeMap<String, String>>,
    /// The files and folders on its command line.
    files: Vec<PathBuf>,
}

impl RunningHaproxy {
    fn of(pid: u32, place: &Target) -> Self {
        let environment = variables_of(pid);
        let mut folders = Vec::new();
        if let Ok(current) = fs::read_link(format!("/proc/{pid}/cwd")) {
            folders.push(current);
        }
        // As a daemon, `HAProxy` leaves the folder in which it was started.
        if let Some(started_in) = environment.as_ref().and_then(|variables| variables.get("PWD")) {
            folders.push(started_in.into());
        }
        let files = named(&arguments(pid)).into_iter().map(|file| locate(file, &folders, place)).collect();
        Self { pid, environment, files }
    }

    /// Reads its files, or the usual one if its command line names none.
    fn read_files(self, machine: &Node) -> Result<HaproxyFiles, String> {
        let mut files = if self.files.is_empty() { vec![USUAL.into()] } else { self.files };
        let mut text = String::new();
        for file in &files {
            text += &read_on(&machine.transport, file).map_err(|error| {
                let (file, machine) = (file.display(), &machine.name);
                format!("{file}, the configuration of HAProxy on {machine}: {}", in_a_line(&error))
            })?;
        }
        Ok(HaproxyFiles {
            first: files.swap_remove(0),
            text,
            pid: Some(self.pid),
            environment: self.environment,
        })
    }
}

fn variables_of(pid: u32) -> Option<BTreeMap<String, String>> {
    let mut variables = BTreeMap::new();
    for (name, value) in environment_of(pid).ok()? {
        variables.insert(name.to_string_lossy().into_owned(), value.to_string_lossy().into_owned());
    }
    Some(variables)
}

/// Returns the file's path in the first folder that has it. If none has it, returns the path as it is.
fn locate(file: PathBuf, folders: &[PathBuf], place: &Target) -> PathBuf {
    let mut candidates = folders.iter().map(|folder| folder.join(&file));
    candidates.find(|candidate| path_on(place, candidate).is_ok_and(|path| path.exists())).unwrap_or(file)
}

fn read_on(place: &Target, path: &Path) -> io::Result<String> {
    read(&path_on(place, path).map_err(io::Error::other)?)
}

/// Reads a file, or the files of a folder that `HAProxy` reads, in its order. Red Hat's unit names both.
fn read(path: &Path) -> io::Result<String> {
    if !path.is_dir() {
        return Ok(String::from_utf8_lossy(&fs::read(path)?).into_owned() + "\n");
    }
    let mut files: Vec<_> = fs::read_dir(path)?.flatten().map(|entry| entry.path()).collect();
    let is_hidden =
        |file: &Path| file.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
    files.retain(|file| {
        file.extension().is_some_and(|end| end == "cfg") && file.is_file() && !is_hidden(file)
    });
    files.sort_unstable();
    files.iter().map(|file| read(file)).collect()
}

/// Returns the files and folders that `HAProxy` was started with: those after `-f` and after `--`, below the folder of `-C`.
fn named(arguments: &[String]) -> Vec<PathBuf> {
    let (options, rest) =
        arguments.split_at(arguments.iter().position(|word| word == "--").unwrap_or(arguments.len()));
    let after = |option| options.windows(2).filter(move |pair| pair[0] == option).map(|pair| &pair[1]);
    let folder = after("-C").next_back().map_or_default(PathBuf::from);
    let files = after("-f").chain(rest.iter().skip(1)).filter(|file| !file.is_empty());
    files.map(|file| folder.join(file)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_found_on_the_command_line() {
        for (line, files) in [
            (
                "/usr/sbin/haproxy -Ws -f /etc/haproxy/haproxy.cfg -p /run/haproxy.pid ",
                &["/etc/haproxy/haproxy.cfg"][..],
            ),
            (
                "/usr/sbin/haproxy -Ws -f /etc/haproxy/haproxy.cfg -f /etc/haproxy/conf.d -p /run/haproxy.pid",
                &["/etc/haproxy/haproxy.cfg", "/etc/haproxy/conf.d"],
            ),
            ("haproxy -f a.cfg -f b.cfg", &["a.cfg", "b.cfg"]),
            ("haproxy -C /etc/lb -f a.cfg -- b.cfg /c.cfg ", &["/etc/lb/a.cfg", "/etc/lb/b.cfg", "/c.cfg"]),
            ("haproxy -db", &[]),
        ] {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            assert_eq!(named(&words), files.iter().map(PathBuf::from).collect::<Vec<_>>(), "{line}");
        }
    }

    #[test]
    fn a_folder_has_several_files() {
        let folder = tempfile::tempdir().expect("a folder");
        for (name, text) in [
            ("20.cfg", "listen b"),
            ("10.cfg", "listen a"),
            ("30.cfg.old", "listen c"),
            (".4.cfg", "listen d"),
        ] {
            fs::write(folder.path().join(name), text).expect("a file");
        }
        assert_eq!(read(folder.path()).expect("a configuration"), "listen a\nlisten b\n");
        assert!(read(&folder.path().join("none.cfg")).is_err());
    }
}
