//! The authorities and certificates of the test, made by `openssl`.

use std::{fs, net::IpAddr, path::Path, process::Command};

use super::USERS;

/// The name that a server's certificate should have.
pub(super) const NAME: &str = "db.example";

/// The servers' certificates. `chained` comes from an intermediate authority, and `foreign` from another root.
pub(super) const OF_SERVERS: [&str; 7] =
    ["good", "good", "wildcard", "misnamed", "foreign", "chained", "revoked"];

/// Writes `NAME.crt` and `NAME.key` for each authority, server and user, and `root.crl`, which the folder `lists` has, too.
pub(super) fn make_all(folder: &Path, addresses: &[IpAddr]) {
    let config = "[req]\ndistinguished_name = names\n[names]\n[ca]\ndefault_ca = own\n[own]\ndatabase = index\ndefault_md = sha256\n";
    fs::write(folder.join("config"), config).unwrap();
    fs::write(folder.join("index"), "").unwrap();
    let openssl = |arguments: &str| {
        let mut command = Command::new("openssl");
        command
            .args(arguments.split_whitespace())
            .current_dir(folder)
            .env("OPENSSL_CONF", folder.join("config"));
        let output = command.output().unwrap();
        assert!(output.status.success(), "openssl {arguments}: {}", String::from_utf8_lossy(&output.stderr));
    };
    let sign = |name: &str, issuer: &str, extension: &str| {
        let by = if issuer == name { String::new() } else { format!("-CA {issuer}.crt -CAkey {issuer}.key") };
        openssl(&format!(
            "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN={name} -addext {extension} {by} \
             -keyout {name}.key -out {name}.crt"
        ));
    };
    for (name, issuer) in [("root", "root"), ("other", "other"), ("middle", "root")] {
        sign(name, issuer, "basicConstraints=critical,CA:true");
    }
    let addresses: Vec<_> = addresses.iter().map(|address| format!("IP:{address}")).collect();
    let right = format!("DNS:{NAME},{}", addresses.join(","));
    for (name, issuer, names) in [
        ("good", "root", &*right),
        ("wildcard", "root", "DNS:*.example"),
        ("misnamed", "root", "DNS:elsewhere.example"),
        ("foreign", "other", &right),
        ("chained", "middle", &right),
        ("revoked", "root", &right),
    ] {
        sign(name, issuer, &format!("subjectAltName={names}"));
    }
    for user in USERS {
        sign(user, "root", "basicConstraints=CA:false");
    }
    let chain = ["chained.crt", "middle.crt"].map(|file| fs::read(folder.join(file)).unwrap()).concat();
    fs::write(folder.join("chained.crt"), chain).unwrap();
    openssl("ca -cert root.crt -keyfile root.key -revoke revoked.crt");
    openssl("ca -cert root.crt -keyfile root.key -gencrl -crldays 2 -out root.crl");
    fs::create_dir(folder.join("lists")).unwrap();
    fs::copy(folder.join("root.crl"), folder.join("lists/root.crl")).unwrap();
    openssl("rehash lists");
}
