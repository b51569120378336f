//! Runs the program `openssl` in a temporary folder.

use std::{
    fs,
    path::PathBuf,
    process::{Command, Output, Stdio},
};

use tempfile::TempDir;

pub(super) const P256: &str = "EC -pkeyopt ec_paramgen_curve:P-256";
pub(super) const P384: &str = "EC -pkeyopt ec_paramgen_curve:P-384";

/// A folder with the files `NAME.key` and `NAME.crt`.
pub(super) struct Openssl {
    folder: TempDir,
    /// The option for a certificate of version 1, if it has no extensions. OpenSSL before 3.2 needs none.
    version_1: &'static str,
}

impl Openssl {
    pub(super) fn new() -> Self {
        let new = Self { folder: TempDir::new().unwrap(), version_1: "" };
        // The configuration of the host would add extensions.
        fs::write(new.path("config"), "[req]\ndistinguished_name = names\n[names]\n").unwrap();
        if new.try_run("req -help").1.contains("-x509v1") {
            Self { version_1: "-x509v1", ..new }
        } else {
            new
        }
    }

    pub(super) fn path(&self, file: &str) -> PathBuf {
        self.folder.path().join(file)
    }

    /// Returns whether the command succeeded, and what it printed.
    pub(super) fn try_run(&self, arguments: &str) -> (bool, String) {
        let Output { status, stdout, stderr } = Command::new("openssl")
            .args(arguments.split_whitespace())
            .current_dir(&self.folder)
            .env("OPENSSL_CONF", self.path("config"))
            .stdin(Stdio::null())
            .output()
            .expect("these tests need openssl: run `cargo xtask setup --only tests`");
        (status.success(), String::from_utf8_lossy(&[stdout, stderr].concat()).into_owned())
    }

    pub(super) fn run(&self, arguments: &str) {
        let (has_succeeded, printed) = self.try_run(arguments);
        assert!(has_succeeded, "openssl {arguments}: {printed}");
    }

    pub(super) fn key(&self, name: &str, algorithm: &str) {
        self.run(&format!("genpkey -algorithm {algorithm} -out {name}.key"));
    }

    /// Makes a certificate that is valid for 30 days from now, and a key if there is none. Its Common Name is the part of `name` before a
    /// `+`. `options` can replace the name and the days, and add extensions.
    pub(super) fn sign(&self, name: &str, issuer: &str, options: &str) {
        if !self.path(&format!("{name}.key")).exists() {
            self.key(name, P256);
        }
        let common = name.split('+').next().unwrap();
        let by = if issuer == name { String::new() } else { format!("-CA {issuer}.crt -CAkey {issuer}.key") };
        let version = self.version_1;
        self.run(&format!(
            "req -new -x509 {version} -key {name}.key -subj /CN={common} -days 30 {by} {options} -out {name}.crt"
        ));
    }
}
