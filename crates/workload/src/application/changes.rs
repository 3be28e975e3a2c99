//! Purges, move tasks and changes of settings and policies, and the requests that show whether a change holds.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::sleep;
use zonemq_history::event::{Operation, Outcome};
use zonemq_scenario::{DrawnQueue, Feature};
use zonemq_world::Network;

use super::{ATTEMPTS, ApplicationClient, GUEST_ACCOUNT, RETRY_PAUSE};
use crate::client::CallError;
use crate::recorded_client::{CALL_TIMEOUT, CallResult, Poll};

/// The features that have a client of their own.
pub(super) const ADMINISTRATED: [Feature; 4] =
    [Feature::Purges, Feature::MovesOut, Feature::Settings, Feature::Policies];

/// The name that the history uses for the setting that lowers a queue's maximum message size.
pub const SIZE_LIMIT: &str = "the small size limit";
/// The name that the history uses for the permission of the guest account to receive.
pub const PERMISSION: &str = "the guest's permission";
/// The smallest maximum message size that SQS allows.
const SMALL_LIMIT_BYTES: usize = 1_024;

/// A request that changes a whole queue.
struct Change {
    operation: Operation,
    action: &'static str,
    input: Value,
    /// Part of the error that a user reads as "already done".
    already_done: Option<&'static str>,
}

impl<N: Network> ApplicationClient<N> {
    pub(super) async fn administrate(&mut self, queue: &DrawnQueue, feature: Feature) {
        let runs_once = feature == Feature::Purges && self.application.has_cooldowns;
        let pause = Duration::from_secs(if feature == Feature::Purges { 12 } else { 4 });
        let mut on = false;
        while self.pause(pause).await {
            on = !on;
            if let (Feature::MovesOut, Some(to)) = (feature, &queue.moves_to) {
                self.client.start_move(&queue.name, to).await;
                continue;
            }
            self.change(queue, change_of(queue, feature, on)).await;
            if runs_once {
                // A second purge would be refused during the cooldown of the first.
                return;
            }
            for _ in 0..3 * u32::from(feature == Feature::Settings) {
                self.probe_size_limit(queue).await;
            }
        }
    }

    /// Records all attempts as one call, since a user sees only the last response.
    async fn change(&mut self, queue: &DrawnQueue, mut change: Change) {
        let client = &mut self.client;
        let recorder = client.recorder.clone();
        if !client.permits.next(&change.operation, &recorder).await {
            return;
        }
        change.input["QueueUrl"] = json!(client.names.url(&queue.name));
        let call = recorder.invoke(&client.name, change.operation.clone());
        let mut is_unknown = false;
        for _ in 0..ATTEMPTS {
            let attempt = format!("{} attempt", client.name);
            let attempt = recorder.invoke(&attempt, change.operation.clone());
            let result = client.client.call(change.action, &change.input, CALL_TIMEOUT).await;
            match &result {
                // This attempt may take effect even after a later attempt.
                Err(CallError::Unknown(why)) => recorder.unknown(attempt, why.clone()),
                _ => recorder.failed(attempt, "its call has the result".to_owned()),
            }
            match result {
                Ok(_) => return recorder.ok(call, Outcome::Done),
                Err(CallError::Failed(why)) if change.already_done.is_some_and(|it| why.contains(it)) => {
                    return recorder.ok(call, Outcome::Done);
                }
                Err(CallError::Failed(why)) if !is_unknown => return recorder.failed(call, why),
                Err(CallError::Failed(_)) => {}
                Err(CallError::Unknown(_)) => is_unknown = true,
            }
            sleep(RETRY_PAUSE).await;
        }
        recorder.unknown(call, "all attempts have failed".to_owned());
    }

    /// Records the beginning of a probe. The probe overlaps the client's next request, so it needs a separate client
    /// name.
    fn begin_probe(&self, queue: &DrawnQueue, setting: &str) -> u64 {
        let queue = queue.name.clone();
        let setting = setting.to_owned();
        let client = format!("{} probing", self.client.name);
        self.client.recorder.invoke(&client, Operation::Probe { queue, setting })
    }

    /// Records the result of a probe. If the request succeeded, the setting was `on_if_done`. If it failed with the
    /// text `refusal`, the setting was the opposite. Any other result says nothing about the setting.
    fn end_probe(&self, call: u64, result: CallResult, on_if_done: bool, refusal: &str) {
        let recorder = &self.client.recorder;
        let is_refused = self.client.refusal.contains(refusal);
        if result == CallResult::Done || is_refused {
            let on = on_if_done != is_refused;
            recorder.ok(call, Outcome::Probed { on });
        } else {
            recorder.failed(call, "the request has shown nothing".to_owned());
        }
    }

    async fn probe_size_limit(&mut self, queue: &DrawnQueue) {
        let message = self.message(queue, self.any_group(), false);
        let probe = self.begin_probe(queue, SIZE_LIMIT);
        let usual_bytes = std::mem::replace(&mut self.client.body_bytes, SMALL_LIMIT_BYTES + 1);
        let result = self.client.send(&queue.name, vec![message]).await;
        self.client.body_bytes = usual_bytes;
        self.end_probe(probe, result, false, "must be shorter");
    }

    /// Receives with the guest account. The guest may not delete, so its messages return to the other receivers.
    pub(super) async fn receive_as_guest(&mut self, queue: &DrawnQueue) {
        let poll = Poll { max_messages: 1, wait_seconds: 0, attempt: None };
        while self.pause(Duration::from_millis(800)).await {
            let probe = self.begin_probe(queue, PERMISSION);
            let (result, _) = self.poll(queue, &poll).await;
            self.end_probe(probe, result, true, "AccessDenied");
        }
    }
}

fn change_of(queue: &DrawnQueue, feature: Feature, on: bool) -> Change {
    let queue = queue.name.clone();
    let change_operation = |setting: &str| Operation::Change { queue: queue.clone(), setting: setting.to_owned(), on };
    let (operation, action, input, already_done) = match feature {
        Feature::Settings => {
            let limit = if on { SMALL_LIMIT_BYTES } else { 1 << 20 };
            let input = json!({"Attributes": {"MaximumMessageSize": limit.to_string()}});
            (change_operation(SIZE_LIMIT), "SetQueueAttributes", input, None)
        }
        Feature::Policies if on => {
            let input = json!({"Label": "guest", "AWSAccountIds": [GUEST_ACCOUNT], "Actions": ["ReceiveMessage"]});
            (change_operation(PERMISSION), "AddPermission", input, Some("Already exists"))
        }
        Feature::Policies => {
            let input = json!({"Label": "guest"});
            (change_operation(PERMISSION), "RemovePermission", input, Some("find label"))
        }
        _ => (Operation::Purge { queue }, "PurgeQueue", json!({}), Some("PurgeQueueInProgress")),
    };
    Change { operation, action, input, already_done }
}
