//! netsplit's own login for PostgreSQL: that of `[postgres]`, or else that of Patroni's superuser. Observers use it, and a client whose
//! connection string has no password borrows its password.

use std::{fmt, fs, path::Path};

use tokio_postgres::config;

use super::{
    Operator, PostgresLogin, of_program, parameters,
    postgres_login::Names,
    ssl::{authority_file, list_file, only_certificates},
};
use crate::{
    access::{Patroni, passfile::USUAL_SOCKETS},
    system::has_patroni,
};
use netsplit_spec::{
    cluster::{Inventory, Node},
    libpq::{AuthMethod, ChannelBinding, Host, Parameters, Settings, SslMode},
};

/// The parameters without a file that a client takes with the password.
const CONDITIONS: [&str; 4] = ["sslmode", "channel_binding", "require_auth", "ssl_min_protocol_version"];

/// What a client of a run takes from netsplit's own login, if its connection string does not say it. Such a client also accepts a few
/// settings that libpq refuses. Without it, libpq's defaults and checks apply.
#[derive(Clone, Default)]
pub(in crate::access) struct OwnLogin {
    pub(in crate::access) login: PostgresLogin,
    /// Why the login cannot be used over the network, with a fix.
    pub(in crate::access) refusal: Option<String>,
    /// Whether Patroni has a password that `login` lacks, because its conditions cannot be read.
    withholds_password: bool,
    /// libpq asks for TLS first. A lab's servers have none, so that would only cost time.
    pub(in crate::access) is_lab: bool,
    /// The names of all nodes.
    pub(super) node_names: Vec<String>,
    /// The conditions of the password, with the path of each file that libpq would use.
    conditions: Settings,
    /// The same, as libpq reads them.
    demands: Parameters,
}

impl fmt::Debug for OwnLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.login.fmt(f)
    }
}

impl OwnLogin {
    pub(in crate::access) fn of(cluster: &Inventory, patroni: &Patroni) -> Self {
        let mut own = match &cluster.postgres {
            Some(named) => Self::named(&named.user, &named.password, &named.database),
            None if patroni.config.has("postgresql") => Self::of_patroni(patroni),
            None => {
                let mut own = Self::default();
                own.login.config.dbname("postgres");
                if !has_patroni(cluster) {
                    own.login.config.user("postgres");
                }
                own
            }
        };
        own.is_lab = cluster.lab.is_some();
        if own.is_lab {
            own.login.config.ssl_mode(config::SslMode::Disable);
        }
        own.node_names = cluster.nodes.iter().flat_map(Node::certified_names).collect();
        if let Some(names) = &mut own.login.connector.names {
            // Patroni gives this password to each member.
            let addresses = cluster.nodes.iter().map(|node| node.address.to_string());
            let of_string = addresses.chain(patroni.published_host("postgresql")).collect();
            *names = Names { host: None, of_string, of_nodes: own.node_names.clone() };
        }
        own.login.config.application_name("netsplit");
        own
    }

    /// Returns a login that has libpq's defaults.
    pub(in crate::access) fn named(user: &str, password: &str, database: &str) -> Self {
        let mut own = Self::default();
        own.login.config.user(user).password(password).dbname(database);
        own
    }

    fn of_patroni(patroni: &Patroni) -> Self {
        let part = |part| patroni.config.text(&format!("postgresql.authentication.superuser.{part}"));
        let user = part("username").unwrap_or_else(|| "postgres".to_owned());
        let mut settings = patroni.libpq_settings("superuser");
        // Each connection has a host of its own.
        for (name, value) in [("host", USUAL_SOCKETS[0]), ("user", &user), ("dbname", "postgres")] {
            settings.add(name, value);
        }
        if let Some(password) = part("password") {
            settings.add("password", &password);
        }
        let mut own = Self::of_settings(&settings, &patroni.operator()).unwrap_or_else(|why| Self {
            login: PostgresLogin::plain(&user, "postgres"),
            refusal: Some(why),
            withholds_password: settings.get("password").is_some(),
            ..Self::default()
        });
        if let Some(why) = &mut own.refusal {
            *why = format!(
                "netsplit cannot protect the password of Patroni's superuser as Patroni would, so it does not log in over the \
                 network: {why}. Correct `postgresql.authentication.superuser` in Patroni's configuration, or add [postgres] with \
                 a login for netsplit to the inventory"
            );
            // libpq may be able to use the files, so there is no second attempt without TLS.
            own.login.config.ssl_mode(config::SslMode::Require);
            own.login.connector.tls = Err(why.clone());
        }
        own
    }

    fn of_settings(settings: &Settings, operator: &Operator) -> Result<Self, String> {
        let (login, mut demands) = (of_program(settings, operator)?, parameters(settings)?);
        let mut conditions = Settings::default();
        let mut refusal = None;
        if demands.ssl.mode != Some(SslMode::Disable) {
            refusal = login.connector.tls.as_ref().err().cloned();
            let in_home = |name: &str| operator.in_home(&format!(".postgresql/{name}"));
            let ssl = &mut demands.ssl;
            ssl.root = authority_file(ssl, operator, &in_home).filter(|file| file.exists());
            ssl.crl = list_file(ssl, &in_home).filter(|file| ssl.crl_folder.is_some() || file.exists());
            if ssl.root.is_none() {
                (ssl.crl, ssl.crl_folder) = (None, None);
            } else if ssl.trusts_system {
                conditions.add("sslmode", "verify-full");
            } else if ssl.mode == Some(SslMode::Require) {
                // The two modes differ only for a client that does not find the file.
                ssl.mode = Some(SslMode::VerifyCa);
                conditions.add("sslmode", "verify-ca");
            }
            for (name, file) in
                [("sslrootcert", &ssl.root), ("sslcrl", &ssl.crl), ("sslcrldir", &ssl.crl_folder)]
            {
                if let Some(file) = file {
                    conditions.add(name, &file.to_string_lossy());
                }
            }
        }
        for (name, value) in settings.iter().filter(|(name, _)| CONDITIONS.contains(name)) {
            conditions.add(name, value);
        }
        Ok(Self { login, refusal, conditions, demands, ..Self::default() })
    }

    /// Returns whether the client of a connection string is this user.
    pub(super) fn is_user_of(&self, read: &Parameters) -> bool {
        read.user.is_none() || read.user.as_deref() == self.login.user()
    }

    pub(super) fn has_password(&self) -> bool {
        self.login.has_password() || self.withholds_password
    }

    pub(super) fn has_authority(&self) -> bool {
        self.demands.ssl.root.is_some()
    }

    /// Returns whether the password goes only to servers that an authority has certified.
    fn verifies(&self) -> bool {
        self.demands.ssl.mode >= Some(SslMode::VerifyCa)
    }

    /// Returns a connection string's settings with the password and its conditions. Where both say something, the stricter one counts.
    pub(super) fn lend_password(&self, written: &Settings) -> Result<Settings, String> {
        let (read, own) = (parameters(written)?, &self.demands);
        if let Some(why) = &self.refusal
            && !read.hosts().iter().all(Host::is_socket)
        {
            return Err(why.clone());
        }
        let mut settings = written.clone();
        if read.ssl.trusts_system {
            settings.set("sslmode", "verify-full");
        }
        if self.verifies() {
            self.check_files(&read)?;
        }
        for (name, value) in self.conditions.iter() {
            // A client that asks for TLS first loses no protection, and its route may require TLS.
            if name == "sslmode" && own.ssl.mode < Some(SslMode::Require) {
                continue;
            }
            let is_stricter = match name {
                "sslmode" => own.ssl.mode > read.ssl.mode,
                "channel_binding" => own.channel_binding == ChannelBinding::Require,
                "ssl_min_protocol_version" => own.ssl.oldest > read.ssl.oldest,
                "require_auth" => false,
                _ => self.verifies(),
            };
            if is_stricter || settings.get(name).is_none() {
                settings.set(name, value);
            }
        }
        if !own.forbidden_methods.is_empty() && !read.forbidden_methods.is_empty() {
            let forbidden = [&own.forbidden_methods[..], &read.forbidden_methods].concat();
            let allowed = AuthMethod::ALL.into_iter().filter(|method| !forbidden.contains(method));
            let allowed: Vec<_> = allowed.map(AuthMethod::name).collect();
            if allowed.is_empty() {
                return Err(conflict("require_auth"));
            }
            settings.set("require_auth", &allowed.join(","));
        }
        let password = self.login.config.get_password().unwrap_or_default();
        settings.set("password", &String::from_utf8_lossy(password));
        Ok(settings)
    }

    /// The owner's files replace those of the string. That must not let a server pass that the string refuses.
    fn check_files(&self, read: &Parameters) -> Result<(), String> {
        let own = &self.demands.ssl;
        let written = authority_file(&read.ssl, Operator::of_this_process(), &|_| None);
        if let (Some(own), Some(written)) = (&own.root, written) {
            let of_string = authorities_in(&written);
            if !authorities_in(own).iter().all(|authority| of_string.contains(authority)) {
                return Err(conflict("sslrootcert"));
            }
        }
        let (own_lists, lists) = ((&own.crl, &own.crl_folder), (&read.ssl.crl, &read.ssl.crl_folder));
        if own_lists != lists && ![own_lists, lists].contains(&(&None, &None)) {
            return Err(conflict("sslcrl"));
        }
        Ok(())
    }
}

/// Returns the certificates in a file, each as its text without spaces.
fn authorities_in(file: &Path) -> Vec<String> {
    let pem = only_certificates(&String::from_utf8_lossy(&fs::read(file).unwrap_or_default()));
    pem.split_inclusive("-----END CERTIFICATE-----").map(|one| one.split_whitespace().collect()).collect()
}

fn conflict(parameter: &str) -> String {
    format!(
        "it borrows the password of Patroni's superuser, and its `{parameter}` contradicts that of Patroni's login; remove \
         `{parameter}`, or give the client a `user` with a password of its own"
    )
}
