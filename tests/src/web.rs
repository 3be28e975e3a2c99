//! Plain HTTP clients. `reqwest::Client::new` and `reqwest::get` panic, because the workspace gives reqwest no default
//! provider of cryptography.

use reqwest::{Client, ClientBuilder, IntoUrl, Response};
use rustls::{ClientConfig, RootCertStore};

/// A client that ignores the proxies of whoever runs the tests, and trusts no CA.
pub fn builder() -> ClientBuilder {
    #[expect(deprecated, reason = "as in the node")]
    let provider = rustls::crypto::ring::default_provider();
    let tls = ClientConfig::builder_with_provider(provider.into())
        .with_safe_default_protocol_versions()
        .expect("ring supports them")
        .with_root_certificates(RootCertStore::empty())
        .with_no_client_auth();
    Client::builder().tls_backend_preconfigured(tls).no_proxy()
}

pub fn client() -> Client {
    builder().build().expect("an HTTP client")
}

pub async fn get(url: impl IntoUrl) -> reqwest::Result<Response> {
    client().get(url).send().await
}
