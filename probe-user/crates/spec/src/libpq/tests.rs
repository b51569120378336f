use std::{collections::BTreeSet, time::Duration};

use super::*;
use crate::document::Patience;

/// What a setting does.
enum Then {
    Sets(fn(&mut Parameters)),
    Nothing,
    Refused(&'static str),
}
use Then::{Nothing, Refused, Sets};

const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// At least one row for each parameter that `PQconndefaults` of libpq 18 lists, in its order.
const ROWS: &[(&str, Then)] = &[
    ("service=shop", Nothing),
    ("user=app", Sets(|it| it.user = Some("app".into()))),
    ("password=x", Sets(|it| it.password = Some("x".into()))),
    ("passfile=/x", Sets(|it| it.passfile = Some("/x".into()))),
    ("channel_binding=require", Sets(|it| it.channel_binding = ChannelBinding::Require)),
    ("channel_binding=on", Refused("write `disable`, `prefer` or `require`")),
    ("connect_timeout=1", Sets(|it| it.connect_timeout = Some(Patience(Some(seconds(1)))))),
    ("connect_timeout=0", Sets(|it| it.connect_timeout = Some(Patience::NEVER))),
    ("connect_timeout=' -1 '", Sets(|it| it.connect_timeout = Some(Patience::NEVER))),
    ("connect_timeout=2s", Refused("without a unit")),
    ("dbname=shop", Sets(|it| it.dbname = Some("shop".into()))),
    ("host=a,b", Sets(|it| it.names = vec!["a".into(), "b".into()])),
    ("hostaddr=10.0.0.1,", Sets(|it| it.addresses = vec![Some([10, 0, 0, 1].into()), None])),
    ("hostaddr=db1", Refused("no IP address")),
    ("port=1,,3", Sets(|it| it.ports = vec![1, 5432, 3])),
    ("port=0", Refused("from 1 to 65535")),
    ("port=65536", Refused("from 1 to 65535")),
    ("client_encoding=LATIN1", Nothing),
    ("options='-c a=b'", Sets(|it| it.options = Some("-c a=b".into()))),
    ("application_name=shop", Nothing),
    ("fallback_application_name=shop", Nothing),
    ("keepalives=0", Sets(|it| it.tcp.is_without_keepalives = true)),
    ("keepalives=-1", Nothing),
    ("keepalives=on", Refused("whole number")),
    ("keepalives_idle=5", Sets(|it| it.tcp.idle = Some(seconds(5)))),
    ("keepalives_idle=32768", Refused("at most 32767")),
    ("keepalives_interval=2", Sets(|it| it.tcp.interval = Some(seconds(2)))),
    ("keepalives_count=3", Sets(|it| it.tcp.count = Some(3))),
    ("keepalives_count=0", Nothing),
    ("keepalives_count=128", Refused("at most 127")),
    ("tcp_user_timeout=1500", Sets(|it| it.tcp.user_timeout_ms = Some(1500))),
    ("tcp_user_timeout=0", Nothing),
    ("tcp_user_timeout=2147483648", Refused("32 bits")),
    ("sslmode=allow", Sets(|it| it.ssl.mode = Some(SslMode::Allow))),
    ("sslmode=REQUIRE", Refused("`verify-ca` or `verify-full`")),
    ("sslnegotiation=direct", Sets(|it| it.ssl.is_direct = true)),
    ("sslnegotiation=postgres", Nothing),
    ("sslcompression=1", Nothing),
    ("sslcert=/x", Sets(|it| it.ssl.cert = Some("/x".into()))),
    ("sslkey=/x", Sets(|it| it.ssl.key = Some("/x".into()))),
    ("sslcertmode=disable", Sets(|it| it.ssl.certificate_mode = CertificateMode::Disable)),
    ("sslpassword=x", Sets(|it| it.ssl.password = Some("x".into()))),
    ("sslrootcert=/x", Sets(|it| it.ssl.root = Some("/x".into()))),
    ("sslrootcert=system", Sets(|it| it.ssl.trusts_system = true)),
    ("sslcrl=/x", Sets(|it| it.ssl.crl = Some("/x".into()))),
    ("sslcrldir=/x", Sets(|it| it.ssl.crl_folder = Some("/x".into()))),
    ("sslsni=0", Sets(|it| it.ssl.is_without_sni = true)),
    ("sslsni=1", Nothing),
    ("requirepeer=postgres", Sets(|it| it.peer = Some("postgres".into()))),
    (
        "require_auth=md5,gss,none",
        Sets(|it| it.forbidden_methods = vec![AuthMethod::Password, AuthMethod::Scram]),
    ),
    ("require_auth=!none,!md5", Sets(|it| it.forbidden_methods = vec![AuthMethod::None, AuthMethod::Md5])),
    ("require_auth=gss,oauth", Refused("netsplit does not support")),
    ("require_auth=md5,!none", Refused("with and without `!`")),
    ("require_auth=md5,md5", Refused("twice")),
    ("require_auth=scram", Refused("`scram-sha-256`")),
    ("min_protocol_version=3.0", Nothing),
    ("min_protocol_version=3.2", Refused("netsplit does not support")),
    ("max_protocol_version=latest", Nothing),
    ("max_protocol_version=3.1", Refused("`3.2` or `latest`")),
    ("ssl_min_protocol_version=tlsv1.3", Sets(|it| it.ssl.oldest = Some(TlsVersion::V1_3))),
    ("ssl_max_protocol_version=TLSv1.2", Sets(|it| it.ssl.newest = Some(TlsVersion::V1_2))),
    ("ssl_max_protocol_version=TLSv1.1", Refused("below TLS 1.2")),
    ("gssencmode=prefer", Nothing),
    ("gssencmode=require", Refused("GSSAPI")),
    ("krbsrvname=postgres", Nothing),
    ("gsslib=gssapi", Nothing),
    ("gssdelegation=1", Nothing),
    ("replication=off", Nothing),
    ("replication=database", Refused("netsplit does not support")),
    ("target_session_attrs=any", Nothing),
    ("target_session_attrs=read-write", Sets(|it| it.wanted = SessionKind::ReadWrite)),
    ("target_session_attrs=read-only", Sets(|it| it.wanted = SessionKind::ReadOnly)),
    ("target_session_attrs=primary", Sets(|it| it.wanted = SessionKind::Primary)),
    ("target_session_attrs=standby", Sets(|it| it.wanted = SessionKind::Standby)),
    ("target_session_attrs=prefer-standby", Sets(|it| it.wanted = SessionKind::PreferStandby)),
    ("target_session_attrs=master", Refused("`primary`")),
    ("load_balance_hosts=random", Sets(|it| it.is_balanced = true)),
    ("load_balance_hosts=true", Refused("`disable` or `random`")),
    ("scram_client_key=x", Refused("SCRAM keys")),
    ("scram_server_key=x", Refused("SCRAM keys")),
    ("oauth_issuer=x", Refused("OAuth")),
    ("oauth_client_id=x", Refused("OAuth")),
    ("oauth_client_secret=x", Refused("OAuth")),
    ("oauth_scope=x", Refused("OAuth")),
    ("sslkeylogfile=/x", Nothing),
];

#[test]
fn each_parameter_of_libpq_is_honoured_ignored_or_refused() {
    let mut tested = BTreeSet::new();
    for (text, then) in ROWS {
        let name = text.split('=').next().unwrap();
        tested.insert(name);
        let (read, mut expected) = (table::read(&Settings::parse(text).unwrap()), Parameters::default());
        match then {
            Sets(set) => set(&mut expected),
            Nothing => {}
            Refused(words) => {
                let said = read.err().expect(text).to_string();
                assert!(said.starts_with(&format!("`{name}` ")) && said.contains(words), "{said}");
                continue;
            }
        }
        assert!(read.expect(text) == expected, "{text}");
    }
    assert_eq!(tested, table::names().collect());
}

#[test]
fn the_lists_of_hosts_addresses_and_ports_belong_together() {
    for (text, expected) in [
        ("host=a,b", "a 5432|b 5432"),
        ("host=a,b port=1", "a 1|b 1"),
        ("postgres://a:1,b,[::1]:3", "a 1|b 5432|::1 3"),
        ("host=a,b hostaddr=10.0.0.1, port=,2", "a=10.0.0.1 5432|b 2"),
        ("hostaddr=10.0.0.1", "10.0.0.1=10.0.0.1 5432"),
        ("host=a,", "a 5432|/var/run/postgresql 5432"),
    ] {
        let show = |Host { name, address, port }| {
            format!("{name}{} {port}", address.map_or_default(|it| format!("={it}")))
        };
        let hosts = Parameters::of(&Settings::parse(text).unwrap()).expect(text).hosts();
        assert_eq!(hosts.into_iter().map(show).collect::<Vec<_>>().join("|"), expected);
    }
}

#[test]
fn a_string_is_checked_as_far_as_no_service_can_complete_it() {
    for (text, writes, why) in [
        ("host=a sslnegotiation=direct sslmode=require", true, ""),
        ("host=a sslnegotiation=direct sslrootcert=system", true, ""),
        ("host=a sslnegotiation=direct", true, "write `sslmode=require`"),
        ("host=a sslnegotiation=direct service=shop", true, ""),
        ("sslnegotiation=direct port=1,2", true, ""),
        ("service=shop sslnegotiation=at-once", true, "`postgres` or `direct`"),
        ("host=a sslrootcert=system sslmode=require", true, "write `sslmode=verify-full`"),
        ("host=a, hostaddr=10.0.0.1,10.0.0.2 sslmode=verify-full", true, "needs `host`"),
        ("host=a ssl_min_protocol_version=TLSv1.3 ssl_max_protocol_version=TLSv1.2", true, "is above"),
        ("host=a sslmode=disable channel_binding=require", true, "needs TLS"),
        ("host=a sslmode=disable sslcertmode=require", true, "needs TLS"),
        ("host=a,b port=1,2,3", true, "one port for all hosts"),
        ("host=a,b hostaddr=10.0.0.1", true, "`hostaddr` has 1"),
        ("host=a conect_timeout=", true, "did you mean `connect_timeout`?"),
        ("host=a target_session_attrs=standby", true, "the client writes"),
        ("host=a target_session_attrs=read-only", true, "the client writes"),
        ("host=a target_session_attrs=prefer-standby", true, ""),
        ("host=a target_session_attrs=standby", false, ""),
    ] {
        let said = check_client(text, writes).err().map_or_default(|mistake| mistake.to_string());
        assert!(said.contains(why) && said.is_empty() == why.is_empty(), "{text}: {said}");
    }
}

#[test]
fn no_parameter_repeats_its_value_in_a_mistake() {
    let mistakes =
        table::names().filter_map(|name| check_client(&format!("{name}= password=hunter2"), false).err());
    let said: Vec<_> = mistakes.map(|mistake| mistake.to_string()).collect();
    assert!(said.len() > 20 && !said.concat().contains("hunter2"), "{said:?}");
}
