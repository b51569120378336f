//! Finds the kernel's id of a user or of a cgroup.

use std::{fs, os::unix::fs::MetadataExt, path::Path, process::Command, time::Duration};

use crate::{Program, User, path_on};
use netsplit_base::errors::in_a_line;
use netsplit_spec::{
    cluster::Target,
    policy::{Found, narrow::ProcessBy},
};

const CGROUPS: &str = "/sys/fs/cgroup";

/// How long a directory service or systemd may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) fn identify(on: &Target, by: ProcessBy, name: &str) -> Result<Found, String> {
    let mut found = Found::default();
    if by == ProcessBy::User {
        found.id = Some(
            name.parse::<u32>()
                .ok()
                .or_else(|| user(on, name))
                .ok_or_else(|| format!("there is no user `{name}`"))?
                .into(),
        );
        return Ok(found);
    }
    let path = if by == ProcessBy::Unit { of_unit(on, name)? } else { name.to_owned() };
    // A host with both versions of cgroups has the second in a folder of its own.
    let mut roots = ["", "unified/"].into_iter();
    let root = roots.find(|root| Path::new(CGROUPS).join(root).join("cgroup.controllers").exists());
    found.name = format!("{}{}", root.ok_or("cgroups of version 2 are not mounted")?, path.trim_matches('/'));
    let folder = fs::metadata(Path::new(CGROUPS).join(&found.name)).ok().filter(fs::Metadata::is_dir);
    found.id = Some(folder.ok_or_else(|| format!("there is no cgroup `{path}`"))?.ino());
    Ok(found)
}

fn output(program: &str, arguments: &[&str]) -> Result<String, String> {
    let mut command = Command::new(program);
    command.args(arguments);
    Ok(Program::new(command).succeed(ANSWER_TIMEOUT, &|| false).map_err(|error| in_a_line(&error))?.stdout)
}

/// A container has users of its own. Those of a host may be in a directory service.
fn user(on: &Target, name: &str) -> Option<u32> {
    if !matches!(on, Target::Container(_))
        && let Some(user) = User::of_host(name)
    {
        return Some(user.uid);
    }
    let listed = User::all_in(&path_on(on, "/etc/passwd".as_ref()).ok()?);
    Some(listed.iter().find(|user| user.name == name)?.uid)
}

fn of_unit(on: &Target, unit: &str) -> Result<String, String> {
    if matches!(on, Target::Container(_)) {
        return Err("netsplit asks only the host's systemd for units".to_owned());
    }
    let path = output("systemctl", &["show", "--property=ControlGroup", "--value", unit])?.trim().to_owned();
    if path.is_empty() { Err(format!("the unit `{unit}` does not run")) } else { Ok(path) }
}
