use std::process::Command;

use tempfile::TempDir;

use super::*;

const PROTOCOL: &str = "probe-user/crates/protocol";
const AGENT: &str = "probe-user/crates/agent";

fn checkout() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").canonicalize().unwrap()
}

fn hash_of(checkout: &Path, folder: &str) -> u32 {
    hash(&source_files(&checkout.join(folder)).unwrap()).unwrap()
}

/// Returns another checkout with the source of the agent.
fn copy() -> TempDir {
    let copy = tempfile::tempdir().unwrap();
    for file in source_files(&checkout().join(AGENT)).unwrap() {
        let to = copy.path().join(file.strip_prefix(checkout()).unwrap());
        fs::create_dir_all(to.parent().unwrap()).unwrap();
        fs::copy(file, to).unwrap();
    }
    copy
}

fn replace(file: &Path, old: &str, new: &str) {
    let text = fs::read_to_string(file).unwrap();
    assert!(text.contains(old), "{} lacks {old}", file.display());
    fs::write(file, text.replacen(old, new, 1)).unwrap();
}

#[test]
fn a_changed_event_changes_the_version_of_the_protocol() {
    let copy = copy();
    assert_eq!(hash_of(copy.path(), PROTOCOL), hash_of(&checkout(), PROTOCOL), "the folder does not matter");
    replace(
        &copy.path().join("probe-user/crates/protocol/src/events/client.rs"),
        "pub error:",
        "pub failure:",
    );
    assert_ne!(hash_of(copy.path(), PROTOCOL), hash_of(&checkout(), PROTOCOL));
}

#[test]
fn a_change_in_any_crate_of_the_agent_changes_its_hash() {
    let copy = copy();
    for (file, has_messages) in [
        ("probe-ebpf/src/lib.rs", true),
        ("probe-user/crates/base/src/lib.rs", true),
        ("probe-user/crates/spec/src/policy/delay.rs", true),
        ("probe-user/crates/spec/src/clients/dependents.sql", true),
        ("probe-user/crates/protocol/src/wire.rs", true),
        ("probe-user/crates/cut/src/lib.rs", false),
        ("probe-user/crates/postgres/src/tls/mod.rs", false),
        ("probe-user/crates/agent/Cargo.toml", false),
    ] {
        let (protocol, agent) = (hash_of(copy.path(), PROTOCOL), hash_of(copy.path(), AGENT));
        replace(&copy.path().join(file), "\n", "\n\n");
        assert_eq!(hash_of(copy.path(), PROTOCOL) != protocol, has_messages, "{file}");
        assert_ne!(hash_of(copy.path(), AGENT), agent, "{file}");
    }
}

#[test]
fn tests_and_the_files_of_editors_change_nothing() {
    let copy = copy();
    for file in ["tests.rs", "tests/more.rs", "snapshots/a.snap.new", ".lib.rs.swp", "lib.rs~"] {
        let file = copy.path().join("probe-user/crates/spec/src").join(file);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, "new").unwrap();
    }
    assert_eq!(hash_of(copy.path(), AGENT), hash_of(&checkout(), AGENT));
}

#[test]
fn the_crates_are_those_that_cargo_builds() {
    for folder in [PROTOCOL, AGENT] {
        let folder = checkout().join(folder);
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(["tree", "--frozen", "--edges", "normal", "--prefix", "none"]);
        let output = cargo.current_dir(&folder).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let tree = String::from_utf8(output.stdout).unwrap();
        let paths = tree.lines().filter_map(|line| line.trim_end_matches(" (*)").split_once(" (/"));
        let of_cargo: BTreeSet<_> =
            paths.map(|(_, path)| Path::new("/").join(path.strip_suffix(')').unwrap())).collect();
        let mut found = BTreeSet::new();
        add_crates(&folder, &mut found).unwrap();
        assert_eq!(found, of_cargo);
    }
}
