//! Clusters of Patroni that netsplit did not build.

use std::{
    fs::{self, File, Permissions},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::{self, Child, Command, Stdio},
    time::Duration,
};

use netsplit_check::verdict::RunResult;
use netsplit_spec::cluster::Target;
use tempfile::TempDir;

use crate::{
    fixture::{postgres_bin, result},
    harness::{CommandOutput, netsplit_command, output_of, run_line, words},
    second_try::wait_for_servers,
};

/// Network namespaces with servers. All is removed when this is dropped.
pub(crate) struct HandMade {
    folder: TempDir,
    namespaces: Vec<String>,
    servers: Vec<Child>,
    /// The `PATH` of netsplit, with the folder of `patronictl`.
    path: String,
}

/// A member of Patroni.
pub(crate) struct Member<'a> {
    pub(crate) name: &'a str,
    pub(crate) address: &'a str,
    /// Added to the ports 5432 and 8008.
    pub(crate) offset: u16,
    /// The last lines of `patroni.yml`. They name the store, and can replace another section.
    pub(crate) store: &'a str,
}

pub(crate) fn namespace(host: &str) -> String {
    format!("nsh{}-{host}", process::id())
}

pub(crate) fn target(host: &str) -> Target {
    Target::Netns(namespace(host))
}

impl HandMade {
    pub(crate) fn new(hosts: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::set_permissions(&folder, Permissions::from_mode(0o755)).unwrap();
        run_line(&format!("chown postgres {}", folder.path().display()));
        let made = Self {
            folder,
            namespaces: hosts.iter().copied().map(namespace).collect(),
            servers: Vec::new(),
            path: std::env::var("PATH").unwrap(),
        };
        for name in &made.namespaces {
            run_line(&format!("ip netns add {name}"));
            run_line(&format!("ip -n {name} link set lo up"));
        }
        made
    }

    /// Puts hosts on one switch, with the addresses from `NETWORK.1` on.
    pub(crate) fn connect(&mut self, hosts: &[&str], network: &str) {
        let switch = namespace("switch");
        run_line(&format!("ip netns add {switch}"));
        self.namespaces.push(switch.clone());
        run_line(&format!("ip -n {switch} link add br0 up type bridge"));
        for (number, host) in (1..).zip(hosts.iter().copied().map(namespace)) {
            run_line(&format!(
                "ip -n {switch} link add v{number} master br0 up type veth peer name eth0 netns {host}"
            ));
            run_line(&format!("ip -n {host} addr add {network}.{number}/24 dev eth0"));
            run_line(&format!("ip -n {host} link set eth0 up"));
        }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Starts a server as the user `postgres`.
    pub(crate) fn start(&mut self, host: &str, line: &str) {
        let log = File::create(self.path(&format!("{host}-{}.out", self.servers.len()))).unwrap();
        let mut command = Command::new("nsenter");
        command.arg(format!("--net=/run/netns/{}", namespace(host)));
        command
            .args(words("setpriv --reuid postgres --regid postgres --init-groups --reset-env"))
            .args(words(line));
        command.current_dir(&self.folder).stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
        self.servers.push(command.spawn().unwrap());
    }

    pub(crate) fn start_patroni(&mut self, host: &str, program: &Path, member: &Member<'_>) {
        let Member { name, address, offset, store } = member;
        self.path = format!("{}:{}", program.parent().unwrap().display(), self.path);
        let (home, bin, port, rest) =
            (self.path(name).display().to_string(), postgres_bin(), 5432 + offset, 8008 + offset);
        run_line(&format!("install -d -o postgres {home}"));
        let settings = format!(
            "scope: hand
name: {name}
restapi: {{listen: '{address}:{rest}', connect_address: '{address}:{rest}'}}
watchdog: {{mode: 'off'}}
log: {{dir: {home}}}
bootstrap: {{initdb: [no-sync], dcs: {{ttl: 20, loop_wait: 2, retry_timeout: 5, postgresql: {{use_pg_rewind: true}}}}}}
postgresql:
  listen: 0.0.0.0:{port}
  connect_address: {address}:{port}
  data_dir: {home}/data
  bin_dir: {bin}
  pgpass: {home}/pgpass
  basebackup: [{{checkpoint: fast}}, no-sync]
  authentication: {{superuser: {{username: postgres, password: by-hand}}, replication: {{username: rep, password: by-hand}}}}
  parameters: {{unix_socket_directories: {home}, fsync: 'off', shared_buffers: 16MB, dynamic_shared_memory_type: mmap}}
  pg_hba: [local all all trust, host all all all trust, host replication all all trust]
{store}
"
        );
        fs::write(format!("{home}/patroni.yml"), settings).unwrap();
        self.start(host, &format!("{} {home}/patroni.yml", program.display()));
    }

    pub(crate) fn netsplit(&self, line: &str) -> CommandOutput {
        output_of(netsplit_command().env("PATH", &self.path).current_dir(&self.folder).args(words(line)))
    }

    /// Runs a scenario with the inventory that `discover` has written. Its directory is `out`.
    pub(crate) fn run(&self, scenario: &Path, out: &str) -> RunResult {
        let said =
            self.netsplit(&format!("run {} --cluster inventory.toml --yes --out {out}", scenario.display()));
        eprintln!("{}\n{}", said.err, said.out);
        result(&self.path(out))
    }
}

/// Waits until the Patroni at this address lists two standbys that stream.
pub(crate) fn wait_for_standbys(host: &str, address: &str) {
    let line = format!("netns exec {} curl --noproxy * -sm2 http://{address}:8008/cluster", namespace(host));
    wait_for_servers("two standbys stream", Duration::from_mins(3), || {
        output_of(Command::new("ip").args(words(&line))).out.matches("streaming").count() == 2
    });
}

impl Drop for HandMade {
    fn drop(&mut self) {
        for name in &self.namespaces {
            let script = format!(
                "for round in 1 2; do ip netns pids {name} | xargs -r kill -9; done; ip netns del {name}"
            );
            let _ = Command::new("sh").args(["-c", &script]).output();
        }
        for server in &mut self.servers {
            let _ = server.wait();
        }
    }
}
