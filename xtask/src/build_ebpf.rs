//! `cargo xtask build-ebpf`.
//!
//! The object is committed, so an ordinary build needs no eBPF toolchain. The same tools build the same bytes
//! from the same sources, in every folder and on every machine. `--check` compares them.

use std::{
    env, fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::Command,
};

use crate::{
    command,
    failure::Failure,
    lint,
    manifest::{Manifest, digest, sources_digest},
    needs::{self, DEBIAN_CLIPPY, DEBIAN_RUSTC},
    object,
};

/// Build the eBPF object that `netsplit` contains, and its manifest.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Build the object, and compare it with the committed one. No file changes.
    #[arg(long)]
    check: bool,
}

const OBJECT: &str = "probe-ebpf/netsplit.bpf.o";
const MANIFEST: &str = "probe-ebpf/netsplit.bpf.toml";
const COMMIT: &str = "run `cargo xtask build-ebpf` and commit probe-ebpf/netsplit.bpf.*";

const TARGET_DIR: &str = "target/ebpf";
const TARGET: &str = "bpfel-unknown-none";

/// LLVM 23 passes arguments on the stack, and the verifier refuses such programs.
const NEWEST_LLVM: u32 = 22;

/// The compiler's flags. Version 3 of the instruction set has the atomic addition that returns the old value.
/// The object is the same for every architecture, because nothing in it reads registers.
const FLAGS: &[&str] =
    &["-Ctarget-cpu=v3", "-Cdebuginfo=2", "-Clink-arg=--btf", "--cfg=bpf_target_arch=\"x86_64\""];

pub(crate) fn run(args: &Args) -> Result<(), Failure> {
    let root = root()?;
    let (bytes, made) = build(&root)?;
    if args.check {
        let (committed, manifest) = committed(&root)?;
        return compare(&committed, &manifest, &made);
    }
    fs::write(root.join(OBJECT), bytes).map_err(Failure::io(format!("cannot write {OBJECT}")))?;
    made.save(&root.join(MANIFEST))
}

/// Finds an object that is older than its sources. It needs no compiler.
pub(crate) fn check_digests() -> Result<(), Failure> {
    let root = root()?;
    let (committed, manifest) = committed(&root)?;
    compare_digests(&committed, &manifest, &sources_digest(&root, &FLAGS.join(" "))?)
}

/// Compares each byte of the object, and lets clippy read the programs.
pub(crate) fn check() -> Result<(), Failure> {
    run(&Args { check: true })?;
    let tools = Tools::find()?;
    let mut cargo = tools.cargo("check", &root()?);
    cargo.env("RUSTC_WORKSPACE_WRAPPER", DEBIAN_CLIPPY).env("CLIPPY_ARGS", "--cap-lints=warn");
    lint::ebpf::judge(&command::output_of(cargo.arg("--message-format=json"))?)
}

fn root() -> Result<PathBuf, Failure> {
    crate::root().canonicalize().map_err(Failure::io("cannot find the workspace"))
}

fn committed(root: &Path) -> Result<(Vec<u8>, Manifest), Failure> {
    let object = fs::read(root.join(OBJECT)).map_err(Failure::io(format!("cannot read {OBJECT}")))?;
    Ok((object, Manifest::load(&root.join(MANIFEST))?))
}

fn compare_digests(committed: &[u8], manifest: &Manifest, sources: &str) -> Result<(), Failure> {
    if digest(committed) != manifest.object {
        return Err(Failure::Failed(format!(
            "probe-ebpf/netsplit.bpf.o is not the object that netsplit.bpf.toml describes: {COMMIT}"
        )));
    }
    if manifest.sources != sources {
        return Err(Failure::Failed(format!(
            "the eBPF sources have changed since the object was built: {COMMIT}"
        )));
    }
    Ok(())
}

/// Checks that the committed object was built from its sources.
fn compare(committed: &[u8], manifest: &Manifest, made: &Manifest) -> Result<(), Failure> {
    compare_digests(committed, manifest, &made.sources)?;
    if manifest.object == made.object {
        return Ok(());
    }
    if manifest.same_tools(made) {
        return Err(Failure::Failed(format!(
            "the committed eBPF object does not match its sources: {COMMIT}"
        )));
    }
    eprintln!(
        "WARNING: the eBPF object could not be compared byte by byte, because it was built with other tools\n\
         WARNING: than yours. The sources are the same.\n\
         WARNING:   committed: {}, {}\n\
         WARNING:   here:      {}, {}",
        manifest.rustc, manifest.bpf_linker, made.rustc, made.bpf_linker
    );
    Ok(())
}

/// What builds the object, beside Debian's compiler.
struct Tools {
    linker: PathBuf,
    /// The folder in which bpf-linker finds LLVM.
    llvm: PathBuf,
}

impl Tools {
    fn find() -> Result<Self, Failure> {
        let missing = |what: &str| {
            Failure::HostCannot(format!(
                "{what} is missing: `cargo xtask setup --only ebpf` installs it on Debian 12"
            ))
        };
        if !needs::has_ebpf_rustc() {
            return Err(missing("a rustc for the BPF target"));
        }
        let linker = command::find("bpf-linker").ok_or_else(|| missing("bpf-linker"))?;
        let major = usable_llvm(&command::output_of(Command::new(DEBIAN_RUSTC).arg("-vV"))?)?;
        Ok(Self { linker, llvm: folder_with_llvm(major)? })
    }

    /// Returns the command that builds or checks the programs, without the variables of the caller that could change the object.
    fn cargo(&self, verb: &str, root: &Path) -> Command {
        let mut cargo = command::cargo();
        command::forget_flags(&mut cargo);
        // aya-ebpf uses an unstable feature, which `RUSTC_BOOTSTRAP` allows in a stable compiler.
        cargo.env("RUSTC", DEBIAN_RUSTC).env("RUSTC_BOOTSTRAP", "1").env_remove("RUSTC_WORKSPACE_WRAPPER");
        cargo
            .current_dir(root)
            .args([verb, "--quiet", "--locked", "--package", "probe-ebpf", "--bin", "netsplit-probe"])
            .args(["--features", "program", "--profile", "ebpf", "--target", TARGET, "--target-dir"])
            .arg(root.join(TARGET_DIR))
            .env("CARGO_ENCODED_RUSTFLAGS", flags(root, &self.linker).join("\u{1f}"))
            .env("LD_LIBRARY_PATH", &self.llvm);
        cargo
    }
}

/// Returns the major version of LLVM in the output of `rustc -vV`.
fn usable_llvm(about: &str) -> Result<u32, Failure> {
    let major = about.split_once("LLVM version: ").and_then(|(_, version)| version.split('.').next());
    match major.and_then(|major| major.parse().ok()) {
        Some(major) if major <= NEWEST_LLVM => Ok(major),
        _ => Err(Failure::HostCannot(format!(
            "the eBPF programs need a rustc with LLVM {NEWEST_LLVM} or older, because the verifier refuses what later ones make: \
             build them on Debian 12, after `cargo xtask setup --only ebpf`"
        ))),
    }
}

/// Returns a folder that has only this LLVM of Debian. bpf-linker loads the first LLVM in `LD_LIBRARY_PATH`, where rustup has put that of
/// the default toolchain.
fn folder_with_llvm(major: u32) -> Result<PathBuf, Failure> {
    let name = format!("libLLVM-{major}.so");
    let library = Path::new("/usr/lib").join(format!("{}-linux-gnu", env::consts::ARCH)).join(&name);
    let library =
        library.canonicalize().map_err(Failure::io(format!("cannot find {}", library.display())))?;

    let folder = crate::root().join(TARGET_DIR).join(format!("llvm-{major}"));
    let link = folder.join(name);
    if !link.is_symlink() {
        let made = fs::create_dir_all(&folder).and_then(|()| symlink(library, &link));
        made.map_err(Failure::io(format!("cannot make {}", link.display())))?;
    }
    Ok(folder)
}

/// Compiles the object, and returns it with its manifest.
fn build(root: &Path) -> Result<(Vec<u8>, Manifest), Failure> {
    let tools = Tools::find()?;
    command::run(&mut tools.cargo("build", root))?;

    let built = root.join(TARGET_DIR).join(TARGET).join("ebpf/netsplit-probe");
    let elf = fs::read(&built).map_err(Failure::io(format!("cannot read {}", built.display())))?;
    let bytes = object::without_dwarf(&elf)
        .map_err(|error| Failure::Failed(format!("cannot read {}: {error}", built.display())))?;
    let manifest = Manifest {
        object: digest(&bytes),
        sources: sources_digest(root, &FLAGS.join(" "))?,
        rustc: version(&mut Command::new(DEBIAN_RUSTC))?,
        bpf_linker: version(&mut Command::new(&tools.linker))?,
    };
    Ok((bytes, manifest))
}

/// Returns [`FLAGS`], and flags that keep local paths out of the object.
fn flags(root: &Path, linker: &Path) -> Vec<String> {
    let mut flags: Vec<_> = FLAGS.iter().map(ToString::to_string).collect();
    flags.push(format!("-Clinker={}", linker.display()));
    flags.extend(without_local_paths(root));
    flags
}

/// Returns flags that keep local paths out of a program.
pub(crate) fn without_local_paths(root: &Path) -> Vec<String> {
    let root = format!("--remap-path-prefix={}=netsplit", root.display());
    let registries = registries();
    let registries =
        registries.iter().map(|folder| format!("--remap-path-prefix={}=registry", folder.display()));
    [root].into_iter().chain(registries).collect()
}

/// Returns the folders where cargo unpacks crates: `registry/src/INDEX` in its home folder.
pub(crate) fn registries() -> Vec<PathBuf> {
    let home = env::var_os("CARGO_HOME").map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(".cargo")));
    let sources = home.map(|home| home.join("registry/src"));
    let indexes = sources.and_then(|sources| fs::read_dir(sources).ok()).into_iter().flatten().flatten();
    let mut folders: Vec<_> = indexes.map(|entry| entry.path()).collect();
    folders.sort();
    folders
}

fn version(command: &mut Command) -> Result<String, Failure> {
    let name = command.get_program().to_string_lossy().into_owned();
    command::output(command.arg("--version"))
        .ok_or_else(|| Failure::HostCannot(format!("`{name} --version` prints nothing; install it again")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest(object: &[u8], sources: &str, rustc: &str) -> Manifest {
        Manifest {
            object: digest(object),
            sources: sources.to_owned(),
            rustc: rustc.to_owned(),
            bpf_linker: "bpf-linker 0.10.3".to_owned(),
        }
    }

    #[test]
    fn a_compiler_with_a_later_llvm_is_refused() {
        assert_eq!(usable_llvm("release: 1.96.0\nLLVM version: 22.1.8\n").unwrap(), 22);
        assert!(usable_llvm("release: 1.100.1\nLLVM version: 23.1.5\n").is_err());
        assert!(usable_llvm("release: 1.96.0\n").is_err());
    }

    #[test]
    fn different_bytes_are_accepted_only_from_different_tools() {
        let committed = manifest(b"a", "s", "rustc 1");
        for (on_disk, made, good) in [
            (b"a", manifest(b"a", "s", "rustc 1"), true),
            (b"a", manifest(b"a", "s", "rustc 2"), true),
            (b"a", manifest(b"b", "s", "rustc 2"), true),
            (b"a", manifest(b"b", "s", "rustc 1"), false),
            (b"a", manifest(b"b", "t", "rustc 2"), false),
            (b"a", manifest(b"a", "t", "rustc 1"), false),
            (b"x", manifest(b"a", "s", "rustc 1"), false),
        ] {
            assert_eq!(compare(on_disk, &committed, &made).is_ok(), good, "{made:?}");
        }
    }
}
