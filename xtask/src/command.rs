//! Runs programs so that xtask can clean up after an interruption.

use std::{
    env,
    ffi::OsStr,
    io::{Read, Seek},
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::Command,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
};

pub(crate) use netsplit_setup::program::output;
use netsplit_setup::program::{self, name_of};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

use crate::failure::Failure;

/// The arguments for every build of tests. With other packages or features, cargo would build the dependencies again.
pub(crate) const ALL_TESTS: [&str; 3] = [
    "--workspace",
    "--features",
    "probe-user/all-tests,netsplit-postgres/psql-tests,xtask/nextest-tests,xtask/package-tests",
];

static LINTED: AtomicBool = AtomicBool::new(false);

static ASKED_TO_END: OnceLock<Arc<AtomicBool>> = OnceLock::new();

/// Stops Ctrl-C, SIGTERM and a closed terminal from ending this process at once. From now on, they are
/// recorded, and passed on to the program that runs.
pub(crate) fn catch_signals() -> Result<(), Failure> {
    let flag = ASKED_TO_END.get_or_init(Arc::default);
    for signal in [SIGHUP, SIGINT, SIGTERM] {
        signal_hook::flag::register(signal, Arc::clone(flag)).map_err(Failure::io("cannot catch signals"))?;
    }
    Ok(())
}

/// Returns the checkout that this program was built from.
pub(crate) fn root() -> &'static Path {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    package.parent().unwrap_or(package)
}

pub(crate) fn asked_to_end() -> bool {
    ASKED_TO_END.get().is_some_and(|flag| flag.load(Ordering::Relaxed))
}

/// Ends the phases that run beside a failed one.
pub(crate) fn ask_to_end() {
    ASKED_TO_END.get_or_init(Arc::default).store(true, Ordering::Relaxed);
}

/// Runs a program, and waits until it ends. Returns an error if it does not succeed.
pub(crate) fn run(command: &mut Command) -> Result<(), Failure> {
    Ok(program::run(command, &asked_to_end)?)
}

/// Runs a program, and hides its output. If it fails, the error has the output.
pub(crate) fn run_quietly(command: &mut Command) -> Result<(), Failure> {
    Ok(program::run_quietly(command, &asked_to_end)?)
}

/// Runs a program that cleans up, and waits until it ends, even after a request to end. The program has its
/// own process group, so a second Ctrl-C does not reach it.
pub(crate) fn tidy(command: &mut Command) -> Result<(), Failure> {
    let name = name_of(command);
    let status = command.process_group(0).status().map_err(Failure::io(format!("cannot run {name}")))?;
    if status.success() { Ok(()) } else { Err(Failure::Failed(format!("{name} ended with {status}"))) }
}

/// Returns the output of a program on stdout. Its stderr is shown. Returns an error if it does not succeed.
pub(crate) fn output_of(command: &mut Command) -> Result<String, Failure> {
    let name = name_of(command);
    let cannot = || Failure::io(format!("cannot read what {name} prints"));
    let mut said = tempfile::tempfile().map_err(cannot())?;
    run(command.stdout(said.try_clone().map_err(cannot())?))?;
    let mut text = String::new();
    said.rewind().and_then(|()| said.read_to_string(&mut text)).map_err(cannot())?;
    Ok(text)
}

/// Copies a program without its symbols, which are a large part of it.
pub(crate) fn strip(from: &Path, to: &Path) -> Result<(), Failure> {
    run(Command::new("strip").arg("-o").arg(to).arg(from))
}

/// Returns the cargo that runs this program.
pub(crate) fn cargo() -> Command {
    // The `cargo` in `PATH` is rustup, which would put its own LLVM before that of the eBPF programs.
    from_root(env::var_os("CARGO").unwrap_or_else(|| env!("CARGO").into()))
}

/// Returns a command that runs a program in the root folder of the checkout.
pub(crate) fn from_root(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.current_dir(root());
    // `cargo run` sets variables that describe this program. Build scripts that read them would run again.
    forget(&mut command, &["CARGO_PKG_", "CARGO_MANIFEST_"], &["OUT_DIR"]);
    if LINTED.load(Ordering::Relaxed) {
        // The same values that `cargo clippy` sets.
        let [deny, warnings] = ["-D", "warnings"].map(|word| word.to_owned() + "__CLIPPY_HACKERY__");
        command.env("RUSTC_WORKSPACE_WRAPPER", "clippy-driver").env("CLIPPY_ARGS", deny + &warnings);
    }
    command
}

/// Removes the variables of the caller's environment that could change what cargo builds.
pub(crate) fn forget_flags(cargo: &mut Command) {
    let prefixes = ["CARGO_PROFILE_", "CARGO_BUILD_", "CARGO_TARGET_", "CARGO_ENCODED_", "RUSTC_WORKSPACE"];
    forget(cargo, &prefixes, &["RUSTFLAGS", "RUSTC_WRAPPER"]);
}

/// Removes variables from a program's environment: those with these prefixes, and those with these names.
fn forget(command: &mut Command, prefixes: &[&str], names: &[&str]) {
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        if prefixes.iter().any(|prefix| text.starts_with(prefix)) || names.contains(&text.as_ref()) {
            command.env_remove(&name);
        }
    }
}

/// Makes clippy compile the workspace's own crates from now on, and fail if it finds something.
///
/// `cargo clippy` would first check all dependencies a second time, which takes minutes on a fresh checkout.
pub(crate) fn lint_what_is_compiled() {
    LINTED.store(true, Ordering::Relaxed);
}

/// Finds a program in `PATH`, in Debian's folders, or in cargo's.
pub(crate) fn find(program: &str) -> Option<PathBuf> {
    // `cargo install` installs programs here.
    let of_cargo = || Some(env::home_dir()?.join(".cargo/bin").join(program)).filter(|file| file.is_file());
    netsplit_setup::find::program(program).or_else(of_cargo)
}

/// How to become root and keep the toolchain that rustup installed in the user's home folder.
pub(crate) const AS_ROOT: &str = "as root, for example with `sudo -E env \"PATH=$PATH\" cargo xtask …`";

pub(crate) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}
