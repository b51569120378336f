//! `samples/make.sh` has made the files. The tests of the submodules make their own with the program `openssl`.

mod chains;
mod keys;
mod openssl;

use std::{path::PathBuf, time::Duration};

use rustls::{
    ClientConnection, Connection, ServerConfig, ServerConnection, SupportedProtocolVersion,
    client::danger::ServerCertVerifier,
    pki_types::UnixTime,
    version::{TLS12, TLS13},
};

use super::{key::KeyError, *};

fn sample(name: &str) -> PathBuf {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/src/tls/samples")).join(name)
}

/// Reads the certificates with these names.
fn chain(names: &str) -> Vec<CertificateDer<'static>> {
    names.split(' ').flat_map(|name| certificates(&sample(&format!("{name}.crt"))).unwrap()).collect()
}

fn key(name: &str, password: Option<&str>) -> Result<rustls::pki_types::PrivateKeyDer<'static>, KeyError> {
    key::read(&fs::read(sample(&format!("{name}.key"))).unwrap(), password)
}

/// Returns why a server is refused in a year, or nothing. Its name matters if a host is given.
fn refusal(sent: &str, trusted: &str, year: u64, host: Option<&'static str>) -> String {
    let name = ServerName::try_from(host.unwrap_or("other")).unwrap();
    let algorithms = crypto_provider().signature_verification_algorithms;
    let verifier = Verifier {
        reads_common_name: true,
        checks_usage: true,
        trusted: Some(chain(trusted)),
        revoked: Revoked::default(),
        other_names: host.map(|_| Vec::new()),
        algorithms,
    };
    let now = UnixTime::since_unix_epoch(Duration::from_hours((year - 1970) * 8766));
    let sent = chain(sent);
    let outcome = verifier.verify_server_cert(&sent[0], &sent[1..], &name, &[], now);
    outcome.err().map_or_default(|error| format!("{error:?}"))
}

#[test]
fn each_issuer_needs_a_current_list_once_there_is_one() {
    let folder = tempfile::tempdir().unwrap();
    let (list, hashed) = (sample("root.crl"), folder.path().join("hashed"));
    fs::create_dir(&hashed).unwrap();
    fs::copy(&list, hashed.join("0a1b2c3d.r0")).unwrap();
    fs::copy(&list, folder.path().join("root.crl")).unwrap();
    let read = |file: Option<&Path>, folder: Option<&Path>, authorities: Option<&Path>| {
        Revoked::in_pem(Revoked::pem_of_files(file, folder, authorities).as_deref())
    };
    let of_file = || read(Some(&list), None, None);
    for (revoked, sent, year, refusal) in [
        (of_file(), "addressed", 2030, ""),
        (of_file(), "v1", 2030, "Revoked"),
        (of_file(), "addressed", 2140, "ExpiredRevocationList"),
        (of_file(), "addressed", 2021, "UnknownRevocationStatus"),
        (of_file(), "below-last last", 2030, "UnknownRevocationStatus"),
        (read(Some(&sample("missing")), Some(&hashed), None), "v1", 2030, ""),
        (read(None, Some(&hashed), None), "v1", 2030, "Revoked"),
        (read(None, Some(folder.path()), None), "addressed", 2030, "UnknownRevocationStatus"),
        (read(None, Some(folder.path()), Some(&list)), "addressed", 2030, ""),
    ] {
        let algorithms = crypto_provider().signature_verification_algorithms;
        let trusted = Some(chain("root"));
        let verifier = Verifier {
            reads_common_name: true,
            checks_usage: true,
            trusted,
            revoked,
            other_names: None,
            algorithms,
        };
        let now = UnixTime::since_unix_epoch(Duration::from_hours((year - 1970) * 8766));
        let (chain, name) = (chain(sent), ServerName::try_from("other").unwrap());
        let outcome = verifier.verify_server_cert(&chain[0], &chain[1..], &name, &[], now);
        let said = outcome.err().map_or_default(|error| format!("{error:?}"));
        assert!(said.contains(refusal) && said.is_empty() == refusal.is_empty(), "{sent} in {year}: {said}");
    }
}

#[test]
fn signatures_dates_and_issuers_are_verified_in_all_versions() {
    assert!(chain("v1 v1-rsa v1-root v1-self below-last").iter().all(|it| Version1::read(it).is_some()));
    for (sent, trusted, year, why) in [
        ("v1", "root", 2030, ""),
        ("v1 root", "impostor root", 2030, ""),
        ("v1-rsa", "v1-root", 2030, ""),
        ("named v1-root", "v1-root", 2030, ""),
        ("v1-self", "v1-self", 2030, ""),
        ("below-last last", "root", 2030, ""),
        ("below-last root last", "root", 2030, ""),
        ("v1", "v1-root", 2030, "UnknownIssuer"),
        ("v1 root", "v1-root", 2030, "UnknownIssuer"),
        ("v1-self", "root", 2030, "UnknownIssuer"),
        ("below-last", "root", 2030, "UnknownIssuer"),
        ("v1", "impostor", 2030, "BadSignature"),
        ("below-last last", "impostor", 2030, "BadSignature"),
        ("v1", "root", 2010, "NotValidYet"),
        ("v1", "root", 2160, "Expired"),
        ("v1-self", "v1-self", 2160, "Expired"),
        // Only the root has expired.
        ("v1-rsa", "v1-root", 2110, "Expired"),
        ("named", "v1-root", 2110, "Expired"),
        // A server is no authority.
        ("below-v1 v1", "root", 2030, "InvalidPurpose"),
        ("below-v1", "v1", 2030, "InvalidPurpose"),
        ("below-too-deep too-deep last", "root", 2030, "InvalidPurpose"),
        ("below-constrained constrained", "root", 2030, "UnhandledCriticalExtension"),
    ] {
        let seen = refusal(sent, trusted, year, None);
        assert!(seen.contains(why) && seen.is_empty() == why.is_empty(), "{sent} by {trusted}: {seen}");
    }
}

#[test]
fn names_are_compared_as_libpq_does() {
    for (sent, host, is_accepted) in [
        ("v1", "node1", true),
        ("v1", "NODE1", true),
        ("v1", "node2", false),
        ("v1", "10.0.0.1", false),
        ("v1-rsa", "10.0.0.1", true),
        ("named", "a.db.example", true),
        ("named", "a.b.db.example", false),
        ("named", "db.example", false),
        ("addressed", "10.0.0.1", true),
        ("addressed", "fd00:0::1", true),
        // Both have this Common Name, and only one has other addresses.
        ("named", "10.0.0.2", true),
        ("addressed", "10.0.0.2", false),
    ] {
        let seen = refusal(sent, "root v1-root", 2030, Some(host));
        assert!(
            if is_accepted { seen.is_empty() } else { seen.contains("NotValidForName") },
            "{sent} {host}: {seen}"
        );
    }
}

#[test]
fn a_client_can_ignore_the_common_name() {
    let authority = fs::read_to_string(sample("root.crt")).unwrap();
    let tls = Tls::default().comparing_names(&[]);
    let tls = tls.trusting(&authority).unwrap();
    assert!(handshake(&tls, "v1", "ec", &TLS13).is_ok());
    let refusal = handshake(&tls.ignoring_common_name(), "v1", "ec", &TLS13).unwrap_err();
    assert!(format!("{refusal:?}").contains("NotValidForName"), "{refusal:?}");
}

#[test]
fn a_certificate_can_have_another_name_of_its_host() {
    let tls = Tls::default().trusting(&fs::read_to_string(sample("root.crt")).unwrap()).unwrap();
    for (other, is_accepted) in [("10.0.0.1", true), ("10.0.0.3", false), ("no name", false)] {
        let tls = tls.clone().comparing_names(&[other.to_owned()]);
        assert_eq!(handshake(&tls, "addressed", "ec", &TLS13).is_ok(), is_accepted, "{other}");
    }
}

/// Connects in memory to a server that shows a certificate, and signs with a key.
fn handshake(
    client: &Tls,
    cert: &str,
    secret: &str,
    version: &'static SupportedProtocolVersion,
) -> Result<(), Error> {
    let secret = crypto_provider().key_provider.load_private_key(key(secret, None).unwrap())?;
    let own = Arc::new(SingleCertAndKey::from(CertifiedKey::new(chain(cert), secret)));
    let server = ServerConfig::builder_with_provider(crypto_provider()).with_protocol_versions(&[version])?;
    let server = ServerConnection::new(Arc::new(server.with_no_client_auth().with_cert_resolver(own)))?;
    let client = ClientConnection::new(client.shared(), "node1".try_into().unwrap())?;
    let (mut from, mut to) = (Connection::from(client), Connection::from(server));
    while from.is_handshaking() || to.is_handshaking() {
        let mut bytes = Vec::new();
        from.write_tls(&mut bytes).unwrap();
        let mut rest = &bytes[..];
        while !rest.is_empty() {
            to.read_tls(&mut rest).unwrap();
            to.process_new_packets()?;
        }
        (from, to) = (to, from);
    }
    Ok(())
}

#[test]
fn a_server_of_version_1_must_have_the_key_of_its_certificate() {
    for version in [&TLS12, &TLS13] {
        for (cert, root, secret, other) in
            [("v1", "root.crt", "ec", "rsa"), ("v1-rsa", "v1-root.crt", "rsa", "ec")]
        {
            for cacert in [Some(sample(root)), None] {
                let client =
                    || Tls::new(&TlsPaths { cacert: cacert.clone(), ..TlsPaths::default() }, None).unwrap();
                assert_eq!(handshake(&client(), cert, secret, version), Ok(()), "{cert} {version:?}");
                assert!(handshake(&client(), cert, other, version).is_err(), "{cert} {version:?}");
            }
        }
        // Its key is of the same kind.
        assert!(handshake(&Tls::default(), "v1-root", "ec", version).is_err(), "{version:?}");
    }
}

#[test]
fn encrypted_keys_need_their_password() {
    for name in [
        "pkcs8-aes",
        "pkcs8-3des",
        "pkcs8-der",
        "traditional-aes128",
        "traditional-aes256",
        "traditional-des3",
    ] {
        let (cert, file) = (sample("v1.crt"), sample(&format!("{name}.key")));
        assert!(identity(&cert, &file, Some("secret")).is_ok(), "{name}");
        assert_eq!(key(name, Some("guess")).err(), Some(KeyError::WrongPassword), "{name}");
        assert_eq!(key(name, None).err(), Some(KeyError::NoPassword), "{name}");
    }
    assert_eq!(key("pkcs12-3des", Some("secret")).err(), Some(KeyError::Cipher));
    assert!(key("ec", Some("not needed")).is_ok());
    assert_eq!(key::read(b"text", None).err(), Some(KeyError::NoKey));
}

#[test]
fn a_client_s_certificate_and_key_belong_together_and_may_share_a_file() {
    for cert in ["v1.crt", "named.crt"] {
        let refused = identity(&sample(cert), &sample("rsa.key"), None).unwrap_err();
        assert!(matches!(refused, TlsError::Identity(Error::InconsistentKeys(_))), "{cert}: {refused:?}");
        let both = tempfile::NamedTempFile::new().unwrap();
        fs::write(
            &both,
            ["traditional-aes256.key", cert].map(|name| fs::read(sample(name)).unwrap()).concat(),
        )
        .unwrap();
        assert!(identity(both.path(), both.path(), Some("secret")).is_ok(), "{cert}");
    }
}
