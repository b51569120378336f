//! Projects of Compose, by podman-compose. Their networks are in a namespace of the test.

mod patroni;

use std::{fs, path::PathBuf, process::Command};

use netsplit_check::verdict::RunResult;

use crate::{
    documentation::{block::Class, page, script::Script},
    fixture::result,
    harness::run,
};

const CONFIG: &str =
    "[containers]\ndefault_ulimits = ['nofile=1024:1024', 'nproc=4096:4096']\nhttp_proxy = false\n";

/// Imports the programs of this machine that the guide needs as the image `$1`.
const IMPORT: &str = r#"set -eo pipefail
programs="/bin/sh $(which redis-server redis-cli grep sleep)"
libraries=$(ldd $programs | grep -o '[[:space:]]/[^ ]*' | sort -u)
tar --create --dereference --hard-dereference $programs $libraries | podman import --quiet - "$1""#;

/// Dropping this removes the project, its namespace and its image.
struct Project {
    /// Also the name of the namespace.
    name: String,
    folder: tempfile::TempDir,
    /// The file of Compose.
    file: PathBuf,
}

impl Project {
    fn new(what: &str) -> Self {
        let (name, folder) = (format!("nst-{}-{what}", std::process::id()), tempfile::tempdir().unwrap());
        fs::write(folder.path().join("containers.conf"), CONFIG).unwrap();
        run("ip", &["netns", "add", &name]);
        Self { name, file: folder.path().join("compose.yaml"), folder }
    }

    fn image(&self) -> String {
        format!("localhost/{}", self.name)
    }

    /// Returns a shell in the namespace, in which `docker compose` works.
    fn shell(&self) -> Command {
        let own = page::checkout().join("target/tools-compose/bin");
        let mut command = Command::new("nsenter");
        command.args([&format!("--net=/run/netns/{}", self.name), "bash"]);
        command.env(
            "BASH_FUNC_docker%%",
            format!("() {{ shift; PATH={}:$PATH podman-compose \"$@\"; }}", own.display()),
        );
        command.env("CONTAINERS_CONF", self.folder.path().join("containers.conf"));
        command.env("REDIS_IMAGE", self.image());
        command
    }

    fn compose(&self, words: &str) -> Command {
        let mut command = self.shell();
        command.args(["-c", &format!("docker compose -f {} {words}", self.file.display())]);
        command
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        // The test may have removed some of them, so errors are ignored.
        let _ = self.compose("down -t 0").output();
        let _ = Command::new("podman").args(["rmi", &self.image()]).output();
        let _ = Command::new("ip").args(["netns", "delete", &self.name]).output();
    }
}

#[test]
fn the_guide_leads_to_a_report() {
    let mut pages: Vec<_> = page::all().into_iter().filter(|page| page.has(Class::Compose)).collect();
    // A reader of the guide may have a project of its name.
    for page in &mut pages {
        page.text = page.text.replace("netsplit-demo", &format!("nst{}", std::process::id()));
    }
    let script = Script::of(&pages, Class::Compose, "");
    let mut project = Project::new("guide");
    project.file = script.folder().join("compose.yaml");
    run("bash", &["-c", IMPORT, "import", &project.image()]);
    script.run(&mut project.shell());
    let run: RunResult = result(&script.folder().join("isolated"));
    let events = fs::read_to_string(script.folder().join("isolated/events.jsonl")).unwrap();
    assert!(events.contains("logs-left-out"), "netsplit reads the output of the containers");
    assert!(!events.contains(r#""server":"output""#), "only `--logs` keeps that output");
    assert!(run.figures.each().iter().all(|figure| figure.value > Some(0.0)), "{:#?}", run.figures);
    assert!(run.clients.iter().all(|client| !client.name.contains("_s1")), "a Sentinel has no data");
}
