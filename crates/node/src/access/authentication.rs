//! Authenticates callers by AWS Signature Version 4, with the access keys that this node knows.
//!
//! Authentication has two steps. [`Authenticator::caller_claim`] needs only the headers: it reads the claim (the access key
//! and the time that the signature names), and rejects unknown keys before the body is read. [`Authenticator::verify`]
//! checks the signature once the body has arrived. The signing key that is derived from a secret is cached, but only after
//! a signature made with it has been verified.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::http::Request;
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::timeout;
use zonemq_edge::failure::Denied;
use zonemq_edge::local_request::RoutedFromNetwork;
use zonemq_keys::{AccessKey, ClusterKey, ROOT_KEY_PREFIX, Secret};
use zonemq_queue::cluster::access_keys::{AccessKeyCommand, KeyStatus, StoredKey};
use zonemq_queue::cluster::requester::{Requester, Transport, VerifiedIdentity};
use zonemq_queue::command::{Command, Outcome};
use zonemq_queue::time::Millis;
use zonemq_raft::{CopyState, Group, LogThrottle};
use zonemq_signature::{Claim, Refusal, Scope, Signature, Signer, SigningKey};
use zonemq_sns::is_sns_request as is_for_topics;
use zonemq_sqs::{CallerIdentity, Defaults, Denial, Identity};
use zonemq_world::AnyClock;

use super::console_session::ConsoleSessions;
use super::request_time::Now;
use super::requirement::Requirement;
use crate::config::{Authentication, IfUnrecorded, NodeConfig};
use crate::encryption::keyring::Keyring;
use crate::routing::dispatcher::Dispatcher;

/// The service name in the signatures of the `zonemq` commands. Other tools sign the operator's requests for `sqs`.
const OWN_SERVICE: &str = "zonemq";

/// The capacity of the cache of signing keys, which is cleared when it is full. A signing key is valid for one day, so this
/// is enough for some thousand clients, including their keys of the day before.
const MAX_SIGNING_KEYS: usize = 10_000;

/// How long a request waits for this node to apply its log, before the client is asked to retry.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// Authenticates requests by the root access keys, one for each cluster key, and by those in the replicated state.
#[derive(Debug)]
pub(crate) struct Authenticator {
    pub(crate) requirement: Requirement,
    root: Vec<AccessKey>,
    pub(crate) console: ConsoleSessions,
    config: Arc<NodeConfig>,
    keyring: Arc<Keyring>,
    clock: AnyClock,
    cluster: Arc<Group>,
    /// The cache of the derived signing keys of recent callers.
    signing_keys: Mutex<SigningKeys>,
    log_throttle: LogThrottle,
}

/// Signing keys by their credential scope and the creation time of their access key.
type SigningKeys = BTreeMap<(Scope, Millis), SigningKey>;

/// The claimed identity of a caller, before the body of the request has arrived.
pub(crate) enum CallerClaim {
    /// Identities are not checked.
    Unchecked,
    /// The request is not signed. The value is its time of arrival.
    Unsigned(Now),
    /// The claim is recent, and its access key valid. The signature is still to be checked.
    Signed(Box<VerifiableClaim>),
}

/// The claim of a signed request, with the keys that are needed to verify its signature.
pub(crate) struct VerifiableClaim {
    claim: Claim,
    key: ValidKey,
    signing_key: SigningKey,
    /// Whether the signing key came from the cache.
    is_cached: bool,
    /// When the request arrived.
    now: Now,
}

struct ValidKey {
    account: String,
    /// The creation time of the key, which distinguishes it from an earlier key with the same id.
    version: Millis,
    sealed_secret: Vec<u8>,
    who: VerifiedIdentity,
}

impl Authenticator {
    pub(crate) fn new(
        config: &Arc<NodeConfig>,
        keyring: Arc<Keyring>,
        clock: AnyClock,
        cluster: Arc<Group>,
    ) -> Authenticator {
        let keys = &config.cluster_keys;
        Authenticator {
            console: ConsoleSessions::new(keys),
            config: config.clone(),
            requirement: Requirement { mode: config.authentication, cluster: cluster.clone() },
            root: keys.iter().map(ClusterKey::root_key).collect(),
            keyring,
            clock,
            cluster,
            signing_keys: Mutex::default(),
            log_throttle: LogThrottle::default(),
        }
    }

    /// The current time for checking signatures.
    pub(crate) fn now(&self) -> Now {
        Now::of(&self.clock, &self.cluster)
    }

    /// Whether signatures are required. An unsigned request then gets only what a policy allows to anonymous callers.
    pub(crate) fn requires_signatures(&self) -> bool {
        self.requirement.holds()
    }

    /// Reads the access key and the time that a request claims, from its headers. If signatures are required, a caller
    /// that names an unknown or disabled key is rejected here, before its body is read.
    pub(crate) async fn caller_claim(
        &self,
        head: &Request<Bytes>,
        dispatcher: &Dispatcher,
    ) -> Result<CallerClaim, Denied> {
        let needed_key = || self.keyring.needed_key(&self.config);
        if self.requirement.may_be_unknown() || needed_key().is_some() {
            let caught_up = catch_up(&self.cluster, &self.config).await;
            if let Some(key) = needed_key() {
                return Err(try_again(&format!("this node lacks {key}")));
            }
            caught_up?;
        }
        if !self.is_advisory_mode() && !self.requires_signatures() {
            return self.check_routed(head).map(|()| CallerClaim::Unchecked);
        }
        match self.find_caller_claim(head, dispatcher, self.now()).await {
            Ok(CallerClaim::Unsigned(_)) if self.is_advisory_mode() => {
                self.log_rejection("It is not signed.");
                Ok(CallerClaim::Unchecked)
            }
            Err(Denied { why, .. }) if self.is_advisory_mode() => {
                self.log_rejection(&why);
                Ok(CallerClaim::Unchecked)
            }
            caller_claim => caller_claim,
        }
    }

    fn is_advisory_mode(&self) -> bool {
        self.requirement.mode == Authentication::Advise
    }

    /// Protects a node that accepts unsigned requests only because it listens on loopback. A regional router must not
    /// expose such a node to the network.
    pub(super) fn check_routed<B>(&self, head: &Request<B>) -> Result<(), Denied> {
        if self.requirement.mode == Authentication::AsBootstrapped(IfUnrecorded::ServeThisMachine)
            && head.extensions().get::<RoutedFromNetwork>().is_some()
        {
            return Err(Denied {
                denial: Denial::Access,
                why: "this cluster serves only its own machine. To let a router pass on requests of other machines, \
                      start the nodes with --auth on, or with --auth off if anybody may use all queues"
                    .to_owned(),
            });
        }
        Ok(())
    }

    /// Checks the signature once the whole request has arrived.
    pub(crate) fn verify(&self, caller_claim: CallerClaim, request: &Request<Bytes>) -> Result<Identity, Denied> {
        match caller_claim {
            CallerClaim::Unchecked => Ok(Identity::Unverified),
            // An unsigned request is not rejected here, because a policy may allow anonymous callers.
            CallerClaim::Unsigned(now) => Ok(self.console_operator(request, now).unwrap_or(Identity::Anonymous)),
            CallerClaim::Signed(caller_claim) => match self.check(*caller_claim, request) {
                checked if !self.is_advisory_mode() => checked,
                checked => {
                    if let Err(Denied { why, .. }) = checked {
                        self.log_rejection(&why);
                    }
                    Ok(Identity::Unverified)
                }
            },
        }
    }

    /// With `--auth advise`, logs why `--auth on` would reject a request. Repetitions are throttled.
    fn log_rejection(&self, why: &str) {
        let why = why.lines().next().unwrap_or_default();
        if self.log_throttle.admits(why) {
            tracing::warn!(reason = ?why, "with --auth on, a request would be refused");
        }
    }

    /// See [`Requirement::record`].
    pub(crate) async fn record_requirement(&self, dispatcher: &Dispatcher) -> Result<(), String> {
        self.requirement.record(dispatcher).await
    }

    async fn find_caller_claim(
        &self,
        head: &Request<Bytes>,
        dispatcher: &Dispatcher,
        now: Now,
    ) -> Result<CallerClaim, Denied> {
        let Some(claim) = read_claim(head, now)? else {
            return Ok(CallerClaim::Unsigned(now));
        };
        let key = self.valid_key(claim.access_key(), dispatcher).await?;
        let cached = self.signing_keys.lock().get(&(claim.scope(), key.version)).cloned();
        let is_cached = cached.is_some();
        let derived = || {
            let secret = self.secret(claim.access_key(), &key)?;
            Some(claim.signing_key(secret.expose()))
        };
        let signing_key = cached.or_else(derived).ok_or_else(|| {
            if self.keyring.is_unlocked() { unknown_key() } else { try_again("this node cannot read access keys yet") }
        })?;
        Ok(CallerClaim::Signed(Box::new(VerifiableClaim { claim, key, signing_key, is_cached, now })))
    }

    fn check(&self, caller_claim: VerifiableClaim, request: &Request<Bytes>) -> Result<Identity, Denied> {
        let VerifiableClaim { claim, key, signing_key, is_cached, now } = caller_claim;
        let scope = (!is_cached).then(|| (claim.scope(), key.version));
        let public_url = self.config.public_url.as_deref();
        let signer = check_signature(claim, &signing_key, request, public_url, now)?;
        if let Some(scope) = scope {
            // The key is cached only after the check. Otherwise, anybody could fill the cache.
            let mut keys = self.signing_keys.lock();
            if keys.len() >= MAX_SIGNING_KEYS {
                keys.clear();
            }
            keys.insert(scope, signing_key);
        }
        Ok(Identity::Signed {
            account: key.account,
            access_key: signer.access_key().to_owned(),
            region: signer.region().to_owned(),
            who: key.who,
        })
    }

    /// Returns the root user's identity if the request comes from a page of the console with a valid session.
    fn console_operator(&self, request: &Request<Bytes>, now: Now) -> Option<Identity> {
        let is_call = self.console.is_call(request.headers(), now);
        let root = self.root.first().filter(|_| is_call)?;
        Some(Identity::Signed {
            account: self.config.account.clone(),
            access_key: root.id.clone(),
            region: self.config.region.clone(),
            who: VerifiedIdentity::Root,
        })
    }

    /// Signs a request to another node as the operator. Without a cluster key, the request stays unsigned.
    pub(crate) fn sign(&self, request: &mut Request<Bytes>) {
        if let Some(key) = self.root.first() {
            let signature = Signature { key, region: &self.config.region, service: "sqs" };
            signature.add_to(request, self.now().for_signature());
        }
    }

    async fn valid_key(&self, id: &str, dispatcher: &Dispatcher) -> Result<ValidKey, Denied> {
        if self.is_root(id) {
            return Ok(ValidKey {
                account: self.config.account.clone(),
                version: Millis(0),
                sealed_secret: Vec::new(),
                who: VerifiedIdentity::Root,
            });
        }
        let group = dispatcher.groups.cluster();
        let lookup = || group.read(|state| state.access_keys().get(id).cloned());
        let mut stored = lookup();
        if stored.is_none() || !self.keyring.is_unlocked() {
            catch_up(group, &self.config).await?;
            stored = lookup();
        }
        let stored = match stored.filter(|it| it.status == KeyStatus::Active) {
            Some(stored) => stored,
            // The local replica may lag, and the key may just have been created or enabled.
            None => ask_leader(id, dispatcher).await?.ok_or_else(unknown_key)?,
        };
        match stored.status {
            KeyStatus::Active => Ok(ValidKey {
                account: stored.account,
                version: stored.created_at,
                sealed_secret: stored.sealed_secret,
                who: VerifiedIdentity::User(stored.user),
            }),
            KeyStatus::Inactive => Err(unknown_key()),
        }
    }

    /// Whether this is a root access key.
    pub(crate) fn is_root(&self, id: &str) -> bool {
        self.root.iter().any(|root| root.id == id)
    }

    fn secret(&self, id: &str, key: &ValidKey) -> Option<Secret<String>> {
        let root = self.root.iter().find(|root| root.id == id);
        root.map(|root| root.secret.clone()).or_else(|| self.keyring.decrypt_text(id, &key.sealed_secret))
    }

    /// Whether a request claims to be signed by the operator. This proves nothing yet, and needs no body.
    pub(crate) fn names_operator(&self, head: &Request<Bytes>) -> bool {
        let claim = Claim::read(head).ok().flatten();
        claim.is_some_and(|claim| self.is_root(claim.access_key()))
    }

    /// Verifies the operator's signature on a request to one of the node's own paths.
    pub(crate) fn check_operator(&self, request: &Request<Bytes>) -> Result<(), String> {
        let claim = Claim::read(request).map_err(|refusal| refusal.to_string())?;
        let claim = claim.ok_or("the request is not signed")?;
        let root = self.root.iter().find(|key| key.id == claim.access_key());
        let root = root.ok_or(if claim.access_key().starts_with(ROOT_KEY_PREFIX) {
            "it is not signed with the root access key: this node has another --cluster-key, or none"
        } else {
            "its access key lacks the operator's rights, which only the root access key has"
        })?;
        let key = claim.signing_key(root.secret.expose());
        let is_for_sqs = claim.service() == "sqs";
        let service = if is_for_sqs { "sqs" } else { OWN_SERVICE };
        let public_url = self.config.public_url.as_deref();
        let now = self.now().for_claim(&claim);
        let signer = claim.check(&key, request, public_url, service, now);
        signer.map(drop).map_err(|refusal| refusal.to_string())
    }
}

/// Reads the claim of a signature; `None` for an unsigned request. Fails if the claim is malformed or not recent.
pub(crate) fn read_claim(head: &Request<Bytes>, now: Now) -> Result<Option<Claim>, Denied> {
    let claim = Claim::read(head).map_err(to_denied)?;
    if let Some(claim) = &claim {
        claim.check_time(now.for_claim(claim)).map_err(to_denied)?;
    }
    Ok(claim)
}

/// A rejection that asks the client to retry, since this node cannot tell yet whether its key is valid.
fn try_again(why: &str) -> Denied {
    Denied { denial: Denial::Undecided, why: why.to_owned() }
}

/// The rejection for an access key that does not exist or is disabled.
pub(crate) fn unknown_key() -> Denied {
    Denied { denial: Denial::UnknownKey, why: "The security token included in the request is invalid.".to_owned() }
}

pub(crate) fn check_signature(
    claim: Claim,
    key: &SigningKey,
    request: &Request<Bytes>,
    public_url: Option<&str>,
    now: Now,
) -> Result<Signer, Denied> {
    // The signature must name the service that will decode the request.
    let service = if CallerIdentity::is_requested(request) {
        "sts"
    } else if zonemq_cloudwatch::is_cloudwatch_request(request) {
        zonemq_cloudwatch::SERVICE
    } else if is_for_topics(request) {
        "sns"
    } else {
        "sqs"
    };
    let now = now.for_claim(&claim);
    let signer = claim.check(key, request, public_url, service, now);
    signer.map_err(to_denied)
}

/// Describes the caller for the leader, which evaluates the access policies. Returns `None` if signatures are not checked.
pub(crate) fn verified_caller(identity: Identity, transport: Transport, defaults: &Defaults) -> Option<Requester> {
    let (account, principal, who) = match identity {
        Identity::Unverified => return None,
        Identity::Anonymous => (defaults.account.clone(), None, VerifiedIdentity::Anonymous),
        Identity::Signed { account, access_key, who, .. } => (account, Some(access_key), who),
    };
    Some(Requester { account, principal, verified: Some(who), transport, ..Requester::default() })
}

/// Waits until this node's replica is complete, and has applied the entries that its log holds now. Until then, a node that
/// has just started may have outdated access keys. Fails after [`CATCH_UP_TIMEOUT`], or a shorter request timeout.
async fn catch_up(group: &Group, config: &NodeConfig) -> Result<(), Denied> {
    let last_log_index = group.status().last_log_index;
    let applied = group.wait_for(|status| status.copy == CopyState::Complete && status.applied_index >= last_log_index);
    let in_time = timeout(CATCH_UP_TIMEOUT.min(config.request_timeout), applied).await;
    in_time.map(drop).map_err(|_| try_again("this node is catching up, or reaches no majority"))
}

/// Asks the leader for an access key that is not active here; `None` if it does not exist.
async fn ask_leader(id: &str, dispatcher: &Dispatcher) -> Result<Option<StoredKey>, Denied> {
    let get = AccessKeyCommand::Get { id: id.to_owned() };
    let get = Command::AccessKey(Box::new(get));
    match dispatcher.execute(get, None).await {
        Ok(Ok(Outcome::AccessKey(key))) => Ok(Some(*key)),
        Ok(_) => Ok(None),
        Err(unavailable) => Err(try_again(&unavailable.to_string())),
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for map_err")]
fn to_denied(refusal: Refusal) -> Denied {
    Denied {
        denial: match refusal {
            Refusal::Incomplete(_) => Denial::IncompleteSignature,
            Refusal::Expired { .. } | Refusal::NotYetCurrent { .. } | Refusal::Mismatch { .. } | Refusal::Scope(_) => {
                Denial::Signature
            }
        },
        why: refusal.to_string(),
    }
}
