//! Faults between a node and its clients. They affect requests rather than connections, since the endpoint that
//! removes faults is on the same port.

use zonemq_faults::{FaultRules, Passage};

use super::active_faults::ActiveFaults;

/// Delays a client's request as the injected faults demand.
pub(crate) async fn apply_request_faults(injected: Option<&ActiveFaults>) {
    wait_for_passage(injected, |rules| rules.clients.requests).await;
}

/// Delays the response to a client as the injected faults demand.
pub(crate) async fn apply_response_faults(injected: Option<&ActiveFaults>) {
    wait_for_passage(injected, |rules| rules.clients.answers).await;
}

/// Waits while the faults hold back the traffic that `passage` selects. If they drop it, waits until the client
/// disconnects.
async fn wait_for_passage(injected: Option<&ActiveFaults>, passage: impl Fn(&FaultRules) -> Passage) {
    let Some(shared_rules) = injected.map(ActiveFaults::shared_rules).filter(|shared_rules| !shared_rules.is_calm())
    else {
        return;
    };
    match shared_rules.read(&passage) {
        Passage::Open => {}
        Passage::Held => {
            Box::pin(shared_rules.wait_until(|rules| passage(rules) != Passage::Held)).await;
        }
        Passage::Swallowed | Passage::Refused | Passage::Dropped => std::future::pending().await,
    }
}
