//! `netsplit discover`.

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

use miette::{IntoDiagnostic, WrapErr, miette};

use super::{
    ExitCode,
    lab::system::load_by,
    output::{print, say},
};
use crate::discover::{self, Context, DescribedSystem, Merged, Named, OldInventory, Query, RealHosts};
use netsplit_base::{private::Owner, shell};
use netsplit_spec::{cluster::Inventory, document::text_of_file, system::SystemFile};

/// Find a cluster from any of its nodes, and write its inventory.
///
/// Reads the configuration of the Patroni that runs at each target, asks its REST API, and looks for the other members in the same
/// way. Changes nothing there. Writes no password, except a login from a Secret of Kubernetes: the agents read the others on the hosts.
///
/// Also reads the configuration of HAProxy on these hosts. If HAProxy runs on another host, name that host, too.
///
/// In Kubernetes, it also finds PostgreSQL without Patroni, the primary's label and the Services. It adds ephemeral containers to the
/// database's pods.
///
/// With --plain or --system, it makes a node of each target.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  netsplit discover ssh:db1
  netsplit discover ssh:dba@db1 ssh:dba@db2 --out staging.toml
  netsplit discover ssh:db1 ssh:ha1
  netsplit discover ssh:db1 --patroni orders --haproxy orders_pooled
  netsplit discover --plain ssh:a ssh:b ssh:c
  netsplit discover container:demo-patroni1
  netsplit discover compose:demo
  netsplit discover compose:shop --system mine.toml
  netsplit discover ssh:r1 ssh:r2 ssh:r3 --system mine.toml
  netsplit discover ssh:db1 ssh:db2 --system pacemaker
  netsplit discover pods:shop/cluster-name=orders
  netsplit discover pod:shop/orders-0")]
pub(super) struct Args {
    /// A node, or a host with HAProxy: `ssh:[USER@]HOST[:PORT]`, `container:NAME`, `netns:NAME`, `local` or `pod:[NAMESPACE/]NAME`; or the pods with some labels: `pods:[NAMESPACE/]SELECTOR`; or the containers of a project of Compose: `compose:PROJECT`
    #[arg(value_name = "TARGET", required = true)]
    targets: Vec<Named>,
    /// The inventory to write, which only you can read; `-` prints it
    #[arg(long, value_name = "FILE", default_value = "inventory.toml")]
    out: PathBuf,
    /// Update the file if it exists. Your comments and all keys that netsplit does not find stay, and a numbered copy such as `FILE.~1~` keeps the old file
    #[arg(long)]
    force: bool,
    /// The Patroni to take if a host has several: its scope, `SCOPE/GROUP` for Citus, its member's name, its configuration file or its
    /// data directory
    #[arg(long, visible_alias = "scope", value_name = "WHICH")]
    patroni: Option<String>,
    /// The section of haproxy.cfg to take if several lead to the primary, or to replicas; can be given for both
    #[arg(long, value_name = "SECTION")]
    haproxy: Vec<String>,
    /// The file with the table `[system]`, or the name of a shipped system, if the cluster has no Patroni
    #[arg(long, value_name = "FILE", conflicts_with_all = ["patroni", "haproxy"])]
    system: Option<PathBuf>,
    /// Write only the targets and their addresses, whatever runs there. That is enough for `apply` and `explain`
    #[arg(long, conflicts_with_all = ["patroni", "haproxy", "system"])]
    plain: bool,
    /// The container of each pod in which the database runs, if netsplit takes another one
    #[arg(long, value_name = "NAME")]
    container: Option<String>,
}

pub(super) fn run(args: &Args) -> miette::Result<ExitCode> {
    let old = replaced(args)?;
    let context = Context { hosts: &RealHosts, notify: &say };
    let found = discover::find(&query(args)?, old.as_ref().map(|old| old.inventory.clone()), &context)?;
    let merged = found.merged(old.as_ref())?;
    if args.out == Path::new("-") {
        print(&merged.text)?;
    } else {
        let copy = write(&args.out, &merged.text, args.force)?;
        say(&format!("wrote {}: {}", args.out.display(), found.summary));
        if let Some(copy) = copy {
            say_what_stays(&merged, &copy);
        }
        let file = shell::word(&args.out);
        say(&if args.plain {
            format!(
                "next: `netsplit apply --cluster {file} --topology edge NODE NODE --action drop --for 30s` cuts two apart"
            )
        } else {
            format!("next: `netsplit doctor --cluster {file}` says what will work")
        });
    }
    for unknown in &found.unknown {
        say(&format!("not found out: {unknown}"));
    }
    Ok(ExitCode::Success)
}

fn query(args: &Args) -> miette::Result<Query> {
    let system = match &args.system {
        Some(file) => Some(DescribedSystem {
            file: file.clone(),
            system: load_by(file, SystemFile::load_without_lab)?.system,
        }),
        None => None,
    };
    Ok(Query {
        targets: args.targets.clone(),
        patroni: args.patroni.clone(),
        haproxy: args.haproxy.clone(),
        system,
        is_plain: args.plain,
        container: args.container.clone(),
    })
}

/// Reads the inventory that `--force` replaces. An empty file has nothing to keep.
fn replaced(args: &Args) -> miette::Result<Option<OldInventory>> {
    if !args.force || !has_text(&args.out) {
        return Ok(None);
    }
    let unread = || {
        format!(
            "`--force` keeps your keys of {}, but cannot read them: correct or delete the file",
            args.out.display()
        )
    };
    let inventory = Inventory::load(&args.out).wrap_err_with(unread)?;
    let text = text_of_file(&args.out).into_diagnostic().wrap_err_with(unread)?;
    Ok(Some(OldInventory { text, inventory }))
}

fn has_text(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() > 0)
}

/// Returns the copy of the old file, if that had another text.
fn write(path: &Path, text: &str, force: bool) -> miette::Result<Option<PathBuf>> {
    let written = if force && path.exists() {
        replace(path, text)
    } else {
        Owner::caller().create_new(path).and_then(|mut file| file.write_all(text.as_bytes())).map(|()| None)
    };
    match written {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Err(miette!(
            help = "`--force` updates it, and `--out FILE` writes another",
            "{} exists",
            path.display()
        )),
        written => {
            written.into_diagnostic().wrap_err_with(|| format!("{} cannot be written", path.display()))
        }
    }
}

fn replace(path: &Path, text: &str) -> io::Result<Option<PathBuf>> {
    let (owner, mut copy) = (Owner::caller(), None);
    if has_text(path) && fs::read(path)? != text.as_bytes() {
        copy = Some(owner.keep_copy(path)?);
    }
    // The user's link to the inventory stays a link.
    owner.write(&fs::canonicalize(path)?, text)?;
    Ok(copy)
}

/// Names keys, and no values: these can be secrets.
fn say_what_stays(merged: &Merged, copy: &Path) {
    if merged.is_unrelated {
        say(
            "the old inventory is about a cluster with another scope or other nodes, so its keys are not in the new one, except `protect` and `[site]`",
        );
    }
    if !merged.kept.is_empty() {
        say(&format!("kept, and not discovered: {}", merged.kept.join(", ")));
    }
    if !merged.changed.is_empty() {
        say(&format!("changed or removed: {}", merged.changed.join(", ")));
    }
    say(&format!("the old inventory is now {}", copy.display()));
}

#[cfg(test)]
mod tests {
    use super::*;
    use netsplit_spec::cluster::Target;

    fn args(out: &Path, force: bool) -> Args {
        let targets = vec![Named::Target(Target::Local)];
        Args {
            targets,
            out: out.to_owned(),
            force,
            patroni: None,
            haproxy: Vec::new(),
            container: None,
            system: None,
            plain: false,
        }
    }

    #[test]
    fn an_inventory_that_cannot_be_read_is_not_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let out = folder.path().join("inventory.toml");
        let unforced = args(&out, false);
        let args = args(&out, true);
        assert!(replaced(&args).expect("no file").is_none());
        for (text, is_refused) in [("", false), ("[client]\nconect = \"host=10.0.0.9\"\n", true)] {
            fs::write(&out, text).expect("a file");
            assert_eq!(replaced(&args).is_err(), is_refused, "{text}");
            assert!(replaced(&unforced).expect("the file is not read").is_none());
        }
    }
}
