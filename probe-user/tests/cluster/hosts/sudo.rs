//! sudo that asks for a password or wants a terminal, behind a login shell that prints Latin-1.

use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    process::Command,
    time::Duration,
};

use crate::{harness::output_of, real_hosts::Hosts};
use netsplit_fakes::terminal::Terminal;

const PASSWORD: &str = r#"it's a "$ecret" \n"#;

/// Notes each question, and answers with the content of a file.
const ASKPASS: &str = "#!/bin/sh\necho \"$1\" >> ~/questions\ncat ~/password\n";

/// The operator `ops` has no other way to become root.
const OPERATOR: &str = r#"
useradd --create-home --shell=/bin/bash ops && cp -r /home/dba/.ssh /home/ops && chown -R ops: /home/ops || exit
printf 'ops:%s\n' "$0" | chpasswd
echo 'ops ALL=(ALL) ALL' > /etc/sudoers.d/ops
printf '%s\n' 'printf "Gr\374\337e\n"; printf "Gr\374\337e\n" >&2; printf "\344"' > /home/ops/.bashrc
"#;

const PATIENCE: Duration = Duration::from_mins(1);

pub(super) fn sudo_asks_for_a_password(hosts: &Hosts) {
    for host in ["pg1", "pg2"] {
        hosts.on(host, &["sh", "-c", OPERATOR, PASSWORD]);
    }
    let status = || hosts.netsplit(&["-vv", "status", "--on", "ssh:ops@pg1,ssh:ops@pg2"]);
    let refused = |mut command: Command, words: &[&str]| {
        let output = output_of(&mut command);
        let said = output.complaint();
        assert!(output.code == Some(3) && words.iter().all(|word| said.contains(word)), "{output:?}");
    };
    refused(status(), &["sudo: a password is required", "no terminal", "SUDO_ASKPASS"]);

    let mut terminal = Terminal::start(status(), (200, 500));
    terminal.wait_for("the question", PATIENCE, |text| text.contains("password for ops"));
    terminal.press(format!("{PASSWORD}\n").as_bytes());
    assert_eq!(terminal.code(PATIENCE), Some(0), "{}", terminal.text());
    let shown = terminal.wait_for("the answer", PATIENCE, |text| text.contains("no cut"));
    assert!(shown.matches("password for ops").count() == 1 && !shown.contains("ecret"), "{shown}");
    assert_eq!(terminal.left_behind(), Vec::<String>::new());

    fs::write(hosts.on_laptop("askpass"), ASKPASS).unwrap();
    fs::set_permissions(hosts.on_laptop("askpass"), Permissions::from_mode(0o755)).unwrap();
    let with = |password: &str, mut command: Command| {
        fs::write(hosts.on_laptop("password"), password).unwrap();
        command.env("SUDO_ASKPASS", "/home/me/askpass");
        command
    };
    let output = output_of(&mut with(PASSWORD, status()));
    assert!(output.code == Some(0) && !output.err.contains("ecret"), "{output:?}");
    assert_eq!(fs::read_to_string(hosts.on_laptop("questions")).unwrap().lines().count(), 1);
    let discover = hosts.netsplit(&["discover", "ssh:ops@pg1"]);
    refused(with("guess", discover), &["the password for sudo is wrong on ops@pg1"]);

    hosts.on("pg1", &["sh", "-c", "echo 'Defaults:ops requiretty' >> /etc/sudoers.d/ops"]);
    hosts.on("pg2", &["rm", "/etc/sudoers.d/ops"]);
    let words =
        ["you must have a tty to run sudo", "`Defaults:ops !requiretty`", "ops is not in the sudoers file"];
    refused(with(PASSWORD, status()), &words);
    for host in ["pg1", "pg2"] {
        assert!(!hosts.on(host, &["journalctl"]).contains("ecret"), "{host}");
    }
}
