//! Connections by TLS, with the files that this host's Patroni or an application uses.

mod key;
mod name;
#[cfg(test)]
mod tests;
mod verifier;
mod version1;

use std::{fs, io, net::IpAddr, path::Path, sync::Arc};

use rustls::{
    ClientConfig, Error, InconsistentKeys,
    crypto::CryptoProvider,
    pki_types::{CertificateDer, ServerName},
    sign::{CertifiedKey, SingleCertAndKey},
};
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, client::TlsStream};

use netsplit_model::cluster::Certificates;
use verifier::Verifier;
use version1::Version1;

/// Why the files cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TlsError {
    #[error("{file} cannot be read: {why}")]
    File { file: String, why: String },
    #[error("the certificate and its key cannot be used")]
    Identity(#[source] Error),
}

impl TlsError {
    fn of(file: &Path, why: &dyn ToString) -> Self {
        Self::File { file: file.display().to_string(), why: why.to_string() }
    }
}

#[expect(
    deprecated,
    reason = "a cluster's servers speak classical TLS, and the other provider needs minutes to build"
)]
fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// What a client needs to connect by TLS.
#[derive(Clone, Debug)]
pub(crate) struct Tls(Arc<ClientConfig>);

/// Accepts every server, and shows no certificate.
impl Default for Tls {
    fn default() -> Self {
        Self::new(&Certificates::default())
            .expect("no file is read, and ring knows the default versions of TLS")
    }
}

impl Tls {
    /// Reads the files. Without an authority, every server is accepted.
    pub(crate) fn new(files: &Certificates) -> Result<Self, TlsError> {
        Self::with(files, None, Vec::new())
    }

    /// Does the same with the password of an encrypted key. A server that is reached as one of `hosts` must have this name in its
    /// certificate. Other names do not matter: an inventory has addresses, and a certificate may have only a host name.
    pub(crate) fn with(
        files: &Certificates,
        password: Option<&str>,
        hosts: Vec<ServerName<'static>>,
    ) -> Result<Self, TlsError> {
        let provider = provider();
        // A file can have both.
        let own =
            files.cert.as_ref().map(|cert| identity(cert, files.key.as_ref().unwrap_or(cert), password));
        let own = own.transpose()?;
        let trusted = files.cacert.as_deref().map(certificates).transpose()?;
        let verifier = Verifier { trusted, hosts, algorithms: provider.signature_verification_algorithms };
        let builder = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(TlsError::Identity)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        Ok(Self(Arc::new(match own {
            Some(own) => builder.with_client_cert_resolver(Arc::new(own)),
            None => builder.with_no_client_auth(),
        })))
    }

    /// Returns whether the client has a certificate of its own.
    pub(super) fn has_certificate(&self) -> bool {
        self.0.client_auth_cert_resolver.has_certs()
    }

    /// Returns the settings for a library that makes its own connections.
    pub(crate) fn config(&self) -> ClientConfig {
        (*self.0).clone()
    }

    pub(crate) async fn connect(&self, to: IpAddr, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        TlsConnector::from(Arc::clone(&self.0)).connect(ServerName::from(to), stream).await
    }
}

/// Reads a certificate and its key, and checks that they belong together.
fn identity(cert: &Path, key: &Path, password: Option<&str>) -> Result<SingleCertAndKey, TlsError> {
    let content = fs::read(key).map_err(|why| TlsError::of(key, &why))?;
    let secret = key::read(&content, password).map_err(|why| TlsError::of(key, &why))?;
    let secret = provider().key_provider.load_private_key(secret).map_err(TlsError::Identity)?;
    let both = CertifiedKey::new(certificates(cert)?, secret);
    let matched = match both.cert.first().and_then(Version1::read) {
        Some(own) if both.key.public_key() == own.public_key() => Ok(()),
        Some(_) => Err(InconsistentKeys::KeyMismatch.into()),
        None => both.keys_match(),
    };
    matched.map(|()| both.into()).map_err(TlsError::Identity)
}

fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let content = fs::read(file).map_err(|why| TlsError::of(file, &why))?;
    // The library's error can repeat a line of the file, which may have a key.
    let all = pem::parse_many(content).map_err(|_| TlsError::of(file, &"its PEM is damaged"))?;
    let all = all.into_iter().filter(|section| section.tag() == "CERTIFICATE");
    let all: Vec<_> = all.map(|section| section.into_contents().into()).collect();
    if all.is_empty() { Err(TlsError::of(file, &"it has no certificate in PEM")) } else { Ok(all) }
}
