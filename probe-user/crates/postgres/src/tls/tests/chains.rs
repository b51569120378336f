//! Compares netsplit with `openssl verify`, for servers with a certificate of version 1, unless its name has `+v3`.

use super::{
    openssl::{Openssl, P256, P384},
    *,
};

const AUTHORITY: &str = "-addext basicConstraints=critical,CA:true";

/// What a client sees. Certificates are given by their names.
#[derive(Clone, Copy, Debug)]
struct Case<'a> {
    /// The server's certificate, then the others that it sends.
    sent: &'a str,
    trusted: &'a str,
    host: &'a str,
    /// The days from now to the moment of the check.
    day: i64,
}

const GOOD: Case = Case { sent: "node1", trusted: "root", host: "node1", day: 1 };

/// The expected result: an error has a part of the reason.
type Verdict = Result<(), &'static str>;

/// Returns a folder with the certificates of [`GOOD`].
fn good() -> Openssl {
    let openssl = Openssl::new();
    openssl.sign("root", "root", AUTHORITY);
    openssl.sign("node1", "root", "");
    openssl
}

impl Case<'_> {
    fn moment(&self) -> u64 {
        UnixTime::now().as_secs().checked_add_signed(self.day * 86_400).unwrap()
    }

    fn by_openssl(&self, openssl: &Openssl) -> Result<(), String> {
        let (own, others) = self.sent.split_once(' ').unwrap_or((self.sent, self.sent));
        for (file, names) in [("others", others), ("trusted", self.trusted)] {
            let read = |name| fs::read(openssl.path(&format!("{name}.crt"))).unwrap();
            fs::write(openssl.path(file), names.split(' ').flat_map(read).collect::<Vec<_>>()).unwrap();
        }
        let (host, moment) = (self.host, self.moment());
        let kind = if host.parse::<IpAddr>().is_ok() { "ip" } else { "hostname" };
        let (is_accepted, printed) = openssl.try_run(&format!(
            "verify -trusted trusted -untrusted others -purpose sslserver -attime {moment} -verify_{kind} {host} {own}.crt"
        ));
        if is_accepted { Ok(()) } else { Err(printed) }
    }

    fn by_netsplit(&self, openssl: &Openssl) -> Result<(), String> {
        let read = |names: &str| -> Vec<_> {
            names
                .split(' ')
                .flat_map(|name| certificates(&openssl.path(&format!("{name}.crt"))).unwrap())
                .collect()
        };
        let sent = read(self.sent);
        assert_eq!(Version1::read(&sent[0]).is_none(), self.sent.contains("+v3"), "{self:?}");
        let host = ServerName::try_from(self.host.to_owned()).unwrap();
        let verifier = Verifier {
            reads_common_name: true,
            checks_usage: true,
            trusted: Some(read(self.trusted)),
            revoked: Revoked::default(),
            other_names: Some(Vec::new()),
            algorithms: crypto_provider().signature_verification_algorithms,
        };
        let now = UnixTime::since_unix_epoch(Duration::from_secs(self.moment()));
        let outcome = verifier.verify_server_cert(&sent[0], &sent[1..], &host, &[], now);
        outcome.map(drop).map_err(|error| format!("{error:?}"))
    }

    #[track_caller]
    fn expect(&self, openssl: &Openssl, of_openssl: Verdict, of_netsplit: Verdict) {
        for (who, seen, expected) in [
            ("openssl", self.by_openssl(openssl), of_openssl),
            ("netsplit", self.by_netsplit(openssl), of_netsplit),
        ] {
            let is_expected = match (&seen, expected) {
                (Err(seen), Err(part)) => seen.contains(part),
                (seen, expected) => seen.is_ok() && expected.is_ok(),
            };
            assert!(is_expected, "{self:?}: {who} says {seen:?}, not {expected:?}");
        }
    }

    #[track_caller]
    fn both_accept(&self, openssl: &Openssl) {
        self.expect(openssl, Ok(()), Ok(()));
    }

    #[track_caller]
    fn both_refuse(&self, openssl: &Openssl, of_openssl: &'static str, of_netsplit: &'static str) {
        self.expect(openssl, Err(of_openssl), Err(of_netsplit));
    }
}

/// Writes a changed copy of a certificate, with the name `changed`.
fn change(openssl: &Openssl, name: &str, how: impl FnOnce(&mut [u8])) {
    let mut der = certificates(&openssl.path(&format!("{name}.crt"))).unwrap()[0].to_vec();
    how(&mut der);
    fs::write(openssl.path("changed.crt"), pem::encode(&pem::Pem::new("CERTIFICATE", der))).unwrap();
}

#[test]
fn both_accept_good_chains() {
    let openssl = good();
    GOOD.both_accept(&openssl);
    Case { sent: "node1 root", ..GOOD }.both_accept(&openssl);
    openssl.sign("old", "old", "");
    openssl.sign("node1+old", "old", "");
    Case { sent: "node1+old", trusted: "root old", ..GOOD }.both_accept(&openssl);
    openssl.sign("node1+self", "node1+self", "");
    Case { sent: "node1+self", trusted: "node1+self", ..GOOD }.both_accept(&openssl);
    openssl.sign("upper", "root", AUTHORITY);
    openssl.sign("lower", "upper", AUTHORITY);
    openssl.sign("node1+deep", "lower", "");
    for sent in ["node1+deep lower upper", "node1+deep root upper old lower"] {
        Case { sent, ..GOOD }.both_accept(&openssl);
    }
}

#[test]
fn both_refuse_another_signer() {
    let openssl = good();
    for signer in ["other", "root+impostor"] {
        openssl.sign(signer, signer, AUTHORITY);
    }
    openssl.sign("node1+other", "other", "");
    openssl.sign("node1+impostor", "root+impostor", "");
    openssl.sign("node1+self", "node1+self", "");
    openssl.sign("middle", "root", AUTHORITY);
    openssl.sign("node1+middle", "middle", "");
    openssl.sign("middle+impostor", "root+impostor", AUTHORITY);
    openssl.sign("node1+below", "middle+impostor", "");
    for (sent, of_openssl, of_netsplit) in [
        ("node1+other", "unable to get local issuer", "UnknownIssuer"),
        ("node1+other other", "self-signed certificate in", "UnknownIssuer"),
        ("node1+self", "self-signed certificate", "UnknownIssuer"),
        ("node1+middle", "unable to get local issuer", "UnknownIssuer"),
        // The signer has the name of the real authority.
        ("node1+impostor", "signature failure", "BadSignature"),
        ("node1+impostor root+impostor", "signature failure", "BadSignature"),
        ("node1+below middle", "signature failure", "BadSignature"),
        // The reason depends on the version of OpenSSL.
        ("node1+below middle+impostor", "verification failed", "BadSignature"),
    ] {
        Case { sent, ..GOOD }.both_refuse(&openssl, of_openssl, of_netsplit);
    }
    // Each of these copies has signed all others, so the search finds no end but its limit.
    let sent = format!("node1+other{}", " other".repeat(30));
    Case { sent: &sent, ..GOOD }.both_refuse(&openssl, "self-signed certificate in", "UnknownIssuer");
}

#[test]
fn both_refuse_a_chain_outside_its_dates() {
    let openssl = good();
    Case { day: -1, ..GOOD }.both_refuse(&openssl, "not yet valid", "NotValidYet");
    openssl.sign("node1+short", "root", "-days 2");
    openssl.sign("node1+self", "node1+self", "-days 2");
    openssl.sign("short-root", "short-root", &format!("{AUTHORITY} -days 2"));
    openssl.sign("node1+root", "short-root", "");
    openssl.sign("middle", "root", &format!("{AUTHORITY} -days 2"));
    openssl.sign("node1+middle", "middle", "");
    for (sent, trusted) in [
        ("node1+short", "root"),
        ("node1+self", "node1+self"),
        ("node1+root", "short-root"),
        ("node1+middle middle", "root"),
    ] {
        Case { sent, trusted, ..GOOD }.both_accept(&openssl);
        Case { sent, trusted, day: 3, ..GOOD }.both_refuse(&openssl, "has expired", "Expired");
    }
    // The authority has renewed its certificate, and kept its key.
    fs::copy(openssl.path("short-root.key"), openssl.path("short-root+new.key")).unwrap();
    openssl.sign("short-root+new", "short-root+new", AUTHORITY);
    Case { sent: "node1+root", trusted: "short-root short-root+new", day: 3, ..GOOD }.both_accept(&openssl);
}

#[test]
fn both_refuse_a_wrong_name() {
    let openssl = good();
    openssl.sign("any", "root", "-subj /CN=*.db.example");
    openssl.sign("nameless", "root", "-subj /O=node1");
    for (sent, host) in [("node1", "NODE1"), ("any", "a.db.example")] {
        Case { sent, host, ..GOOD }.both_accept(&openssl);
    }
    for (sent, host) in [
        ("node1", "node2"),
        ("node1", "node"),
        ("node1", "node10"),
        ("node1", "node1.example"),
        ("node1", "root"),
        ("node1", "10.0.0.1"),
        ("nameless", "node1"),
        ("any", "db.example"),
        ("any", "a.b.db.example"),
    ] {
        Case { sent, host, ..GOOD }.both_refuse(&openssl, "mismatch", "NotValidForName");
    }
}

#[test]
fn both_refuse_a_changed_certificate() {
    let openssl = good();
    let changed = Case { sent: "changed", ..GOOD };
    change(&openssl, "node1", |_| ());
    changed.both_accept(&openssl);
    change(&openssl, "node1", |der| *der.last_mut().unwrap() ^= 1);
    changed.both_refuse(&openssl, "signature failure", "BadSignature");
    change(&openssl, "node1", |der| der[der.windows(5).position(|it| it == b"node1").unwrap() + 4] = b'2');
    Case { host: "node2", ..changed }.both_refuse(&openssl, "signature failure", "BadSignature");
    openssl.sign("middle", "root", AUTHORITY);
    openssl.sign("node1+middle", "middle", "");
    change(&openssl, "middle", |der| *der.last_mut().unwrap() ^= 1);
    Case { sent: "node1+middle changed", ..GOOD }.both_refuse(&openssl, "signature failure", "BadSignature");
}

#[test]
fn both_refuse_a_signature_with_unused_bits() {
    let openssl = Openssl::new();
    openssl.key("root", "ED25519");
    openssl.sign("root", "root", AUTHORITY);
    openssl.sign("node1", "root", "");
    // The byte before the 64 of the signature counts the unused bits.
    change(&openssl, "node1", |der| der[der.len() - 65] = 1);
    Case { sent: "changed", ..GOOD }.both_refuse(&openssl, "signature failure", "BadSignature");
}

#[test]
fn no_bit_of_a_chain_can_change() {
    let openssl = good();
    openssl.sign("middle", "root", AUTHORITY);
    openssl.sign("node1", "middle", "");
    let [root, middle, own] = ["root", "middle", "node1"]
        .map(|name| certificates(&openssl.path(&format!("{name}.crt"))).unwrap().remove(0));
    let algorithms = crypto_provider().signature_verification_algorithms;
    let verifier = Verifier {
        reads_common_name: true,
        checks_usage: true,
        trusted: Some(vec![root]),
        revoked: Revoked::default(),
        other_names: None,
        algorithms,
    };
    let accepts = |sent: &[CertificateDer<'_>]| {
        let host = "node1".try_into().unwrap();
        verifier.verify_server_cert(&sent[0], &sent[1..], &host, &[], UnixTime::now()).is_ok()
    };
    let sent = [own, middle];
    assert!(accepts(&sent));
    for (place, der) in sent.iter().enumerate() {
        for bit in 0..der.len() * 8 {
            let (mut changed, mut der) = (sent.clone(), der.to_vec());
            der[bit / 8] ^= 1 << (bit % 8);
            changed[place] = der.into();
            assert!(!accepts(&changed), "bit {bit} of certificate {place}");
        }
    }
}

#[test]
fn both_refuse_an_issuer_without_the_right_to_sign() {
    let openssl = good();
    let with = |extension| format!("{AUTHORITY} -addext {extension}");
    for (options, of_openssl, of_netsplit) in [
        ("-addext basicConstraints=CA:false".to_owned(), "invalid CA", "InvalidPurpose"),
        ("-addext subjectAltName=DNS:issuer".to_owned(), "invalid CA", "InvalidPurpose"),
        (with("keyUsage=digitalSignature"), "invalid CA", "InvalidPurpose"),
        (with("extendedKeyUsage=clientAuth"), "certificate purpose", "InvalidPurpose"),
        (with("1.2.3.4=critical,ASN1:NULL"), "unhandled critical", "UnhandledCriticalExtension"),
        (
            with("nameConstraints=excluded;DNS:node1.example"),
            "excluded subtree",
            "UnhandledCriticalExtension",
        ),
    ] {
        // The issuer is an intermediate authority, and then a root.
        for (above, trusted) in [("root", "root"), ("issuer", "issuer")] {
            openssl.sign("issuer", above, &options);
            openssl.sign("node1.example", "issuer", "");
            let case = Case { sent: "node1.example issuer", trusted, host: "node1.example", ..GOOD };
            case.both_refuse(&openssl, of_openssl, of_netsplit);
        }
    }
}

#[test]
fn both_refuse_a_use_that_a_certificate_does_not_allow() {
    let openssl = good();
    let case = Case { sent: "node1+v3", ..GOOD };
    for allowed in ["keyUsage=digitalSignature", "keyUsage=keyEncipherment", "nsCertType=client,server"] {
        openssl.sign("node1+v3", "root", &format!("-addext {allowed}"));
        case.both_accept(&openssl);
    }
    for other in ["keyUsage=critical,cRLSign", "nsCertType=client"] {
        openssl.sign("node1+v3", "root", &format!("-addext {other}"));
        case.both_refuse(&openssl, "purpose", "InvalidPurpose");
    }
    for (above, trusted) in [("root", "root"), ("issuer", "issuer")] {
        openssl.sign("issuer", above, &format!("{AUTHORITY} -addext keyUsage=digitalSignature"));
        openssl.sign("node1+v3", "issuer", "-addext keyUsage=digitalSignature");
        Case { sent: "node1+v3 issuer", trusted, ..GOOD }.both_refuse(
            &openssl,
            "invalid CA",
            "InvalidPurpose",
        );
    }
}

#[test]
fn only_a_root_may_lack_basic_constraints() {
    let openssl = good();
    for options in ["", "-addext keyUsage=keyCertSign"] {
        openssl.sign("issuer", "root", options);
        openssl.sign("node1", "issuer", "");
        Case { sent: "node1 issuer", ..GOOD }.both_refuse(&openssl, "invalid CA", "InvalidPurpose");
        openssl.sign("issuer", "issuer", options);
        Case { trusted: "issuer", ..GOOD }.both_accept(&openssl);
    }
}

#[test]
fn both_refuse_a_chain_that_is_longer_than_its_root_allows() {
    let openssl = Openssl::new();
    openssl.sign("root", "root", &format!("{AUTHORITY},pathlen:1"));
    openssl.sign("upper", "root", AUTHORITY);
    openssl.sign("lower", "upper", AUTHORITY);
    openssl.sign("node1", "upper", "");
    Case { sent: "node1 upper", ..GOOD }.both_accept(&openssl);
    openssl.sign("node1", "lower", "");
    Case { sent: "node1 lower upper", ..GOOD }.both_refuse(&openssl, "path length", "InvalidPurpose");
}

#[test]
fn both_verify_each_kind_of_signature() {
    let pss = "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest";
    for (algorithm, signatures) in [
        ("RSA", ["-sha256", "-sha384", "-sha512", pss].as_slice()),
        (P256, &["-sha256", "-sha384"]),
        (P384, &["-sha256", "-sha384"]),
        ("ED25519", &[""]),
    ] {
        let openssl = Openssl::new();
        for name in ["root", "root+impostor"] {
            openssl.key(name, algorithm);
            openssl.sign(name, name, AUTHORITY);
        }
        for options in signatures {
            openssl.sign("node1", "root", options);
            GOOD.both_accept(&openssl);
            Case { trusted: "root+impostor", ..GOOD }.both_refuse(
                &openssl,
                "signature failure",
                "BadSignature",
            );
        }
    }
}

/// netsplit has only the algorithms of ring, which leaves out weak and rare ones.
#[test]
fn only_openssl_accepts_weak_and_rare_signatures() {
    for (algorithm, options) in [
        ("RSA", "-sha1"),
        ("RSA -pkeyopt rsa_keygen_bits:1024", ""),
        ("EC -pkeyopt ec_paramgen_curve:P-521", ""),
        (P256, "-sha512"),
        ("ED448", ""),
    ] {
        let openssl = Openssl::new();
        openssl.key("root", algorithm);
        openssl.sign("root", "root", AUTHORITY);
        openssl.sign("node1", "root", options);
        GOOD.expect(&openssl, Ok(()), Err("BadSignature"));
    }
}

#[test]
fn only_openssl_accepts_what_netsplit_does_not_evaluate() {
    let openssl = good();
    // netsplit compares the names of issuers byte by byte.
    openssl
        .run("req -new -x509 -key root.key -subj /CN=ROOT -addext basicConstraints=CA:true -out capital.crt");
    Case { trusted: "capital", ..GOOD }.expect(&openssl, Ok(()), Err("UnknownIssuer"));
    // It tries only the first six certificates as issuers.
    openssl.sign("middle", "root", AUTHORITY);
    openssl.sign("node1+middle", "middle", "");
    let sent = "node1+middle root root root root root root middle";
    Case { sent, ..GOOD }.expect(&openssl, Ok(()), Err("UnknownIssuer"));
    // It refuses all name constraints, even those that allow the name.
    openssl.sign("root", "root", &format!("{AUTHORITY} -addext nameConstraints=excluded;DNS:other.example"));
    GOOD.expect(&openssl, Ok(()), Err("UnhandledCriticalExtension"));
}

#[test]
fn only_netsplit_accepts_a_trusted_certificate_that_is_no_root() {
    let openssl = good();
    openssl.sign("middle", "root", AUTHORITY);
    openssl.sign("node1", "middle", "");
    // rustls does the same for version 3, and OpenSSL with `-partial_chain`.
    for trusted in ["middle", "node1"] {
        Case { trusted, ..GOOD }.expect(&openssl, Err("unable to get"), Ok(()));
        openssl.run(&format!("verify -partial_chain -trusted {trusted}.crt node1.crt"));
    }
}

/// netsplit compares names as libpq does. libpq does not use OpenSSL for that.
#[test]
fn names_differ_from_openssl_where_libpq_does() {
    let openssl = good();
    for (subject, host, of_openssl, of_netsplit) in [
        ("/CN=10.0.0.1", "10.0.0.1", Err("mismatch"), Ok(())),
        ("/CN=*.example", "a.example", Err("mismatch"), Ok(())),
        ("/CN=node*.db.example", "node1.db.example", Ok(()), Err("NotValidForName")),
        ("/CN=first/CN=second", "second", Ok(()), Err("NotValidForName")),
    ] {
        openssl.sign("node1", "root", &format!("-subj {subject}"));
        Case { host, ..GOOD }.expect(&openssl, of_openssl, of_netsplit);
    }
}
