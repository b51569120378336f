//! Connections by TLS, with the files that this host's Patroni or an application uses.

#[cfg(feature = "fuzz")]
pub mod fuzz;
mod key;
mod name;
mod revoked;
#[cfg(test)]
mod tests;
mod usage;
mod verifier;
mod version1;

use std::{
    fs, io,
    net::IpAddr,
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

use rustls::{
    ClientConfig, Error, InconsistentKeys, SupportedProtocolVersion,
    client::ResolvesClientCert,
    pki_types::{CertificateDer, ServerName},
    sign::{CertifiedKey, SingleCertAndKey},
    version::{TLS12, TLS13},
};
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, client::TlsStream};

use netsplit_node::observe::crypto_provider;
use netsplit_spec::libpq::{Ssl, TlsVersion};
pub(crate) use revoked::Revoked;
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

/// A client's files, in PEM format.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TlsPaths {
    /// The authorities that the client trusts.
    pub cacert: Option<PathBuf>,
    /// The client's certificate.
    pub cert: Option<PathBuf>,
    pub key: Option<PathBuf>,
}

/// What a client needs to connect by TLS.
#[derive(Clone, Debug)]
pub(crate) struct Tls {
    verifier: Arc<Verifier>,
    /// The client's certificate and its key.
    own: Option<Arc<dyn ResolvesClientCert>>,
    /// The usual settings. Connections that share them can resume a session, which spares the server a signature.
    shared: Arc<OnceLock<Arc<ClientConfig>>>,
}

/// Accepts every server, and shows no certificate.
impl Default for Tls {
    fn default() -> Self {
        Self::new(&TlsPaths::default(), None).expect("no file is read")
    }
}

impl Tls {
    /// Reads the files. `password` is that of an encrypted key. Without an authority, every server is accepted. No name is compared.
    pub(crate) fn new(files: &TlsPaths, password: Option<&str>) -> Result<Self, TlsError> {
        // A file can have both.
        let own =
            files.cert.as_ref().map(|cert| identity(cert, files.key.as_ref().unwrap_or(cert), password));
        let own = own.transpose()?;
        let trusted = files.cacert.as_deref().map(certificates).transpose()?;
        let algorithms = crypto_provider().signature_verification_algorithms;
        let verifier = Arc::new(Verifier {
            trusted,
            revoked: Revoked::default(),
            other_names: None,
            reads_common_name: true,
            checks_usage: false,
            algorithms,
        });
        Ok(Self { verifier, own: own.map(|own| Arc::new(own) as _), shared: Arc::default() })
    }

    /// Accepts only a certificate for the host that the client connects to, or for one of these names.
    #[must_use]
    pub(crate) fn comparing_names(mut self, others: &[String]) -> Self {
        let others = others.iter().flat_map(|name| ServerName::try_from(name.clone())).collect();
        Arc::make_mut(&mut self.verifier).other_names = Some(others);
        Self { shared: Arc::default(), ..self }
    }

    /// Shows the certificate of another client.
    #[must_use]
    pub(crate) fn showing_certificate_of(self, other: &Self) -> Self {
        Self { own: other.own.clone(), shared: Arc::default(), ..self }
    }

    /// Also refuses servers with these certificates. Without an authority, every server is still accepted.
    #[must_use]
    pub(crate) fn refusing(mut self, revoked: Revoked) -> Self {
        Arc::make_mut(&mut self.verifier).revoked = revoked;
        Self { shared: Arc::default(), ..self }
    }

    /// Accepts only servers whose certificate one of these authorities has signed, and whose chain allows this use of its keys.
    pub(crate) fn trusting(mut self, pem: &str) -> Result<Self, TlsError> {
        let trusted = certificates_in(pem.as_bytes(), Path::new("the file of `sslrootcert`"))?;
        let verifier = Arc::make_mut(&mut self.verifier);
        (verifier.trusted, verifier.checks_usage) = (Some(trusted), true);
        Ok(Self { shared: Arc::default(), ..self })
    }

    /// Trusts an intermediate authority only if its root is among the authorities, too, as libpq does.
    #[must_use]
    pub(crate) fn needing_roots(mut self) -> Self {
        let trusted = &mut Arc::make_mut(&mut self.verifier).trusted;
        *trusted = trusted.as_deref().map(verifier::with_their_roots);
        Self { shared: Arc::default(), ..self }
    }

    /// Looks for a host only among the alternative names of a certificate.
    #[must_use]
    pub(crate) fn ignoring_common_name(mut self) -> Self {
        Arc::make_mut(&mut self.verifier).reads_common_name = false;
        Self { shared: Arc::default(), ..self }
    }

    /// Returns whether the client has a certificate of its own.
    pub(crate) fn has_certificate(&self) -> bool {
        self.own.is_some()
    }

    /// Returns the settings for a library that makes its own connections.
    pub(crate) fn config(&self) -> ClientConfig {
        (*self.shared()).clone()
    }

    fn shared(&self) -> Arc<ClientConfig> {
        Arc::clone(self.shared.get_or_init(|| Arc::new(self.with_versions(&[&TLS13, &TLS12]))))
    }

    /// Returns the settings for the handshake that a connection string asks for.
    pub(crate) fn for_postgres(&self, ssl: &Ssl) -> ClientConfig {
        let mut config = match (ssl.oldest, ssl.newest) {
            (Some(TlsVersion::V1_3), _) => self.with_versions(&[&TLS13]),
            (_, Some(TlsVersion::V1_2)) => self.with_versions(&[&TLS12]),
            _ => self.config(),
        };
        config.enable_sni = !ssl.is_without_sni;
        // PostgreSQL closes a direct connection that does not name its protocol. Otherwise it needs none, and a proxy may refuse it.
        config.alpn_protocols.extend(ssl.is_direct.then(|| b"postgresql".to_vec()));
        config
    }

    fn with_versions(&self, versions: &[&'static SupportedProtocolVersion]) -> ClientConfig {
        let builder = ClientConfig::builder_with_provider(crypto_provider())
            .with_protocol_versions(versions)
            .expect("ring knows TLS 1.2 and 1.3")
            .dangerous()
            .with_custom_certificate_verifier(Arc::clone(&self.verifier) as _);
        match &self.own {
            Some(own) => builder.with_client_cert_resolver(Arc::clone(own)),
            None => builder.with_no_client_auth(),
        }
    }

    /// Begins TLS with a host that has a name or an address.
    pub(crate) async fn connect_to(&self, host: &str, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        let name = ServerName::try_from(host.to_owned());
        let name = name.map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
        TlsConnector::from(self.shared()).connect(name, stream).await
    }

    pub(crate) async fn connect(&self, to: IpAddr, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        TlsConnector::from(self.shared()).connect(ServerName::from(to), stream).await
    }
}

/// Reads a certificate and its key, and checks that they belong together.
fn identity(cert: &Path, key: &Path, password: Option<&str>) -> Result<SingleCertAndKey, TlsError> {
    let content = fs::read(key).map_err(|why| TlsError::of(key, &why))?;
    let secret = key::read(&content, password).map_err(|why| TlsError::of(key, &why))?;
    let secret = crypto_provider().key_provider.load_private_key(secret).map_err(TlsError::Identity)?;
    let both = CertifiedKey::new(certificates(cert)?, secret);
    let matched = match both.cert.first().and_then(Version1::read) {
        Some(own) if both.key.public_key() == own.public_key() => Ok(()),
        Some(_) => Err(InconsistentKeys::KeyMismatch.into()),
        None => both.keys_match(),
    };
    matched.map(|()| both.into()).map_err(TlsError::Identity)
}

fn certificates(file: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    certificates_in(&fs::read(file).map_err(|why| TlsError::of(file, &why))?, file)
}

fn certificates_in(content: &[u8], file: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    // The library's error can repeat a line of the file, which may have a key.
    let all = pem::parse_many(content).map_err(|_| TlsError::of(file, &"its PEM is damaged"))?;
    let all = all.into_iter().filter(|section| section.tag() == "CERTIFICATE");
    let all: Vec<_> = all.map(|section| section.into_contents().into()).collect();
    if all.is_empty() { Err(TlsError::of(file, &"it has no certificate in PEM")) } else { Ok(all) }
}
