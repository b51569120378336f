//! The home and the variables of the user who has started netsplit on this host. libpq finds its files by them.

use std::{
    env,
    ffi::{OsStr, OsString},
    path::PathBuf,
    process::Command,
    sync::{LazyLock, OnceLock},
    time::Duration,
};

use netsplit_host::{Program, environment_of, parent_of};

/// How long the host may take to look a user up.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// The user, as before `sudo`.
pub(in crate::access) struct Operator {
    variables: Vec<(OsString, OsString)>,
    home: OnceLock<Option<PathBuf>>,
}

impl Operator {
    pub(super) fn of_this_process() -> &'static Self {
        static OPERATOR: LazyLock<Operator> = LazyLock::new(|| {
            // sudo does not pass libpq's variables on, but has them itself.
            let sudo = env::var_os("SUDO_USER").and_then(|_| environment_of(parent_of("self")?).ok());
            // In a pod, they are those of the database's container.
            let variables =
                env::vars_os().filter(|_| !netsplit_host::pod::is_in_pod()).chain(sudo.unwrap_or_default());
            let variables =
                variables.filter(|(name, _)| name.as_encoded_bytes().starts_with(b"PG")).collect();
            Operator { variables, home: OnceLock::new() }
        });
        &OPERATOR
    }

    /// Returns one of libpq's variables, unless it is empty.
    pub(in crate::access) fn variable(&self, name: &str) -> Option<String> {
        let (_, value) = self.variables.iter().find(|(known, value)| known == name && !value.is_empty())?;
        Some(value.to_string_lossy().into_owned())
    }

    /// Returns the path of a file in the home folder.
    pub(in crate::access) fn in_home(&self, file: &str) -> Option<PathBuf> {
        Some(self.home.get_or_init(|| home_before_sudo().or_else(env::home_dir)).as_ref()?.join(file))
    }

    #[cfg(test)]
    pub(super) fn sample(home: &std::path::Path, variables: &[(&str, &str)]) -> Self {
        let variables = variables.iter().map(|(name, value)| (name.into(), value.into())).collect();
        Self { variables, home: Some(home.to_owned()).into() }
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
