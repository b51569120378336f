//! Reads private keys as OpenSSL writes them: in PEM or DER, plain or encrypted.

use aes::{Aes128, Aes192, Aes256};
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, KeyInit, KeyIvInit, block_padding::Pkcs7};
use des::TdesEde3;
use md5::{Digest, Md5};
use pkcs8::{
    EncryptedPrivateKeyInfoRef,
    pkcs5::{self, pbes2::Kdf},
};
use rustls::pki_types::PrivateKeyDer;

/// The highest [`cost`] of a key. It allows some seconds, and 160 MB for scrypt. OpenSSL's default is 2048, or about a million with scrypt.
const HIGHEST_COST: u64 = 10_000_000;

/// Why a file gives no key. No message has a part of the key or of the password.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum KeyError {
    #[error("it has no private key in PEM or DER")]
    NoKey,
    #[error(
        "the key is encrypted, and its password is not given (`sslpassword` in a connection string, `keyfile_password` in Patroni's \
         configuration)"
    )]
    NoPassword,
    #[error("the password of the key is wrong")]
    WrongPassword,
    #[error(
        "netsplit does not know the cipher of the key; `openssl pkcs8 -topk8 -v2 aes256 -in OLD -out NEW` encrypts it with another one"
    )]
    Cipher,
    #[error(
        "the key is damaged, or its decryption would take too much time or memory; `openssl pkcs8 -topk8 -v2 aes256 -in OLD -out NEW` \
         encrypts it with the usual costs"
    )]
    Cost,
}

/// Returns the first key in a file's content.
pub(crate) fn read(content: &[u8], password: Option<&str>) -> Result<PrivateKeyDer<'static>, KeyError> {
    read_within(content, password, HIGHEST_COST)
}

/// Does the same with another limit for the [`cost`].
pub(crate) fn read_within(
    content: &[u8],
    password: Option<&str>,
    highest_cost: u64,
) -> Result<PrivateKeyDer<'static>, KeyError> {
    let sections = pem::parse_many(content).map_err(|_| KeyError::NoKey)?;
    let section = sections.iter().find(|section| section.tag().ends_with("PRIVATE KEY"));
    let der = section.map_or(content, pem::Pem::contents);
    let password = password.map(str::as_bytes).ok_or(KeyError::NoPassword);
    let decrypted = if let Some(cipher) = section.and_then(|section| section.headers().get("DEK-Info")) {
        traditional(der, cipher, password?)?
    } else if let Ok(encrypted) = EncryptedPrivateKeyInfoRef::try_from(der) {
        let scheme = encrypted.encryption_algorithm;
        // The library takes any cost from the file. It panics at zero, and ends the process if the memory does not suffice.
        if scheme.pbes2().is_some_and(|scheme| !(1..=highest_cost).contains(&cost(&scheme.kdf))) {
            return Err(KeyError::Cost);
        }
        scheme.decrypt(password?, encrypted.encrypted_data.as_bytes()).map_err(|error| match error {
            pkcs5::Error::DecryptFailed => KeyError::WrongPassword,
            _ => KeyError::Cipher,
        })?
    } else if section.is_some_and(|section| section.tag().starts_with("ENCRYPTED")) {
        return Err(KeyError::Cipher);
    } else {
        return PrivateKeyDer::try_from(der.to_vec()).map_err(|_| KeyError::NoKey);
    };
    // One of 256 wrong passwords gives a valid padding.
    PrivateKeyDer::try_from(decrypted).map_err(|_| KeyError::WrongPassword)
}

/// Estimates the work of deriving the cipher's key from the password, in rounds of PBKDF2.
fn cost(derivation: &Kdf) -> u64 {
    match derivation {
        Kdf::Pbkdf2(it) => it.iteration_count.into(),
        Kdf::Scrypt(it) => {
            it.cost_parameter.saturating_mul(8 * u64::from(it.block_size) * u64::from(it.parallelization))
        }
        _ => u64::MAX,
    }
}

/// Decrypts a key in OpenSSL's traditional format. `header` names the cipher and the initialisation vector, as in `AES-256-CBC,0F3A…`.
fn traditional(encrypted: &[u8], header: &str, password: &[u8]) -> Result<Vec<u8>, KeyError> {
    let (cipher, digits) = header.split_once(',').ok_or(KeyError::NoKey)?;
    let byte = |pair| u8::from_str_radix(str::from_utf8(pair).ok()?, 16).ok();
    let vector = digits.trim().as_bytes().chunks(2).map(byte).collect::<Option<Vec<u8>>>();
    let decrypt = match cipher {
        "AES-128-CBC" => decrypt::<Aes128>,
        "AES-192-CBC" => decrypt::<Aes192>,
        "AES-256-CBC" => decrypt::<Aes256>,
        "DES-EDE3-CBC" => decrypt::<TdesEde3>,
        _ => return Err(KeyError::Cipher),
    };
    decrypt(encrypted, &vector.ok_or(KeyError::NoKey)?, password)
}

/// Derives the cipher's key as `EVP_BytesToKey(3)` does, with one round of MD5, and decrypts.
fn decrypt<C: BlockCipherDecrypt + KeyInit>(
    encrypted: &[u8],
    vector: &[u8],
    password: &[u8],
) -> Result<Vec<u8>, KeyError> {
    let salt = vector.get(..8).ok_or(KeyError::NoKey)?;
    let first = Md5::digest([password, salt].concat());
    let second = Md5::digest([&first[..], password, salt].concat());
    let key = [&first[..], &second[..]].concat();
    let cipher = cbc::Decryptor::<C>::new_from_slices(&key[..C::key_size()], vector);
    let mut buffer = encrypted.to_vec();
    let plain = cipher.map_err(|_| KeyError::NoKey)?.decrypt_padded::<Pkcs7>(&mut buffer);
    plain.map(<[u8]>::to_vec).map_err(|_| KeyError::WrongPassword)
}
