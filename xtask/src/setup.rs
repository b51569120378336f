//! `cargo xtask setup`.

use std::{fmt, panic::resume_unwind, thread, time::Instant};

use clap::ValueEnum;
use netsplit_setup::{Installer, System, patroni};
use rustix::fs::{Access, access};

use crate::{
    command,
    conda::Source,
    debian,
    failure::Failure,
    needs::{self, Group, Missing, Tool},
    npm,
};

/// Install what the project needs. If nothing is missing, this takes no time.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Only this part. If omitted, everything that `lab`, `demo` and `build-ebpf` need.
    #[arg(long, value_enum)]
    only: Option<Group>,
    /// Print what is missing and how to install it, but do not install it.
    #[arg(long)]
    dry_run: bool,
    /// Install this version of Patroni, instead of the two that the tests need. Several versions can be
    /// installed side by side. `netsplit lab up --patroni` chooses one.
    #[arg(long, value_name = "VERSION", value_parser = patroni::version)]
    patroni: Option<String>,
}

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let groups = args.only.map_or(vec![Group::Ebpf, Group::Servers], |group| vec![group]);
    let missing = needs::missing(&groups, args.patroni.as_deref());
    if args.dry_run || is_empty(&missing) {
        eprintln!("{}", Report(&missing));
        return Ok(());
    }
    get(&groups, &missing)
}

/// Installs everything in these groups that is missing, or returns an error that says what to install.
pub(crate) fn ensure(groups: &[Group]) -> Result<(), Failure> {
    get(groups, &needs::missing(groups, None))
}

/// Returns why set-up cannot complete a group on this machine, and what the user can do. Installs nothing.
pub(crate) fn obstacle(group: Group) -> Option<String> {
    let missing = needs::missing(&[group], None);
    if let Some(what) = missing.by_hand {
        return Some(what.to_owned());
    }
    let has_apt =
        matches!(System::own(), System::Bookworm | System::Debian) && command::find("apt-get").is_some();
    let is_root = command::is_root() && access("/var/lib", Access::WRITE_OK).is_ok();
    for tool in &missing.tools {
        if let Tool::Conda(environment) = tool
            && environment.source() == Source::Nowhere
        {
            return Some(environment.how_to_get());
        }
    }
    let lacks = if !has_apt && (missing.needs.has_packages() || unpacks(&missing)) {
        "apt"
    } else if !is_root && needs_root(&[group], &missing) {
        "root"
    } else {
        return None;
    };
    let option = group.to_possible_value()?;
    Some(format!(
        "set-up needs {lacks} to install {}: `cargo xtask setup --only {} --dry-run` prints the commands",
        names(&missing),
        option.get_name()
    ))
}

/// Returns whether set-up has to write outside the checkout and the user's home.
fn needs_root(groups: &[Group], missing: &Missing) -> bool {
    let has_servers = groups.iter().any(|group| {
        matches!(group, Group::Servers | Group::Demo | Group::Procedure | Group::Versions | Group::Hosts)
    });
    missing.needs.has_packages() || unpacks(missing) || has_servers && !missing.needs.is_empty()
}

fn unpacks(missing: &Missing) -> bool {
    missing.tools.iter().any(|tool| matches!(tool, Tool::Unpacked { .. }))
}

fn is_empty(missing: &Missing) -> bool {
    missing.needs.is_empty() && missing.tools.is_empty() && missing.by_hand.is_none()
}

fn get(groups: &[Group], missing: &Missing) -> Result<(), Failure> {
    if is_empty(missing) {
        return Ok(());
    }
    if let Some(what) = missing.by_hand {
        return Err(Failure::HostCannot(what.to_owned()));
    }
    let report = Report(missing);
    if unpacks(missing) && !command::is_root() {
        return Err(Failure::HostCannot(format!("set-up needs root: run it {}\n{report}", command::AS_ROOT)));
    }
    let began = Instant::now();
    eprintln!("missing: {}", names(missing));
    let installer = Installer { say: &|text| eprintln!("{text}"), stop: &command::asked_to_end };
    if needs_root(groups, missing) {
        installer.packages(&missing.needs)?;
    }
    // These run side by side, because most of them wait for the network or the disk while others compile.
    let end_others = |done: Result<(), Failure>| done.inspect_err(|_| command::ask_to_end());
    thread::scope(|scope| {
        let tools: Vec<_> =
            missing.tools.iter().map(|tool| scope.spawn(move || end_others(make(tool)))).collect();
        let folders = end_others(installer.folders(&missing.needs).map_err(Failure::from));
        let tools =
            tools.into_iter().map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)));
        Failure::first(tools.chain([folders]))
    })?;
    eprintln!("everything is installed, after {} s", began.elapsed().as_secs());
    Ok(())
}

fn make(tool: &Tool) -> Result<(), Failure> {
    match tool {
        Tool::Unpacked { package, folder } => {
            eprintln!("unpacking Debian's {package} into {} …", folder.display());
            debian::unpack(package, folder)
        }
        Tool::Conda(environment) => {
            eprintln!("installing {} into {} …", environment.name, environment.folder().display());
            environment.install()
        }
        Tool::Npm => {
            eprintln!("installing ESLint and TypeScript into {} …", npm::modules().display());
            command::run_quietly(command::from_root("npm").args(npm::arguments()))
        }
        Tool::Crate { name, version } => {
            eprintln!("building {name} {version}; this takes some minutes …");
            let mut install = command::cargo();
            install.args(["install", name, "--version", version, "--locked"]);
            install.env_remove("RUSTFLAGS").env_remove("RUSTC_WORKSPACE_WRAPPER");
            // Optimising would take minutes, and these tools run only for seconds. bpf-linker's own profile asks for debug
            // information, which nothing reads here.
            install.envs([
                ("CARGO_PROFILE_RELEASE_DEBUG", "false"),
                ("CARGO_PROFILE_RELEASE_LTO", "off"),
                ("CARGO_PROFILE_RELEASE_OPT_LEVEL", "0"),
            ]);
            command::run_quietly(&mut install)
        }
    }
}

fn names(missing: &Missing) -> String {
    let tools = missing.tools.iter().map(|tool| match tool {
        Tool::Unpacked { package: name, .. } | Tool::Crate { name, .. } => *name,
        Tool::Conda(environment) => environment.name,
        Tool::Npm => "ESLint and TypeScript",
    });
    missing.needs.names().iter().map(String::as_str).chain(tools).collect::<Vec<_>>().join(", ")
}

struct Report<'a>(&'a Missing);

impl fmt::Display for Report<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if is_empty(self.0) {
            return f.write_str("nothing is missing");
        }
        if let Some(what) = self.0.by_hand {
            return f.write_str(what);
        }
        write!(f, "missing: {}\ninstall it with:", names(self.0))?;
        for command in self.0.needs.commands(System::Bookworm) {
            write!(f, "\n  {command}")?;
        }
        self.0.tools.iter().try_for_each(|tool| match tool {
            Tool::Unpacked { package, folder } => {
                write!(
                    f,
                    "\n  # {package}: set-up unpacks it into {} and does not install it",
                    folder.display()
                )
            }
            Tool::Crate { name, version } => {
                write!(f, "\n  cargo install {name} --version {version} --locked")
            }
            Tool::Conda(environment) => write!(f, "\n  micromamba {}", environment.arguments().join(" ")),
            Tool::Npm => write!(f, "\n  npm {}", npm::arguments().join(" ")),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_report_lists_the_commands() {
        let mut missing = Missing::default();
        assert_eq!(Report(&missing).to_string(), "nothing is missing");
        missing.needs.packages("haproxy", &["haproxy"]);
        missing.needs.packages("etcd", &["etcd-server"]);
        missing.tools = vec![
            Tool::Crate { name: "bpf-linker", version: "0.10.3" },
            Tool::Unpacked { package: "qemu-system-x86", folder: "/c/target/q".into() },
        ];
        let expected = "\
missing: haproxy, etcd, bpf-linker, qemu-system-x86
install it with:
  apt-get update
  apt-get install --no-install-recommends etcd-server haproxy
  cargo install bpf-linker --version 0.10.3 --locked
  # qemu-system-x86: set-up unpacks it into /c/target/q and does not install it";
        assert_eq!(Report(&missing).to_string(), expected);
    }
}
