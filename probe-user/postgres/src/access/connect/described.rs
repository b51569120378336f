//! Describes an application's connection string for `netsplit paths`, which tries its login from other machines, too.

use std::fs;

use super::{Operator, Own, client, read, ssl};
use netsplit_model::{
    libpq::{ChannelBinding, Parameters, SessionKind, SslMode},
    paths::{ClientLogin, ClientRoute, ClientTls, Endpoint, Password},
};

/// Returns an error only if the hosts are unknown.
pub(in crate::access) fn described(text: &str, own: &Own<'_>) -> Result<ClientRoute, String> {
    let parameters = read(text)?;
    let hosts = Endpoint::of_hosts(parameters.hosts());
    let looks_for_primary = matches!(parameters.wanted, SessionKind::ReadWrite | SessionKind::Primary);
    let (login, password) = match login(text, &parameters, own) {
        Ok((login, password)) => (Ok(login), password),
        Err(why) => (Err(why), None),
    };
    Ok(ClientRoute { hosts, looks_for_primary, login, password })
}

fn login(
    text: &str,
    parameters: &Parameters,
    own: &Own<'_>,
) -> Result<(ClientLogin, Option<Password>), String> {
    // Only in a lab is netsplit's own login that of the applications.
    let of_lab = own.login.get_user().filter(|_| own.is_lab);
    let Some(user) = parameters.user.as_deref().or(of_lab) else {
        return Err("name its `user` and `dbname` in `connect`".to_owned());
    };
    let (destination, _) = client(text, own)?;
    let login = ClientLogin {
        user: user.to_owned(),
        database: destination.login.get_dbname().unwrap_or(user).to_owned(),
        tls: tls(parameters)?,
    };
    let password = destination.login.get_password().map(String::from_utf8_lossy);
    Ok((login, password.map(|password| Password(password.into_owned()))))
}

fn tls(parameters: &Parameters) -> Result<ClientTls, String> {
    let mode = parameters.ssl.mode.unwrap_or(SslMode::Prefer);
    if mode == SslMode::Disable {
        return Ok(ClientTls::Never);
    }
    let operator = Operator::of_this_process();
    if ssl::own_certificate(&parameters.ssl, operator).is_some() {
        return Err("it shows a certificate, whose key stays on its host".to_owned());
    }
    let has_revocations = parameters.ssl.crl.is_some() || parameters.ssl.crl_folder.is_some();
    if has_revocations || parameters.channel_binding == ChannelBinding::Require {
        return Err("it needs `channel_binding` or `sslcrl`, which `paths` does not evaluate".to_owned());
    }
    if mode < SslMode::Require {
        return Ok(ClientTls::IfOffered);
    }
    let Some(file) = ssl::root(&parameters.ssl, operator).filter(|file| file.exists()) else {
        return Ok(ClientTls::Required);
    };
    let content = fs::read_to_string(&file).map_err(|error| format!("{}: {error}", file.display()))?;
    let mut names = Vec::new();
    if mode == SslMode::VerifyFull {
        names.extend(parameters.hosts().into_iter().map(|host| host.name));
    }
    Ok(ClientTls::Verified { authorities: only_certificates(&content), names })
}

/// A file of authorities can have a key, too.
fn only_certificates(pem: &str) -> String {
    let sections = pem.split_inclusive("-----END CERTIFICATE-----");
    let certificates =
        sections.filter_map(|section| section.get(section.rfind("-----BEGIN CERTIFICATE-----")?..));
    certificates.collect::<Vec<_>>().join("\n")
}

#[test]
fn a_key_stays_on_its_host() {
    let section = |kind: &str| format!("-----BEGIN {kind}-----\nAA==\n-----END {kind}-----");
    let (key, certificate) = (section("PRIVATE KEY"), section("CERTIFICATE"));
    assert_eq!(only_certificates(&format!("{key}\n{certificate}\n{key}\n")), certificate);
}
