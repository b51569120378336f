//! Compares netsplit with `openssl pkey`, for encrypted keys.

use pkcs8::{
    EncryptedPrivateKeyInfoRef,
    der::Encode,
    pkcs5::{EncryptionScheme, pbes2::Kdf},
};

use super::{
    openssl::{Openssl, P256, P384},
    *,
};

const PKCS8: [&str; 11] = [
    "pkcs8 -topk8",
    "pkcs8 -topk8 -outform DER",
    "pkcs8 -topk8 -v2 aes128",
    "pkcs8 -topk8 -v2 aes192",
    "pkcs8 -topk8 -v2 des3",
    "pkcs8 -topk8 -v2 aes256 -v2prf hmacWithSHA1",
    "pkcs8 -topk8 -v2 aes256 -v2prf hmacWithSHA224",
    "pkcs8 -topk8 -v2 aes256 -v2prf hmacWithSHA384",
    "pkcs8 -topk8 -v2 aes256 -v2prf hmacWithSHA512",
    "pkcs8 -topk8 -scrypt -scrypt_N 64",
    "pkcs8 -topk8 -scrypt -scrypt_N 16 -scrypt_r 2 -scrypt_p 3",
];

const TRADITIONAL: [&str; 4] = [
    "pkey -traditional -aes128",
    "pkey -traditional -aes192",
    "pkey -traditional -aes256",
    "pkey -traditional -des3",
];

/// Returns a folder with a certificate and its key, both named `own`.
fn with_key(algorithm: &str) -> Openssl {
    let openssl = Openssl::new();
    openssl.key("own", algorithm);
    openssl.sign("own", "own", "");
    openssl
}

/// Encrypts the key into the file `encrypted`, and returns the content.
fn encrypt(openssl: &Openssl, command: &str) -> Vec<u8> {
    openssl.run(&format!("{command} -in own.key -passout pass:sécret -out encrypted"));
    fs::read(openssl.path("encrypted")).unwrap()
}

fn openssl_opens(openssl: &Openssl, command: &str, password: &str) -> bool {
    let form = if command.contains("DER") { "DER" } else { "PEM" };
    openssl.try_run(&format!("pkey -in encrypted -inform {form} -passin pass:{password} -noout")).0
}

#[test]
fn both_open_each_format_only_with_its_password() {
    // Ed25519 has no traditional format.
    for (algorithm, traditional) in
        [("RSA", TRADITIONAL.as_slice()), (P256, &TRADITIONAL), (P384, &TRADITIONAL), ("ED25519", &[])]
    {
        let openssl = with_key(algorithm);
        for command in PKCS8.iter().chain(traditional) {
            let content = encrypt(&openssl, command);
            let case = format!("{algorithm}, {command}");
            assert!(openssl_opens(&openssl, command, "sécret"), "{case}");
            // This also compares the key with the certificate.
            identity(&openssl.path("own.crt"), &openssl.path("encrypted"), Some("sécret")).expect(&case);
            assert!(!openssl_opens(&openssl, command, "secret"), "{case}");
            assert_eq!(key::read(&content, Some("secret")), Err(KeyError::WrongPassword), "{case}");
            assert_eq!(key::read(&content, None), Err(KeyError::NoPassword), "{case}");
        }
    }
}

/// About eight of these passwords give a valid padding.
#[test]
fn a_valid_padding_does_not_make_a_password_right() {
    let openssl = with_key(P256);
    for command in ["pkcs8 -topk8 -iter 1", "pkey -traditional -aes128"] {
        let content = encrypt(&openssl, command);
        for guess in 0..2000 {
            assert_eq!(
                key::read(&content, Some(&guess.to_string())),
                Err(KeyError::WrongPassword),
                "{command}"
            );
        }
    }
}

#[test]
fn only_openssl_opens_other_ciphers_and_the_advised_command_converts_them() {
    let openssl = with_key(P256);
    for command in
        ["pkcs8 -topk8 -v1 PBE-SHA1-3DES", "pkcs8 -topk8 -v2 camellia256", "pkey -traditional -camellia256"]
    {
        let content = encrypt(&openssl, command);
        assert_eq!(key::read(&content, Some("sécret")), Err(KeyError::Cipher), "{command}");
        openssl.run("pkcs8 -topk8 -v2 aes256 -in encrypted -out new -passin pass:sécret -passout pass:new");
        identity(&openssl.path("own.crt"), &openssl.path("new"), Some("new")).expect(command);
    }
}

/// Returns an encrypted key that names other costs for the derivation of its cipher's key.
fn with_costs(content: &[u8], change: impl FnOnce(&mut Kdf)) -> Vec<u8> {
    let mut key = EncryptedPrivateKeyInfoRef::try_from(content).unwrap();
    let EncryptionScheme::Pbes2(scheme) = &mut key.encryption_algorithm else { panic!("not PBES2") };
    change(&mut scheme.kdf);
    key.to_der().unwrap()
}

#[test]
fn both_open_the_usual_costs_of_scrypt_and_refuse_absurd_ones() {
    let openssl = with_key(P256);
    let command = "pkcs8 -topk8 -scrypt -outform DER";
    let content = encrypt(&openssl, command);
    assert!(openssl_opens(&openssl, command, "sécret"));
    assert!(key::read(&content, Some("sécret")).is_ok());
    for costs in [(0, 8, 1), (1 << 40, 8, 1), (1 << 63, 8, 8), (2, u16::MAX, 16_000), (16_384, 8, u16::MAX)] {
        let changed = with_costs(&content, |kdf| {
            let Kdf::Scrypt(it) = kdf else { panic!("not scrypt") };
            (it.cost_parameter, it.block_size, it.parallelization) = costs;
        });
        assert_eq!(key::read(&changed, Some("sécret")), Err(KeyError::Cost), "{costs:?}");
        fs::write(openssl.path("encrypted"), changed).unwrap();
        assert!(!openssl_opens(&openssl, command, "sécret"), "{costs:?}");
    }
}

/// OpenSSL has no such limit.
#[test]
fn netsplit_limits_the_rounds_of_pbkdf2() {
    let content = encrypt(&with_key(P256), "pkcs8 -topk8 -outform DER");
    let changed = with_costs(&content, |kdf| {
        let Kdf::Pbkdf2(it) = kdf else { panic!("not PBKDF2") };
        it.iteration_count = u32::MAX;
    });
    assert_eq!(key::read(&changed, Some("sécret")), Err(KeyError::Cost));
}
