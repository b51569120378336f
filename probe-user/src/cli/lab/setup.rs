//! `netsplit lab setup`.

use std::path::PathBuf;

use miette::IntoDiagnostic;

use super::{ExitCode, hosts::PACEMAKER, print, say, system};
use crate::{
    cli::{examples, interrupt::Interrupt},
    error::HostCannot,
};
use netsplit_base::shell;
use netsplit_setup::{Installer, Needs, SetupError, System, patroni};
use netsplit_spec::cluster::lab_setting;

/// Install the servers that a lab runs: PostgreSQL, etcd, HAProxy, Patroni, pgbouncer, keepalived and dnsmasq.
///
/// It installs only what is missing, and starts no service. On Debian and Ubuntu, the packages come from apt. On other systems, it
/// names the packages that you have to install. Patroni comes from PyPI, into /var/lib/netsplit/patroni.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit lab setup
  netsplit lab setup --dry-run
  netsplit lab setup --patroni 4.0.6
  netsplit lab setup --postgres 16
  netsplit lab setup --system redis-sentinel
  netsplit lab setup --hosts
  netsplit lab setup --hosts --system pacemaker")]
pub(super) struct Args {
    /// Install this version of Patroni, instead of those that the examples need. Versions are installed side by side.
    #[arg(long, value_name = "VERSION", value_parser = patroni::version)]
    patroni: Option<String>,
    /// Also install this major version of PostgreSQL, for labs with `--set cluster.postgres=VERSION`. Other labs keep theirs.
    ///
    /// It comes from apt, or else from conda-forge, if micromamba is installed.
    #[arg(long, value_name = "VERSION", value_parser = postgres_major)]
    postgres: Vec<u32>,
    /// Install the `packages` of this file with a table `[system]`, or of the shipped system with this name, instead of Patroni's lab.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["patroni", "postgres"])]
    system: Option<PathBuf>,
    /// Also install the Debian that `netsplit lab hosts` boots (800 MB). Needs Debian 12.
    ///
    /// With `--system pacemaker`, install only the Debian that `netsplit lab hosts --system pacemaker` boots (600 MB).
    #[arg(long)]
    hosts: bool,
    /// Print what is missing and the commands that install it, but install nothing.
    #[arg(long)]
    dry_run: bool,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let needs = args.needs()?;
    if args.dry_run {
        needs.suit(System::own()).map_err(|error| report(error, args))?;
        print(&(needs.describe(System::own()) + "\n"))?;
        return Ok(ExitCode::Success);
    }
    if needs.is_empty() {
        say("nothing is missing");
    } else {
        let interrupt = Interrupt::catch().into_diagnostic()?;
        let installer = Installer { say: &say, stop: &|| interrupt.came() };
        match installer.packages(&needs).and_then(|()| installer.folders(&needs)) {
            Err(_) if interrupt.came() => {
                say("interrupted; the next `netsplit lab setup` installs the rest");
                return Ok(ExitCode::Interrupted);
            }
            done => done.map_err(|error| report(error, args))?,
        }
        let left = args.needs()?;
        if !left.is_empty() {
            let error =
                std::io::Error::other(format!("installed, but does not work: {}", left.names().join(", ")));
            return Err(HostCannot::new(error, args.system.is_none().then(other_patroni)).into());
        }
        say(&format!("installed: {}", needs.names().join(", ")));
    }
    if let Some(file) = &args.system {
        let verb = if args.hosts { "hosts" } else { "up" };
        say(&format!("next: netsplit lab {verb} --system {}", shell::word(file)));
        return Ok(ExitCode::Success);
    }
    let (folder, demo) = (examples::FOLDER, examples::DEMO);
    say(&format!("next: netsplit examples {folder} && netsplit run {folder}/{demo} --lab fast"));
    Ok(ExitCode::Success)
}

impl Args {
    fn needs(&self) -> miette::Result<Needs> {
        let mut needs = Needs::default();
        if let Some(file) = &self.system {
            if !self.hosts {
                needs.system(&system::load(file)?.system.packages, &[]);
            } else if file.as_os_str() == PACEMAKER {
                needs.pacemaker_hosts();
            } else {
                miette::bail!(
                    help = format!("write `--system {PACEMAKER}`, or leave out `--hosts`"),
                    "`netsplit lab hosts` cannot make a cluster of `{}`",
                    file.display()
                );
            }
            return Ok(needs);
        }
        needs.servers(self.patroni.as_deref());
        for &major in &self.postgres {
            needs.postgres(major);
        }
        if self.hosts {
            needs.hosts();
        }
        Ok(needs)
    }
}

fn postgres_major(text: &str) -> Result<u32, String> {
    lab_setting::postgres_major(text).ok_or_else(|| "write a major version from 12 on, such as 16".to_owned())
}

fn report(error: SetupError, args: &Args) -> miette::Report {
    let help = match &error {
        SetupError::NoApt { .. } if args.system.is_some() && !args.hosts => {
            Some("`netsplit lab up --system` works with the same programs from any source".to_owned())
        }
        SetupError::NotRoot { .. } => Some("run it with sudo, or as root in a virtual machine".to_owned()),
        SetupError::NoApt { .. } => {
            Some("then run `netsplit lab setup` again; it installs the rest".to_owned())
        }
        SetupError::NotBookworm if args.system.is_some() => {
            Some("run it in a virtual machine with Debian 12".to_owned())
        }
        SetupError::NotBookworm => Some("leave out `--hosts`; `netsplit lab up` does not need it".to_owned()),
        SetupError::Ended { program, .. } if program == "pip" => {
            Some(format!("pip has to reach PyPI, or a mirror that /etc/pip.conf names; {}", other_patroni()))
        }
        SetupError::Ended { program, .. } if program == "micromamba" => Some(
            "`micromamba search -c conda-forge postgresql` lists the versions that conda-forge has"
                .to_owned(),
        ),
        _ => None,
    };
    HostCannot::new(error, help).into()
}

fn other_patroni() -> String {
    format!(
        "if a version of Patroni does not suit this Python, `netsplit lab setup --patroni {}` installs only that one",
        patroni::DEFAULT
    )
}
