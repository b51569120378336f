//! The table that decides what each parameter of libpq 18 means to netsplit: it is honoured, ignored or refused.

use std::time::Duration;

use super::{
    AuthMethod, CertificateMode, ChannelBinding, Mistake, Parameters, SessionKind, Settings, SslMode,
    TlsVersion, parameters::PORT,
};
use crate::document::{Patience, did_you_mean, list_of};

/// Reads one value. The reason of a mistake continues a sentence that begins with the parameter's name.
type Read = fn(&mut Parameters, &str) -> Result<(), Mistake>;

enum Use {
    /// The value is checked, and the client uses it.
    Honoured(Read),
    /// Every value is text that the client uses.
    Text(fn(&mut Parameters, String)),
    /// No value changes which server the client reaches, or when it gives up.
    Ignored,
    /// These values ask for nothing that netsplit lacks. The others ask for the feature.
    Only(&'static [&'static str], Lacking),
}

/// A feature of libpq that netsplit lacks, and what the operator can do.
#[derive(Clone, Copy)]
struct Lacking(&'static str, &'static str);

const OTHER_LOGIN: &str = "remove it, and name a `user` who logs in with a password or a certificate";
const GSSAPI: Lacking = Lacking("encryption by GSSAPI", "remove it; `sslmode=require` encrypts by TLS");
const OAUTH: Lacking = Lacking("a login by OAuth", OTHER_LOGIN);
const SCRAM_KEYS: Lacking = Lacking("a login by SCRAM keys", "remove it, and give `password` or `passfile`");
const REPLICATION: Lacking = Lacking("a connection for replication", "remove it");
const PROTOCOL: Lacking = Lacking("a newer protocol than 3.0", "remove it; PostgreSQL 18 also speaks 3.0");

/// The most seconds and probes that Linux accepts for keepalives.
const LONGEST_PAUSE: u32 = 32767;
const MOST_PROBES: u32 = 127;

const TABLE: &[(&str, Use)] = &[
    // Which server.
    ("host", Use::Text(|to, list| to.names = list.split(',').map(str::to_owned).collect())),
    ("hostaddr", Use::Honoured(addresses)),
    ("port", Use::Honoured(ports)),
    ("target_session_attrs", Use::Honoured(|to, it| word(it, &KINDS).map(|it| to.wanted = it))),
    ("load_balance_hosts", Use::Honoured(|to, it| word(it, &ORDERS).map(|it| to.is_balanced = it))),
    // The agent has added the service's settings.
    ("service", Use::Ignored),
    // When the client gives up.
    ("connect_timeout", Use::Honoured(connect_timeout)),
    (
        "tcp_user_timeout",
        Use::Honoured(|to, it| positive(it, u32::MAX).map(|it| to.tcp.user_timeout_ms = it)),
    ),
    ("keepalives", Use::Honoured(|to, it| integer(it).map(|it| to.tcp.is_without_keepalives = it == 0))),
    ("keepalives_idle", Use::Honoured(|to, it| pause(it).map(|it| to.tcp.idle = it))),
    ("keepalives_interval", Use::Honoured(|to, it| pause(it).map(|it| to.tcp.interval = it))),
    ("keepalives_count", Use::Honoured(|to, it| positive(it, MOST_PROBES).map(|it| to.tcp.count = it))),
    // The login.
    ("user", Use::Text(|to, it| to.user = Some(it))),
    ("password", Use::Text(|to, it| to.password = Some(it))),
    ("passfile", Use::Text(|to, it| to.passfile = Some(it.into()))),
    ("dbname", Use::Text(|to, it| to.dbname = Some(it))),
    ("options", Use::Text(|to, it| to.options = Some(it))),
    ("require_auth", Use::Honoured(methods)),
    ("requirepeer", Use::Text(|to, it| to.peer = Some(it))),
    ("channel_binding", Use::Honoured(|to, it| word(it, &BINDINGS).map(|it| to.channel_binding = it))),
    // TLS.
    ("sslmode", Use::Honoured(|to, it| word(it, &SSL_MODES).map(|it| to.ssl.mode = Some(it)))),
    ("sslnegotiation", Use::Honoured(|to, it| word(it, &NEGOTIATIONS).map(|it| to.ssl.is_direct = it))),
    ("sslsni", Use::Text(|to, it| to.ssl.is_without_sni = !it.starts_with('1'))),
    ("ssl_min_protocol_version", Use::Honoured(|to, it| version(it).map(|it| to.ssl.oldest = Some(it)))),
    ("ssl_max_protocol_version", Use::Honoured(newest_version)),
    ("sslrootcert", Use::Text(root)),
    ("sslcrl", Use::Text(|to, it| to.ssl.crl = Some(it.into()))),
    ("sslcrldir", Use::Text(|to, it| to.ssl.crl_folder = Some(it.into()))),
    ("sslcertmode", Use::Honoured(|to, it| word(it, &CERT_MODES).map(|it| to.ssl.certificate_mode = it))),
    ("sslcert", Use::Text(|to, it| to.ssl.cert = Some(it.into()))),
    ("sslkey", Use::Text(|to, it| to.ssl.key = Some(it.into()))),
    ("sslpassword", Use::Text(|to, it| to.ssl.password = Some(it))),
    // Every session is named `netsplit`, so that an operator can tell it from the application's.
    ("application_name", Use::Ignored),
    ("fallback_application_name", Use::Ignored),
    // The client sends and reads only its own rows, in UTF-8.
    ("client_encoding", Use::Ignored),
    // PostgreSQL 14 and newer never compress.
    ("sslcompression", Use::Ignored),
    // netsplit writes no keys to a file.
    ("sslkeylogfile", Use::Ignored),
    // These count only if the server asks for GSSAPI. The login then fails, and says so.
    ("krbsrvname", Use::Ignored),
    ("gsslib", Use::Ignored),
    ("gssdelegation", Use::Ignored),
    // Protocol 3.2 only has longer keys for cancel requests.
    ("max_protocol_version", Use::Honoured(|_, it| word(it, &[("3.0", ()), ("3.2", ()), ("latest", ())]))),
    ("min_protocol_version", Use::Only(&["3.0"], PROTOCOL)),
    ("gssencmode", Use::Only(&["disable", "prefer"], GSSAPI)),
    ("replication", Use::Only(&["0", "false", "no", "off"], REPLICATION)),
    ("scram_client_key", Use::Only(&[], SCRAM_KEYS)),
    ("scram_server_key", Use::Only(&[], SCRAM_KEYS)),
    ("oauth_issuer", Use::Only(&[], OAUTH)),
    ("oauth_client_id", Use::Only(&[], OAUTH)),
    ("oauth_client_secret", Use::Only(&[], OAUTH)),
    ("oauth_scope", Use::Only(&[], OAUTH)),
];

const KINDS: [(&str, SessionKind); 6] = [
    ("any", SessionKind::Any),
    ("read-write", SessionKind::ReadWrite),
    ("read-only", SessionKind::ReadOnly),
    ("primary", SessionKind::Primary),
    ("standby", SessionKind::Standby),
    ("prefer-standby", SessionKind::PreferStandby),
];
const ORDERS: [(&str, bool); 2] = [("disable", false), ("random", true)];
const NEGOTIATIONS: [(&str, bool); 2] = [("postgres", false), ("direct", true)];
const SSL_MODES: [(&str, SslMode); 6] = [
    ("disable", SslMode::Disable),
    ("allow", SslMode::Allow),
    ("prefer", SslMode::Prefer),
    ("require", SslMode::Require),
    ("verify-ca", SslMode::VerifyCa),
    ("verify-full", SslMode::VerifyFull),
];
const BINDINGS: [(&str, ChannelBinding); 3] = [
    ("disable", ChannelBinding::Disable),
    ("prefer", ChannelBinding::Prefer),
    ("require", ChannelBinding::Require),
];
const CERT_MODES: [(&str, CertificateMode); 3] = [
    ("disable", CertificateMode::Disable),
    ("allow", CertificateMode::Allow),
    ("require", CertificateMode::Require),
];
const VERSIONS: [(&str, TlsVersion); 4] = [
    ("TLSv1", TlsVersion::V1_0),
    ("TLSv1.1", TlsVersion::V1_1),
    ("TLSv1.2", TlsVersion::V1_2),
    ("TLSv1.3", TlsVersion::V1_3),
];

pub(super) fn names() -> impl Iterator<Item = &'static str> {
    TABLE.iter().map(|(name, _)| *name)
}

/// Reads each setting by itself.
pub(super) fn read(settings: &Settings) -> Result<Parameters, Mistake> {
    let mut read = Parameters::default();
    for name in settings.names() {
        let Some((_, used)) = TABLE.iter().find(|(known, _)| *known == name) else {
            let fix = did_you_mean(name, names()).unwrap_or_else(|| "remove it".to_owned());
            return Err(Mistake::new(format!("libpq has no parameter `{name}`"), fix));
        };
        let Some(value) = settings.get(name) else { continue };
        match used {
            Use::Honoured(set) => set(&mut read, value)
                .map_err(|Mistake { why, fix }| Mistake { why: format!("`{name}` {why}"), fix })?,
            Use::Text(set) => set(&mut read, value.to_owned()),
            Use::Only(harmless, Lacking(feature, fix)) if !harmless.contains(&value) => {
                let why = format!("`{name}` asks for {feature}, which netsplit does not support");
                return Err(Mistake::new(why, *fix));
            }
            Use::Ignored | Use::Only(..) => {}
        }
    }
    Ok(read)
}

fn word<T: Copy>(value: &str, words: &[(&str, T)]) -> Result<T, Mistake> {
    let found = words.iter().find(|(word, _)| *word == value).map(|(_, meaning)| *meaning);
    found.ok_or_else(|| unknown(words.iter().map(|(word, _)| *word)))
}

fn unknown<'w>(words: impl IntoIterator<Item = &'w str>) -> Mistake {
    Mistake::new("has a value that libpq does not know", format!("write {}", list_of(words, "or")))
}

fn integer(value: &str) -> Result<i32, Mistake> {
    let fix = "write digits without a unit: milliseconds for `tcp_user_timeout`, and seconds for other times";
    value.trim().parse().map_err(|_| Mistake::new("is not a whole number of 32 bits", fix))
}

/// Returns `None` for 0 and less, which stand for the default.
fn positive(value: &str, most: u32) -> Result<Option<u32>, Mistake> {
    match u32::try_from(integer(value)?) {
        Ok(number) if number > most => {
            Err(Mistake::new("is larger than Linux allows", format!("write at most {most}")))
        }
        number => Ok(number.ok().filter(|number| *number > 0)),
    }
}

fn seconds(value: &str, most: u32) -> Result<Option<Duration>, Mistake> {
    Ok(positive(value, most)?.map(|seconds| Duration::from_secs(seconds.into())))
}

fn pause(value: &str) -> Result<Option<Duration>, Mistake> {
    seconds(value, LONGEST_PAUSE)
}

fn connect_timeout(to: &mut Parameters, value: &str) -> Result<(), Mistake> {
    seconds(value, u32::MAX).map(|limit| to.connect_timeout = Some(Patience(limit)))
}

fn addresses(to: &mut Parameters, list: &str) -> Result<(), Mistake> {
    let each = list.split(',').map(|entry| (!entry.is_empty()).then(|| entry.parse()).transpose());
    let mistake = |_| Mistake::new("has an entry that is no IP address", "write names into `host`");
    each.collect::<Result<_, _>>().map(|all| to.addresses = all).map_err(mistake)
}

fn ports(to: &mut Parameters, list: &str) -> Result<(), Mistake> {
    let port = |entry: &str| match entry {
        "" => Some(PORT),
        _ => entry.trim().parse().ok().filter(|port| *port > 0),
    };
    let mistake = || Mistake::new("has an entry that is no port", "write numbers from 1 to 65535");
    list.split(',').map(port).collect::<Option<_>>().map(|all| to.ports = all).ok_or_else(mistake)
}

fn root(to: &mut Parameters, value: String) {
    to.ssl.trusts_system = value == "system";
    to.ssl.root = (!to.ssl.trusts_system).then(|| value.into());
}

fn version(value: &str) -> Result<TlsVersion, Mistake> {
    word(&value.to_ascii_uppercase().replace('V', "v"), &VERSIONS)
}

fn newest_version(to: &mut Parameters, value: &str) -> Result<(), Mistake> {
    let newest = version(value)?;
    if newest < TlsVersion::V1_2 {
        return Err(Mistake::new("is below TLS 1.2, the oldest version that netsplit supports", "remove it"));
    }
    to.ssl.newest = Some(newest);
    Ok(())
}

/// Reads a list of the methods that are allowed, or, with `!` before each, of those that are not.
fn methods(to: &mut Parameters, list: &str) -> Result<(), Mistake> {
    let known = [&AuthMethod::ALL.map(AuthMethod::name)[..], &["gss", "sspi", "oauth"]].concat();
    let (forbids, mut named) = (list.starts_with('!'), Vec::new());
    for entry in list.split(',') {
        let name = entry.strip_prefix('!').unwrap_or(entry);
        if !known.contains(&name) {
            return Err(unknown(known));
        } else if entry.starts_with('!') != forbids {
            return Err(Mistake::new(
                "has methods with and without `!`",
                "write `!` before all, or before none",
            ));
        } else if named.contains(&name) {
            return Err(Mistake::new("has a method twice", "name each method once"));
        }
        named.push(name);
    }
    let is_forbidden = |method: &AuthMethod| named.contains(&method.name()) == forbids;
    to.forbidden_methods = AuthMethod::ALL.into_iter().filter(is_forbidden).collect();
    if to.forbidden_methods == AuthMethod::ALL {
        return Err(Mistake::new("allows only methods that netsplit does not support", OTHER_LOGIN));
    }
    Ok(())
}
