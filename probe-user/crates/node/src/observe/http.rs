//! The settings with which each HTTP client begins.

use std::sync::Arc;

use reqwest::{Client, ClientBuilder, redirect::Policy};
use rustls::{ClientConfig, RootCertStore, crypto::CryptoProvider};

/// Returns the settings of a client that trusts no authority. A proxy from the environment, or a redirect, would lead a request and its
/// login elsewhere.
pub fn http_client() -> ClientBuilder {
    let tls = ClientConfig::builder_with_provider(crypto_provider())
        .with_safe_default_protocol_versions()
        .expect("the provider has these versions")
        .with_root_certificates(RootCertStore::empty())
        .with_no_client_auth();
    Client::builder().no_proxy().redirect(Policy::none()).tls_backend_preconfigured(tls)
}

#[expect(
    deprecated,
    reason = "a cluster's servers speak classical TLS, and the other provider needs minutes to build"
)]
pub fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
