//! `netsplit lab hosts`.

use std::{
    env,
    ffi::OsString,
    fs,
    path::Path,
    process::Child,
    time::{Duration, Instant},
};

use miette::IntoDiagnostic;

use super::{ExitCode, report, say};
use crate::cli::{examples, interrupt::Interrupt};
use netsplit_lab::{
    LabError, Options, Settings,
    hosts::{BootedHosts, Pacemaker, Playbook},
};

/// The only value of `--system` for hosts.
pub(super) const PACEMAKER: &str = "pacemaker";

const PATRONI_OPTIONS: [&str; 6] = ["patroni", "dynamic", "tags", "watchdog", "etcd_apart", "standby"];

/// How long a command may go on after netsplit was asked to end.
const GRACE: Duration = Duration::from_mins(1);

/// Simulate three servers on this machine, and open a shell with SSH access to them.
///
/// The servers have systemd, sshd and a cluster as playbooks make it: TLS, the Unix socket, `failsafe_mode`, pgbouncer and no load
/// balancer. Try `discover`, `doctor` and `run` there before you use them on your own cluster. Everything ends with the shell, and
/// nothing is left. `netsplit lab setup --hosts` installs what it needs.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit lab hosts
  netsplit lab hosts --patroni 3.0.2 --set synchronous_mode=true
  netsplit lab hosts --system pacemaker --nodes 2
  netsplit lab hosts -- netsplit discover ssh:pg1")]
pub(super) struct Args {
    /// Patroni's version, as installed under /var/lib/netsplit/patroni.
    #[arg(long, default_value = Options::PATRONI, value_name = "VERSION")]
    patroni: String,
    #[command(flatten)]
    settings: Settings,
    /// Reset a host whose leading Patroni hangs, as a hardware watchdog does.
    #[arg(long)]
    watchdog: bool,
    /// Run etcd on a host of its own, and not beside each PostgreSQL.
    #[arg(long)]
    etcd_apart: bool,
    /// Make it the standby cluster of a PostgreSQL on another host, as in a second data centre.
    #[arg(long)]
    standby: bool,
    /// Make a cluster of Pacemaker instead of Patroni, with PostgreSQL, a virtual address and a power switch for fencing.
    ///
    /// `netsplit lab setup --hosts --system pacemaker` installs what it needs. On the laptop, the command `power` works the switch.
    #[arg(long, value_name = "NAME", value_parser = [PACEMAKER], conflicts_with_all = PATRONI_OPTIONS)]
    system: Option<String>,
    /// The number of Pacemaker's nodes: 2, or by default 3.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(2..=3))]
    #[arg(requires = "system", conflicts_with_all = PATRONI_OPTIONS)]
    nodes: Option<u8>,
    /// The number of Corosync's links, each on a network of its own: 2, or by default 1.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=2))]
    #[arg(requires = "system", conflicts_with_all = PATRONI_OPTIONS)]
    rings: Option<u8>,
    /// A command to run on the laptop instead of a shell; netsplit ends with its exit code.
    #[arg(last = true, value_name = "CMD")]
    command: Vec<OsString>,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let (hosts, first_command) = if args.system.is_some() {
        (start_pacemaker(args)?, "ssh pg1 sudo crm_mon -1")
    } else {
        (start_patroni(args)?, "netsplit discover ssh:pg1")
    };

    // Until here, Ctrl-C ends everything at once. From here on, it is for the command.
    let interrupt = Interrupt::catch().into_diagnostic()?;
    let mut command = if let Some((program, rest)) = args.command.split_first() {
        let mut command = hosts.laptop(program);
        command.args(rest);
        command
    } else {
        say(&format!(
            "This is a laptop, and `ssh pg1` works. Begin with `{first_command}`. `exit` removes everything."
        ));
        hosts.laptop("bash")
    };
    command.envs(["TERM", "NO_COLOR"].into_iter().filter_map(|name| Some((name, env::var_os(name)?))));
    let code = wait(command.spawn().into_diagnostic()?, &interrupt)?;
    drop(hosts);
    match code {
        Some(code) => std::process::exit(code),
        None => Ok(ExitCode::Interrupted),
    }
}

fn start_patroni(args: &Args) -> miette::Result<BootedHosts> {
    if let Some(setting) = args.settings.beyond_patroni() {
        miette::bail!(help = "`netsplit lab up` takes it", "`{setting}` is no setting of Patroni");
    }
    args.settings.etcd_timeouts().check().map_err(|why| miette::miette!(why))?;
    let is_of_a_host = |tag: &String| BootedHosts::ALL.iter().any(|host| tag.starts_with(host));
    if let Some(tag) = args.settings.tags.iter().map(ToString::to_string).find(|tag| !is_of_a_host(tag)) {
        miette::bail!(help = "name pg1, pg2 or pg3", "`{tag}` is no tag of a host");
    }
    let mut book = Playbook::new(&args.patroni).map_err(report)?;
    book.settings = args.settings.clone();
    (book.watchdog, book.etcd_apart, book.standby) = (args.watchdog, args.etcd_apart, args.standby);
    let hosts = boot(&BootedHosts::ALL, BootedHosts::up)?;
    say("starting the cluster `orders` on them …");
    hosts.play(&book).map_err(report)?;
    Ok(hosts)
}

fn start_pacemaker(args: &Args) -> miette::Result<BootedHosts> {
    let cluster = Pacemaker { two_nodes: args.nodes == Some(2), two_rings: args.rings == Some(2) };
    let hosts = boot(cluster.nodes(), |programs, policies| cluster.boot(programs, policies))?;
    say("starting Pacemaker and PostgreSQL on them …");
    cluster.start(&hosts).map_err(report)?;
    Ok(hosts)
}

/// Boots the hosts by `up`, which takes the laptop's folders of programs and of policies.
fn boot(
    names: &[&str],
    up: impl FnOnce(&Path, &Path) -> Result<BootedHosts, LabError>,
) -> miette::Result<BootedHosts> {
    let own = env::current_exe().into_diagnostic()?;
    let programs = own.parent().unwrap_or(Path::new("/"));
    say(&format!("booting {} …", names.join(", ")));
    // The laptop gets the folder with the operator's own examples, or else new ones.
    let own_examples = fs::canonicalize(examples::FOLDER).ok().filter(|folder| folder.is_dir());
    let hosts = up(programs, own_examples.as_deref().unwrap_or(Path::new(""))).map_err(report)?;
    if own_examples.is_none() {
        examples::complete(&hosts.on_laptop(examples::FOLDER))?;
    }
    Ok(hosts)
}

/// Returns the command's exit code, or `None` if a signal ended it.
fn wait(mut command: Child, interrupt: &Interrupt) -> miette::Result<Option<i32>> {
    let mut deadline = None;
    loop {
        if let Some(status) = command.try_wait().into_diagnostic()? {
            return Ok(status.code());
        }
        if interrupt.came() && Instant::now() > *deadline.get_or_insert_with(|| Instant::now() + GRACE) {
            command.kill().into_diagnostic()?;
        }
        std::thread::sleep(Duration::from_millis(50));
    }
}
