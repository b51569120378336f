//! The home and the variables of a user on this host. libpq finds its files by them.

use std::{
    env,
    ffi::{OsStr, OsString},
    path::{Path, PathBuf},
    process::Command,
    sync::{LazyLock, OnceLock},
    time::Duration,
};

use super::SYSTEM_AUTHORITIES;
use crate::discover::setup::is_unreadable;
use netsplit_host::{Program, environment_of, parent_of, path_on};
use netsplit_spec::cluster::Target;

/// How long the host may take to look a user up.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// The variable with which OpenSSL takes other authorities than those of the system.
const AUTHORITIES: &str = "SSL_CERT_FILE";

/// The user who has started netsplit, as before `sudo`, or the user of a program whose login netsplit tries.
pub(crate) struct Operator {
    variables: Vec<(OsString, OsString)>,
    /// The home, as the processes of `place` see it.
    home: OnceLock<Option<PathBuf>>,
    place: Target,
    /// The process that has to read the files, unless that is netsplit.
    reader: Option<u32>,
}

impl Operator {
    pub(crate) fn of_this_process() -> &'static Self {
        static OPERATOR: LazyLock<Operator> = LazyLock::new(|| {
            // sudo does not pass libpq's variables on, but has them itself.
            let sudo = env::var_os("SUDO_USER").and_then(|_| environment_of(parent_of("self")?).ok());
            // In a pod, they are those of the database's container.
            let variables =
                env::vars_os().filter(|_| !netsplit_host::pod::is_in_pod()).chain(sudo.unwrap_or_default());
            let is_of_libpq =
                |name: &OsStr| name.as_encoded_bytes().starts_with(b"PG") || name == AUTHORITIES;
            let variables = variables.filter(|(name, _)| is_of_libpq(name)).collect();
            Operator { variables, home: OnceLock::new(), place: Target::Local, reader: None }
        });
        &OPERATOR
    }

    /// `authorities` is the file of those that the program's system trusts.
    pub(crate) fn of_program(
        pid: Option<u32>,
        place: &Target,
        home: Option<PathBuf>,
        authorities: Option<PathBuf>,
    ) -> Self {
        let variables = authorities.into_iter().map(|file| (AUTHORITIES.into(), file.into())).collect();
        Self { variables, home: home.into(), place: place.clone(), reader: pid }
    }

    pub(in crate::access) fn system_authorities(&self) -> Option<PathBuf> {
        let named = self.variable(AUTHORITIES).map(PathBuf::from);
        named.or_else(|| SYSTEM_AUTHORITIES.iter().map(PathBuf::from).find(|file| file.exists()))
    }

    pub(super) fn check_readable(&self, file: &Path) -> Result<(), String> {
        if self.reader.is_some_and(|pid| is_unreadable(pid, file)) {
            return Err(format!("the client cannot read its file {}", file.display()));
        }
        Ok(())
    }

    /// Returns one of libpq's variables, unless it is empty.
    pub(in crate::access) fn variable(&self, name: &str) -> Option<String> {
        let (_, value) = self.variables.iter().find(|(known, value)| known == name && !value.is_empty())?;
        Some(value.to_string_lossy().into_owned())
    }

    /// Returns the path of a file in the home folder.
    pub(in crate::access) fn in_home(&self, file: &str) -> Option<PathBuf> {
        let home = self.home.get_or_init(|| home_before_sudo().or_else(env::home_dir)).as_ref()?;
        path_on(&self.place, &home.join(file)).ok()
    }

    #[cfg(test)]
    pub(in crate::access) fn sample(home: &Path, variables: &[(&str, &str)]) -> Self {
        let variables = variables.iter().map(|(name, value)| (name.into(), value.into())).collect();
        Self { variables, home: Some(home.to_owned()).into(), place: Target::Local, reader: None }
    }
}

/// Returns the home of the user who became root by `sudo`.
fn home_before_sudo() -> Option<PathBuf> {
    field_of_user(&env::var_os("SUDO_USER")?, 5).map(PathBuf::from)
}

/// Returns the id of the user in `requirepeer`.
pub(super) fn id_of_peer(name: &str) -> Result<u32, String> {
    let id = field_of_user(name.as_ref(), 2).and_then(|id| id.parse().ok());
    id.ok_or_else(|| {
        "`requirepeer` names no user of this host; write the user as whom the server runs".to_owned()
    })
}

/// Returns a field of a user's entry in `passwd(5)`.
fn field_of_user(name: &OsStr, field: usize) -> Option<String> {
    let mut ask = Command::new("getent");
    ask.args(["passwd", "--"]).arg(name);
    let entry = Program::new(ask).succeed(ANSWER_TIMEOUT, &|| false).ok()?.stdout;
    entry.split(':').nth(field).map(str::to_owned)
}
