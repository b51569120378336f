//! Builds the guest's file system: an init, the tests, the programs that they call, their libraries, and the
//! kernel's network modules.

use std::{
    collections::BTreeSet,
    fs,
    os::unix::fs::{PermissionsExt, symlink},
    path::{Path, PathBuf},
    process::Command,
};

use super::{
    binaries::Binaries,
    image::{Image, Kernel},
};
use crate::{command, failure::Failure};

/// The programs that init and the tests call.
const PROGRAMS: [&str; 30] = [
    "sh",
    "bash",
    "mount",
    "ln",
    "mkdir",
    "cat",
    "cut",
    "uname",
    "sleep",
    "ip",
    "tc",
    "nft",
    "iptables",
    "ip6tables",
    "bpftool",
    "nsenter",
    "unshare",
    "rm",
    "setpriv",
    "kmod",
    "env",
    "head",
    "true",
    "umount",
    "sysctl",
    "ipcrm",
    "wg",
    "flock",
    "ls",
    "lslocks",
];

/// The kernel modules that the tests need, as folders or files in `kernel/`. The guest's kernel loads them by
/// modprobe.
const MODULES: [&str; 12] = [
    "net",
    "lib",
    "crypto",
    "arch/x86/crypto",
    "drivers/net/bonding",
    "drivers/net/ipvlan",
    "drivers/net/wireguard",
    "drivers/net/macvlan.ko",
    "drivers/net/veth.ko",
    "drivers/net/dummy.ko",
    "drivers/net/ifb.ko",
    "drivers/net/tun.ko",
];

/// Files that programs open at run time: the matches of iptables, and the names of protocols for nft.
const OPENED: [&str; 2] = ["/usr/lib/x86_64-linux-gnu/xtables", "/etc/protocols"];

/// Builds the archive that the kernel unpacks as its root file system.
pub(super) fn make(
    kernel: &Kernel,
    image: &Image,
    binaries: &Binaries,
    tests: &[&str],
) -> Result<PathBuf, Failure> {
    let folder = crate::root().join("target/kernels").join(kernel.name);
    let root = tempfile::tempdir_in(&folder)
        .map_err(Failure::io(format!("cannot make a folder in {}", folder.display())))?;
    let root = root.path();
    for empty in ["proc", "sys", "dev", "tmp", "run", "root", "etc", "bin", "sbin"] {
        make_folder(&root.join(empty))?;
    }
    set_mode(&root.join("tmp"), 0o1777)?;
    write(
        &root.join("etc/passwd"),
        "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/sh\n",
        0o644,
    )?;
    write(&root.join("etc/hosts"), "127.0.0.1 localhost\n", 0o644)?;
    write(&root.join("init"), include_str!("init.sh"), 0o755)?;
    for program in PROGRAMS {
        let found = command::find(program).ok_or_else(|| {
            Failure::HostCannot(format!("{program} is missing, and the guests need it: install it"))
        })?;
        copy(&found, &root.join("bin").join(program))?;
        put_libraries(root, &found)?;
    }
    link("../bin/kmod", &root.join("sbin/modprobe"))?;
    for opened in OPENED {
        copy_all(Path::new(opened), &inside(root, Path::new(opened)))?;
    }
    if kernel.debian.is_some() {
        put_nft_of(root, image)?;
    }
    put_tests(root, kernel, binaries, tests)?;
    put_modules(root, image)?;
    let archive = folder.join("initramfs.cpio");
    pack(root, &archive)?;
    Ok(archive)
}

/// Replaces this machine's nft with the one that came with the kernel.
fn put_nft_of(root: &Path, image: &Image) -> Result<(), Failure> {
    copy(&image.tree.join("usr/sbin/nft"), &root.join("bin/nft"))?;
    for library in ["libnftables.so.1", "libnftnl.so.11"] {
        let below = Path::new("lib/x86_64-linux-gnu").join(library);
        copy(&image.tree.join("usr").join(&below), &root.join(&below))?;
    }
    Ok(())
}

fn put_tests(root: &Path, kernel: &Kernel, binaries: &Binaries, tests: &[&str]) -> Result<(), Failure> {
    command::strip(&binaries.tests, &root.join("bin/kernel-tests"))?;
    put_libraries(root, &binaries.tests)?;
    let skip = kernel.skips.iter().flat_map(|skip| ["--skip", skip]);
    let which: Vec<_> = tests.iter().copied().chain(skip).collect();
    write(&root.join("which-tests"), &which.join(" "), 0o644)?;
    // The tests find policies by paths relative to their package's folder.
    let checkout = inside(root, crate::root());
    make_folder(&checkout.join("probe-user"))?;
    copy_all(&crate::root().join("policies"), &checkout.join("policies"))?;
    let netsplit = inside(root, &binaries.netsplit);
    make_folder(netsplit.parent().unwrap_or(root))?;
    command::strip(&binaries.netsplit, &netsplit)
}

/// Copies a program's libraries, and the dynamic loader, to the paths where the program expects them.
fn put_libraries(root: &Path, program: &Path) -> Result<(), Failure> {
    let linked = command::output(Command::new("ldd").arg(program)).unwrap_or_default();
    for library in libraries(&linked) {
        let to = inside(root, &library);
        if !to.exists() {
            make_folder(to.parent().unwrap_or(root))?;
            copy(&library, &to)?;
        }
    }
    Ok(())
}

/// Returns the paths in the output of ldd.
fn libraries(ldd: &str) -> BTreeSet<PathBuf> {
    ldd.split_whitespace().filter(|word| word.starts_with('/')).map(PathBuf::from).collect()
}

fn put_modules(root: &Path, image: &Image) -> Result<(), Failure> {
    let modules = Path::new("lib/modules").join(&image.release);
    let (from, to) = (image.tree.join(&modules), root.join(&modules));
    for wanted in MODULES {
        let below = Path::new("kernel").join(wanted);
        // The modules of newer kernels are compressed.
        let packed = below.with_extension("ko.xz");
        for below in [below, packed] {
            let source = from.join(&below);
            if source.is_dir() {
                copy_all(&source, &to.join(&below))?;
            } else if source.is_file() {
                make_folder(to.join(&below).parent().unwrap_or(root))?;
                copy(&source, &to.join(&below))?;
            }
        }
    }
    for about in ["modules.builtin", "modules.builtin.modinfo", "modules.order"] {
        copy(&from.join(about), &to.join(about))?;
    }
    let depmod = command::find("depmod").unwrap_or_else(|| "depmod".into());
    command::run_quietly(Command::new(depmod).arg("-b").arg(root).arg(&image.release))
}

fn pack(root: &Path, archive: &Path) -> Result<(), Failure> {
    const PACK: &str = r#"find . -mindepth 1 | cpio --create --format=newc --quiet > "$0""#;
    command::run(Command::new("sh").args(["-c", PACK]).arg(archive).current_dir(root))
}

fn inside(root: &Path, path: &Path) -> PathBuf {
    root.join(path.strip_prefix("/").unwrap_or(path))
}

fn make_folder(path: &Path) -> Result<(), Failure> {
    fs::create_dir_all(path).map_err(Failure::io(format!("cannot make {}", path.display())))
}

fn copy(from: &Path, to: &Path) -> Result<(), Failure> {
    let done = fs::copy(from, to).map(drop);
    done.map_err(Failure::io(format!("cannot copy {} to {}", from.display(), to.display())))
}

fn copy_all(from: &Path, to: &Path) -> Result<(), Failure> {
    make_folder(to.parent().unwrap_or(to))?;
    command::run(Command::new("cp").args(["-r", "-T"]).arg(from).arg(to))
}

fn link(to: &str, at: &Path) -> Result<(), Failure> {
    symlink(to, at).map_err(Failure::io(format!("cannot make {}", at.display())))
}

fn write(path: &Path, text: &str, mode: u32) -> Result<(), Failure> {
    fs::write(path, text).map_err(Failure::io(format!("cannot write {}", path.display())))?;
    set_mode(path, mode)
}

fn set_mode(path: &Path, mode: u32) -> Result<(), Failure> {
    let done = fs::set_permissions(path, fs::Permissions::from_mode(mode));
    done.map_err(Failure::io(format!("cannot change the mode of {}", path.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn libraries_are_found_in_the_output_of_ldd() {
        let said =
            "\tlinux-vdso.so.1 (0x7f)\n\tlibc.so.6 => /lib/x/libc.so.6 (0x7f)\n\t/lib64/ld.so.2 (0x7f)\n";
        let expected = ["/lib/x/libc.so.6", "/lib64/ld.so.2"].map(PathBuf::from);
        assert!(libraries(said).into_iter().eq(expected));
    }
}
