//! The responses of a node to a regional router: a report of its health, and a TLS certificate for the router's
//! clients.

use serde::{Deserialize, Serialize};
use zonemq_edge::emulator::failing_services::FailingServices;
use zonemq_edge::tls::certificate::Certificate;
use zonemq_keys::{ClusterKey, Sealer};

/// The path at which a node returns its [`Report`].
pub const REPORT_PATH: &str = "/admin/router";
/// The path at which a node returns a [`SealedCertificate`].
pub const CERTIFICATE_PATH: &str = "/admin/router/certificate";
/// The label that is authenticated with an encrypted certificate, so that it cannot be passed off as another secret.
const SEAL_LABEL: &str = "the certificate of a router";
/// A node's response at [`REPORT_PATH`]. Majority, term and leadership are those of the cluster's own Raft group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub struct Report {
    /// Whether a majority of the voters answers this node.
    pub reaches_majority: bool,
    /// Whether the node's health check passes.
    pub can_serve: bool,
    /// The node's current term.
    pub term: u64,
    /// Whether the node leads, and hears a majority.
    pub leads: bool,
    /// The API addresses of all nodes, including those that are leaving.
    pub members: Vec<String>,
    /// The name and id of the node's cluster. Missing while the node has no data.
    pub cluster: Option<String>,
    /// The node's clock, on which the router dates its grants (see `node/src/routers/leases.rs`).
    pub clock_millis: Option<u64>,
    /// The features that the node offers.
    pub accepts: Accepts,
    /// The services that the fault `fail-service` hits.
    #[serde(default, skip_serializing_if = "FailingServices::is_empty")]
    pub failing_services: FailingServices,
    /// Whether chaos takes part in requests, so that the router must not repeat them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_chaos: bool,
}

/// The features that a node offers a router besides single HTTP requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accepts {
    /// Always true. A router of 0.8.0 cannot read a report without this field.
    #[serde(default)]
    pub repeats: bool,
    /// The version of the link protocol that the node accepts. A node without a cluster key accepts none.
    pub link: Option<u8>,
}

/// The response at [`CERTIFICATE_PATH`]: a certificate with its private key, encrypted once with each cluster key.
#[derive(Debug, Serialize, Deserialize)]
pub struct SealedCertificate {
    sealed: Vec<String>,
}

impl SealedCertificate {
    /// Encrypts a certificate and its private key, both in PEM form. `nonce` must return a new value each time.
    pub fn seal(pem: &str, keys: &[ClusterKey], nonce: impl Fn() -> [u8; 12]) -> SealedCertificate {
        let seal = |key| hex::encode(Sealer::of_cluster(key).seal(SEAL_LABEL, pem.as_bytes(), nonce()));
        SealedCertificate { sealed: keys.iter().map(seal).collect() }
    }

    /// Decrypts the certificate. Returns `None` if the node does not have this cluster key.
    pub(crate) fn open(&self, key: &ClusterKey) -> Option<Certificate> {
        let sealer = Sealer::of_cluster(key);
        let open = |sealed: &String| sealer.open(SEAL_LABEL, &hex::decode(sealed).ok()?).ok();
        let pem = self.sealed.iter().find_map(open)?;
        Certificate::from_pem(pem.expose(), pem.expose()).ok()
    }
}
