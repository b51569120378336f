//! `--system FILE`: the lab of another system than Patroni.

use std::path::{Path, PathBuf};

use crate::cli::{cluster::report, examples};
use netsplit_base::shell;
use netsplit_lab::{Setting, SystemOptions};
use netsplit_spec::{
    cluster::lab_setting::{SITES, SITES_ROUND_TRIP},
    document::{LoadError, list_of},
    system::SystemFile,
};

/// The system of a lab, and its size.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct SystemArgs {
    /// Make the lab from this file with a table `[system]`, or from the shipped system with this name, instead of Patroni's.
    #[arg(long, value_name = "FILE")]
    system: Option<PathBuf>,
    /// The number of a lab's nodes: 2 to 7 under Patroni, or 3 to 9 with --system. If not given, the file's `nodes`, or 3.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(2..=9))]
    pub nodes: Option<u8>,
    /// The lab's sites: 2 or 3, or the nodes of each, as in `2+2+0`. Each has a client, and under Patroni an HAProxy and a member of etcd. A site
    /// with 0 nodes has only that member.
    #[arg(long, value_name = "N|N+N[+N]")]
    sites: Option<String>,
    /// The round trip between the lab's sites, such as `20ms`.
    #[arg(long, value_name = "TIME")]
    round_trip: Option<String>,
}

impl SystemArgs {
    /// Returns these settings, and those that `--sites` and `--round-trip` stand for.
    pub(in crate::cli) fn with_sites(&self, set: &[Setting]) -> miette::Result<Vec<Setting>> {
        let mut all = set.to_vec();
        for (option, key, value) in
            [("--sites", SITES, &self.sites), ("--round-trip", SITES_ROUND_TRIP, &self.round_trip)]
        {
            let Some(value) = value else { continue };
            all.push(format!("{key}={value}").parse().map_err(|why: String| {
                let fix = why.rsplit("is no setting: ").next().unwrap_or_default().to_owned();
                miette::miette!(help = fix, "`{option}` cannot be `{value}`")
            })?);
        }
        Ok(all)
    }

    /// Reads the system, if the command line names one, and checks the settings for it.
    pub(in crate::cli) fn options(&self, set: &[Setting]) -> miette::Result<Option<SystemOptions>> {
        let Some(file) = &self.system else { return Ok(None) };
        miette::ensure!(
            self.nodes != Some(2),
            help = "write 3 to 9",
            "the lab of a system cannot have 2 nodes"
        );
        let mut description = load(file)?;
        if self.nodes.is_some() && !description.node.is_empty() {
            miette::bail!(
                help = "change `count` there, and leave `--nodes` out",
                "{} names its nodes in [[node]]",
                file.display()
            );
        }
        description.system.nodes = self.nodes.or(description.system.nodes);
        let set = set.iter().map(ToString::to_string).collect();
        let options = SystemOptions { description, set, file: shell::word(file) };
        options.check().map_err(report)?;
        Ok(Some(options))
    }
}

/// Reads the file of a system for a lab. If there is no such file, a bare name means a shipped system.
pub(in crate::cli) fn load(file: &Path) -> miette::Result<SystemFile> {
    if let Some(SystemFile { system, .. }) = of_hosts(file) {
        let name = system.name.unwrap_or_default();
        miette::bail!(
            help = format!(
                "`netsplit lab hosts --system {name}` makes hosts with it; for your own, write an inventory with \
                 `netsplit discover ssh:HOST… --system {name}`, and name that with `--cluster`"
            ),
            "the servers of `{name}` have no `start`, so a lab of network namespaces cannot run them"
        );
    }
    load_by(file, SystemFile::load)
}

/// Does the same for `netsplit check`, which makes no lab.
pub(in crate::cli) fn load_for_check(file: &Path) -> miette::Result<SystemFile> {
    of_hosts(file).map_or_else(|| load(file), Ok)
}

/// Returns a shipped system, or a copy of one, whose servers run only on whole hosts.
fn of_hosts(file: &Path) -> Option<SystemFile> {
    let description = load_by(file, SystemFile::load_without_lab).ok()?;
    let system = &description.system;
    let (name, text) = examples::systems().find(|(name, _)| system.name.as_deref() == Some(name))?;
    let starts = !description.node.is_empty() || system.server.values().any(|server| server.start.is_some());
    (!starts && SystemFile::parse(text, name).is_err()).then_some(description)
}

pub(in crate::cli) fn load_by(
    file: &Path,
    read: fn(&Path) -> Result<SystemFile, LoadError>,
) -> miette::Result<SystemFile> {
    let is_bare = file.extension().is_none() && file.components().count() == 1;
    if !is_bare || (file.exists() && !file.is_dir()) {
        return Ok(read(file)?);
    }
    let Some((name, text)) = examples::systems().find(|(name, _)| file == Path::new(name)) else {
        let shipped = list_of(examples::systems().map(|(name, _)| name), "or");
        miette::bail!(
            help = format!("name a file with a table [system], or write {shipped}"),
            "`{}` is neither a file nor a system that comes with netsplit",
            file.display()
        );
    };
    let mut description = SystemFile::parse_for_either(text, name)?;
    description.system.name.get_or_insert_with(|| name.to_owned());
    Ok(description)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_shipped_system_is_short_and_is_found_by_its_name() {
        assert_eq!(examples::systems().count(), 7);
        for (name, text) in examples::systems().filter(|(name, _)| *name != "pacemaker") {
            let system = load(Path::new(name)).expect(name).system;
            assert_eq!(system.name.as_deref(), Some(name));
            assert!(
                !system.packages.is_empty() && system.server.values().all(|it| it.unit.is_some()),
                "{name}"
            );
            assert!(text.lines().count() <= 45, "{name}");
        }
    }

    #[test]
    fn an_unknown_name_gets_the_list_of_shipped_systems() {
        let refused = load(Path::new("nothing")).expect_err("no such system");
        assert!(refused.help().is_some_and(|help| help.to_string().contains("`redis-sentinel`")));
    }

    #[test]
    fn a_system_without_start_points_to_the_lab_of_hosts() {
        let copy = concat!(env!("CARGO_MANIFEST_DIR"), "/../policies/systems/pacemaker.toml");
        for file in ["pacemaker", copy].map(Path::new) {
            let help = load(file).expect_err("no lab").help().expect("a fix").to_string();
            assert!(help.starts_with("`netsplit lab hosts --system pacemaker`"), "{help}");
            assert!(load_for_check(file).expect("a system").system.fencing);
        }
    }
}
