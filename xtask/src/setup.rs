//! `cargo xtask setup`.

use std::{
    collections::BTreeSet, fmt, fs, os::unix::fs::PermissionsExt, panic::resume_unwind, path::Path,
    process::Command, thread, time::Instant,
};

use crate::{
    command, debian,
    failure::Failure,
    needs::{self, Group, InstallMethod, Missing},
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
    #[arg(long, value_name = "VERSION")]
    patroni: Option<String>,
}

/// The default version of `netsplit lab up`, and the version of Debian 12. The second one logs the traceback
/// that `policies/patroni-ha/log-1.toml` tests.
const PATRONIS: [&str; 2] = ["4.1.5", "3.0.2"];

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    if let Some(version) = &args.patroni
        && (version.is_empty() || version.contains('/') || version.starts_with(['.', '-']))
    {
        return Err(Failure::Failed(format!("`{version}` is not a version of Patroni")));
    }
    let groups = args.only.map_or(vec![Group::Ebpf, Group::Servers], |group| vec![group]);
    let patronis = args.patroni.clone().map_or_else(patronis, |version| vec![version]);
    let missing = needs::missing(&groups, &patronis);
    if args.dry_run || missing.is_empty() {
        eprintln!("{}", Report(&missing));
        return Ok(());
    }
    get(&missing)
}

/// Installs everything in these groups that is missing, or returns an error that says what to install.
pub(crate) fn ensure(groups: &[Group]) -> Result<(), Failure> {
    get(&needs::missing(groups, &patronis()))
}

fn patronis() -> Vec<String> {
    PATRONIS.map(str::to_owned).into()
}

fn get(missing: &[Missing]) -> Result<(), Failure> {
    if missing.is_empty() {
        return Ok(());
    }
    let report = Report(missing);
    if !debian::is_bookworm() {
        return Err(Failure::HostCannot(format!(
            "set-up installs only on Debian 12, and this is another system.\n{report}\n\
             These are Debian's package names. Instead of rustc-web, you can use rustup's nightly with \
             rust-src."
        )));
    }
    let needs_root = missing.iter().any(|need| !matches!(need.how, InstallMethod::Cargo { .. }));
    if needs_root && !command::is_root() {
        return Err(Failure::HostCannot(format!("set-up needs root: run it {}\n{report}", command::AS_ROOT)));
    }
    let began = Instant::now();
    eprintln!("missing: {}", names(missing));
    let packages = packages(missing);
    if !packages.is_empty() {
        eprintln!("installing Debian's {} …", Vec::from_iter(packages.clone()).join(", "));
        debian::install(&packages)?;
    }
    // These run side by side, because most of them wait for the network or the disk while others compile.
    thread::scope(|scope| {
        let running: Vec<_> = missing
            .iter()
            .map(|need| scope.spawn(|| make(need).inspect_err(|_| command::ask_to_end())))
            .collect();
        Failure::first(
            running.into_iter().map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic))),
        )
    })?;
    eprintln!("everything is installed, after {} s", began.elapsed().as_secs());
    Ok(())
}

/// Installs what is not a Debian package.
fn make(need: &Missing) -> Result<(), Failure> {
    match &need.how {
        InstallMethod::Apt(_) => Ok(()),
        InstallMethod::Unpack { package, folder } => {
            eprintln!("unpacking Debian's {package} into {} …", folder.display());
            debian::unpack(package, None, folder)
        }
        InstallMethod::Bootstrap { packages, folder } => {
            eprintln!("installing a Debian into {}; this takes a minute …", folder.display());
            debian::bootstrap(packages, folder)
        }
        InstallMethod::Cargo { name, version } => {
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
        InstallMethod::Venv { packages, folder } => {
            eprintln!("installing {} into {} …", need.what, folder.display());
            venv(packages, folder)
        }
    }
}

/// Makes `PyYAML` use its parser in C, if it has one. Patroni reads a long file when it starts, and again
/// each time it starts PostgreSQL. With the parser in Python, that took 40 % of the start.
const FAST_YAML: &str = "\
import importlib.util, pathlib, sysconfig
if importlib.util.find_spec('yaml'):
    hook = pathlib.Path(sysconfig.get_path('purelib')) / 'fast-yaml.pth'
    hook.write_text('import yaml; yaml.SafeLoader = yaml.CSafeLoader\\n')
";

/// Creates a virtual environment with these packages. If that fails, removes it again.
///
/// Uses `/usr/bin/python3`, because the postgres user may not be able to execute the first one in `PATH`.
fn venv(packages: &[String], folder: &Path) -> Result<(), Failure> {
    for ancestor in folder.ancestors().skip(1).take(2).collect::<Vec<_>>().into_iter().rev() {
        if ancestor.is_dir() {
            continue;
        }
        let failed = || Failure::io(format!("cannot make {}", ancestor.display()));
        fs::create_dir_all(ancestor).map_err(failed())?;
        fs::set_permissions(ancestor, fs::Permissions::from_mode(0o755)).map_err(failed())?;
    }
    let made =
        command::run_quietly(Command::new("/usr/bin/python3").args(["-m", "venv", "--clear"]).arg(folder))
            .and_then(|()| {
                let mut pip = Command::new(folder.join("bin/pip"));
                command::run_quietly(pip.args(["install", "--disable-pip-version-check"]).args(packages))
            })
            .and_then(|()| command::run(Command::new(folder.join("bin/python3")).args(["-c", FAST_YAML])))
            // The postgres user runs Patroni, so it must be able to read these files, whatever root's umask
            // is.
            .and_then(|()| command::run(Command::new("chmod").args(["-R", "a+rX"]).arg(folder)));
    if made.is_err() {
        let _ = fs::remove_dir_all(folder);
    }
    made
}

fn names(missing: &[Missing]) -> String {
    let names: Vec<_> = missing.iter().map(|need| need.what.as_str()).collect();
    names.join(", ")
}

fn packages(missing: &[Missing]) -> BTreeSet<&'static str> {
    missing
        .iter()
        .filter_map(|need| if let InstallMethod::Apt(packages) = need.how { Some(packages) } else { None })
        .flatten()
        .copied()
        .collect()
}

struct Report<'a>(&'a [Missing]);

impl fmt::Display for Report<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return f.write_str("nothing is missing");
        }
        write!(f, "missing: {}\ninstall it with:", names(self.0))?;
        let packages = Vec::from_iter(packages(self.0));
        if !packages.is_empty() {
            write!(
                f,
                "\n  apt-get update\n  apt-get install --no-install-recommends {}",
                packages.join(" ")
            )?;
        }
        for need in self.0 {
            match &need.how {
                InstallMethod::Apt(_) => {}
                InstallMethod::Unpack { package, folder } => {
                    let folder = folder.display();
                    write!(f, "\n  # {package}: set-up unpacks it into {folder} and does not install it")?;
                }
                InstallMethod::Bootstrap { packages, folder } => {
                    let (packages, folder) = (packages.join(","), folder.display());
                    write!(f, "\n  mmdebstrap --variant=minbase --include={packages} bookworm {folder}")?;
                }
                InstallMethod::Cargo { name, version } => {
                    write!(f, "\n  cargo install {name} --version {version} --locked")?;
                }
                InstallMethod::Venv { packages, folder } => {
                    let folder = folder.display();
                    write!(f, "\n  /usr/bin/python3 -m venv {folder}")?;
                    write!(f, "\n  {folder}/bin/pip install '{}'", packages.join("' '"))?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_report_lists_the_commands() {
        let missing = [
            Missing { what: "haproxy".into(), how: InstallMethod::Apt(&["haproxy"]) },
            Missing { what: "etcd".into(), how: InstallMethod::Apt(&["etcd-server"]) },
            Missing {
                what: "bpf-linker".into(),
                how: InstallMethod::Cargo { name: "bpf-linker", version: "0.10.3" },
            },
            Missing {
                what: "qemu".into(),
                how: InstallMethod::Unpack { package: "qemu-system-x86", folder: "/c/target/q".into() },
            },
            Missing {
                what: "Patroni 4.1.5".into(),
                how: InstallMethod::Venv {
                    packages: vec!["patroni==4.1.5".into(), "ydiff<1.3".into()],
                    folder: "/var/p/4.1.5".into(),
                },
            },
        ];
        let expected = "\
missing: haproxy, etcd, bpf-linker, qemu, Patroni 4.1.5
install it with:
  apt-get update
  apt-get install --no-install-recommends etcd-server haproxy
  cargo install bpf-linker --version 0.10.3 --locked
  # qemu-system-x86: set-up unpacks it into /c/target/q and does not install it
  /usr/bin/python3 -m venv /var/p/4.1.5
  /var/p/4.1.5/bin/pip install 'patroni==4.1.5' 'ydiff<1.3'";
        assert_eq!(Report(&missing).to_string(), expected);
        assert_eq!(Report(&[]).to_string(), "nothing is missing");
    }
}
