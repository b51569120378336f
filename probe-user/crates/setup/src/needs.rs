//! Lists what a machine lacks, and the commands that install it.

use std::{collections::BTreeSet, path::PathBuf};

use crate::{
    SetupError, System, extra_postgres, find,
    image::{self, Image},
    patroni, postgres,
    servers::{Rpm, SERVERS, Server, TOOLS},
    venv::{self, PYTHON, Venv},
};

/// What is needed and missing. Looking for it takes a second at most.
#[derive(Debug, Default)]
pub struct Needs {
    /// Everything, in words.
    names: Vec<String>,
    pub(crate) debs: BTreeSet<String>,
    /// The same packages for RHEL and Fedora, as far as labs need them.
    rpms: Vec<Rpm>,
    pub(crate) venvs: Vec<Venv>,
    pub(crate) images: BTreeSet<&'static Image>,
    /// The major versions of PostgreSQL that only some labs run.
    pub(crate) postgres: BTreeSet<u32>,
}

impl Needs {
    /// Adds what `netsplit lab up` needs, with one version of Patroni or with the usual ones.
    pub fn servers(&mut self, patroni: Option<&str>) {
        for server in SERVERS.iter().chain(TOOLS).filter(|server| !server.sign.is_there()) {
            self.server(server);
        }
        for version in patroni::wanted(patroni).into_iter().filter(|version| !patroni::works(version)) {
            self.venv(&format!("Patroni {version}"), patroni::packages(version), patroni::folder(version));
        }
    }

    /// Adds a major version of PostgreSQL, unless it is installed.
    pub fn postgres(&mut self, major: u32) {
        if find::postgres_bin_of(major).is_none() {
            self.name(&format!("PostgreSQL {major}"));
            self.postgres.insert(major);
        }
    }

    /// Adds what the lab of a `[system]` needs: its `packages`, and the tools of every lab. The units have no effect, because set-up
    /// finds those of each package itself.
    pub fn system(&mut self, packages: &[String], _units: &[String]) {
        // Without dpkg, nothing shows that they are installed.
        let missing = find::missing_packages(packages).unwrap_or_else(|| packages.to_vec());
        for package in &missing {
            self.packages(package, &[package]);
        }
        for tool in TOOLS.iter().filter(|tool| !tool.sign.is_there()) {
            self.server(tool);
        }
    }

    /// Adds what `netsplit lab hosts` needs besides the servers.
    pub fn hosts(&mut self) {
        self.image(&image::PATRONI);
    }

    /// Adds all that `netsplit lab hosts --system pacemaker` needs.
    pub fn pacemaker_hosts(&mut self) {
        self.image(&image::PACEMAKER);
    }

    fn image(&mut self, image: &'static Image) {
        for (program, package) in image::TOOLS {
            self.program(program, &[package]);
        }
        if !image.is_complete() {
            let doubt = if image::are_hidden() { ", unless root has installed it" } else { "" };
            self.name(&format!("{}{doubt}", image.what));
            self.images.insert(image);
        }
    }

    /// Adds Debian's packages, unless the program is there.
    pub fn program(&mut self, program: &str, packages: &[&str]) {
        if find::program(program).is_none() {
            self.packages(program, packages);
        }
    }

    /// Adds Debian's packages. The caller knows that they are missing.
    pub fn packages(&mut self, what: &str, packages: &[&str]) {
        self.name(what);
        self.debs.extend(packages.iter().map(ToString::to_string));
    }

    /// Adds a virtual environment with these packages from `PyPI`. The caller knows that it is missing.
    pub fn venv(&mut self, what: &str, packages: Vec<String>, folder: PathBuf) {
        if self.venvs.is_empty() && !venv::can_be_made() {
            self.packages("Python's venv", &["python3-venv"]);
            self.rpms.push(Rpm::Own("python3"));
        }
        self.name(what);
        self.venvs.push(Venv { what: what.to_owned(), packages, folder });
    }

    fn server(&mut self, server: &Server) {
        self.packages(&server.sign.name(), &[server.deb]);
        self.rpms.push(server.rpm);
    }

    fn name(&mut self, what: &str) {
        if !self.names.iter().any(|name| name == what) {
            self.names.push(what.to_owned());
        }
    }

    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Returns everything that is missing, in words.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Returns whether packages of the system are among it.
    pub fn has_packages(&self) -> bool {
        !self.debs.is_empty()
    }

    /// Checks that all of it can work on a system, also if an operator installs it by hand.
    pub fn suit(&self, system: System) -> Result<(), SetupError> {
        if !self.images.is_empty() && system != System::Bookworm {
            Err(SetupError::NotBookworm)
        } else {
            Ok(())
        }
    }

    /// Says what is missing, and which commands install it on a system.
    pub fn describe(&self, system: System) -> String {
        if self.is_empty() {
            return "nothing is missing".to_owned();
        }
        format!(
            "missing: {}\ninstall it with:\n  {}",
            self.names.join(", "),
            self.commands(system).join("\n  ")
        )
    }

    /// Returns the commands that install everything by hand.
    pub fn commands(&self, system: System) -> Vec<String> {
        let mut commands = self.package_commands(system);
        for Venv { packages, folder, .. } in &self.venvs {
            let folder = folder.display();
            commands.push(format!("{PYTHON} -m venv {folder}"));
            commands.push(format!("{folder}/bin/pip install '{}'", packages.join("' '")));
        }
        commands.extend(self.postgres.iter().copied().flat_map(extra_postgres::commands));
        for image in &self.images {
            let (packages, folder) = (image.packages().join(","), image.folder);
            commands.push(format!("mmdebstrap --variant=minbase --include={packages} bookworm {folder}"));
        }
        commands
    }

    pub(crate) fn package_commands(&self, system: System) -> Vec<String> {
        if self.debs.is_empty() {
            return Vec::new();
        }
        let debs = words(self.debs.iter().map(String::as_str));
        let rpms = words(self.rpms.iter().map(|rpm| match (rpm, system) {
            (Rpm::Own(name) | Rpm::Extra(name), _) => *name,
            // RHEL's own package without a version is an old PostgreSQL.
            (Rpm::Postgres, System::Rhel(_)) => "postgresql17 postgresql17-contrib postgresql17-server",
            (Rpm::Postgres, _) => "postgresql-contrib postgresql-server",
        }));
        match system {
            System::Bookworm | System::Debian if debs.contains(postgres::VERSION) => vec![
                "apt-get update".to_owned(),
                format!("apt-cache depends postgresql    # shows the number for {}", postgres::VERSION),
                format!("apt-get install --no-install-recommends {debs}"),
            ],
            System::Bookworm | System::Debian => {
                vec!["apt-get update".to_owned(), format!("apt-get install --no-install-recommends {debs}")]
            }
            System::Rhel(major) if self.rpms.iter().any(|rpm| !matches!(rpm, Rpm::Own(_))) => {
                let mut commands = vec![format!(
                    "dnf install https://download.postgresql.org/pub/repos/yum/reporpms/EL-{major}-$(uname -m)/\
                     pgdg-redhat-repo-latest.noarch.rpm"
                )];
                // RHEL's module hides the packages of the PostgreSQL project. RHEL 10 has no modules.
                if major < 10 && self.rpms.contains(&Rpm::Postgres) {
                    commands.push("dnf module disable postgresql".to_owned());
                }
                commands.push(format!("dnf install --enablerepo=pgdg-rhel{major}-extras {rpms}"));
                commands
            }
            System::Rhel(_) | System::Fedora if !rpms.is_empty() => vec![format!("dnf install {rpms}")],
            _ => vec![format!("# this system's packages for what Debian calls {debs}")],
        }
    }
}

/// Returns the names in order, each of them once.
fn words<'a>(names: impl Iterator<Item = &'a str>) -> String {
    Vec::from_iter(names.collect::<BTreeSet<_>>()).join(" ")
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Returns the needs of a machine that has none of the servers.
    pub(crate) fn without_servers() -> Needs {
        let mut needs = Needs::default();
        for server in SERVERS.iter().chain(TOOLS) {
            needs.server(server);
        }
        needs
    }

    /// Returns the needs of a machine that lacks only a virtual environment.
    pub(crate) fn without_patroni() -> Needs {
        let packages = vec!["patroni==4.1.5".to_owned(), "ydiff<1.3".to_owned()];
        let venv = Venv { what: "Patroni 4.1.5".to_owned(), packages, folder: "/var/p/4.1.5".into() };
        Needs { names: vec![venv.what.clone()], venvs: vec![venv], ..Needs::default() }
    }

    #[test]
    fn the_description_lists_the_commands() {
        let mut needs = without_patroni();
        for (what, package) in [("haproxy", "haproxy"), ("etcd", "etcd-server"), ("haproxy", "haproxy")] {
            needs.packages(what, &[package]);
        }
        let expected = "\
missing: Patroni 4.1.5, haproxy, etcd
install it with:
  apt-get update
  apt-get install --no-install-recommends etcd-server haproxy
  /usr/bin/python3 -m venv /var/p/4.1.5
  /var/p/4.1.5/bin/pip install 'patroni==4.1.5' 'ydiff<1.3'";
        assert_eq!(needs.describe(System::Debian), expected);
        assert_eq!(Needs::default().describe(System::Debian), "nothing is missing");
    }

    #[test]
    fn each_system_gets_its_own_names_of_packages() {
        let needs = without_servers();
        let rhel = needs.commands(System::Rhel(9));
        assert!(rhel[0].ends_with("/EL-9-$(uname -m)/pgdg-redhat-repo-latest.noarch.rpm"), "{rhel:?}");
        assert!(rhel[2].contains(" postgresql17 postgresql17-contrib postgresql17-server"), "{rhel:?}");
        assert!(
            rhel[2].starts_with("dnf install --enablerepo=pgdg-rhel9-extras dnsmasq etcd haproxy "),
            "{rhel:?}"
        );
        let fedora = needs.commands(System::Fedora).join("\n");
        assert!(
            fedora.starts_with("dnf install dnsmasq etcd ") && fedora.contains(" postgresql-server"),
            "{fedora}"
        );
        assert!(
            needs.commands(System::Other)[0].contains("Debian calls dnsmasq-base etcd-client etcd-server")
        );

        let mut needs = Needs::default();
        SERVERS.iter().filter(|server| server.deb == "haproxy").for_each(|server| needs.server(server));
        assert_eq!(needs.commands(System::Rhel(9)), ["dnf install haproxy"], "no other repository is needed");
    }
}
