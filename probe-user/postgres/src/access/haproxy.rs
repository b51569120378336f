//! Finds the configuration of each `HAProxy` on a machine.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

use netsplit_host::{Process, arguments, environment_of, path_on};
use netsplit_model::{
    causes::in_a_line,
    cluster::{Node, Server, Target},
};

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
        let text = read_on(&machine.transport, Path::new(USUAL)).into_iter();
        return text
            .map(|text| Ok(HaproxyFiles { first: USUAL.into(), text, pid: None, environment: None }))
            .collect();
    }
    // After a reload, the old process has the same files until its last client has left.
    let mut by_files = BTreeMap::new();
    for pid in processes.iter().map(Process::pid) {
        let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
        let environment: Option<BTreeMap<_, _>> = environment_of(pid)
            .ok()
            .map(|all| all.into_iter().map(|(name, value)| (text(name), text(value))).collect());
        // As a daemon, `HAProxy` leaves the folder in which it was started.
        let started_in = environment.as_ref().and_then(|all| all.get("PWD")).map(PathBuf::from);
        let folders: Vec<_> =
            fs::read_link(format!("/proc/{pid}/cwd")).into_iter().chain(started_in).collect();
        let exists = |path: &PathBuf| path_on(&machine.transport, path).is_ok_and(|path| path.exists());
        let found =
            |file: PathBuf| folders.iter().map(|folder| folder.join(&file)).find(exists).unwrap_or(file);
        by_files
            .insert(named(&arguments(pid)).into_iter().map(found).collect::<Vec<_>>(), (pid, environment));
    }
    let configuration = |(mut files, (pid, environment)): (Vec<PathBuf>, _)| {
        if files.is_empty() {
            files.push(USUAL.into());
        }
        let text = files.iter().map(|file| {
            read_on(&machine.transport, file).map_err(|error| {
                let (file, machine) = (file.display(), &machine.name);
                format!("{file}, the configuration of HAProxy on {machine}: {}", in_a_line(&error))
            })
        });
        let text = text.collect::<Result<String, String>>()?;
        Ok(HaproxyFiles { first: files.swap_remove(0), text, pid: Some(pid), environment })
    };
    by_files.into_iter().map(configuration).collect()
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
    let folder = after("-C").next_back().map(PathBuf::from).unwrap_or_default();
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
