//! The start of a scenario. Clients first create their queues, and then wait for each other, so that the first second is
//! measured like any other.

use std::time::Duration;

use tokio::sync::watch;

/// A scenario whose queues do not exist after this time begins without them.
pub const SET_UP_TIMEOUT: Duration = Duration::from_secs(30);

/// The warning for a run that has begun after [`SET_UP_TIMEOUT`] without its queues.
pub const NOT_SET_UP: &str = "the scenario began although its queues did not exist after 30 s";

#[derive(Clone, Copy, Debug)]
struct State {
    /// Clients that still create queues or topics.
    setting_up: usize,
    has_begun: bool,
}

/// Whether the scenario has begun. Clones share it.
#[derive(Clone, Debug)]
pub struct Start(watch::Sender<State>);

/// Exists while a client creates its queues and topics.
#[derive(Debug)]
pub(crate) struct SettingUp(Start);

impl Start {
    pub(crate) fn new(has_begun: bool) -> Start {
        Start(watch::Sender::new(State { setting_up: 0, has_begun }))
    }

    pub(crate) fn setting_up(&self) -> SettingUp {
        self.0.send_modify(|state| state.setting_up += 1);
        SettingUp(self.clone())
    }

    /// Whether the queues and topics of all clients exist.
    pub fn is_set_up(&self) -> bool {
        self.0.borrow().setting_up == 0
    }

    /// Waits until the queues and topics of all clients exist.
    pub async fn until_set_up(&self) {
        // The sender lives as long as `self`.
        let _ = self.0.subscribe().wait_for(|it| it.setting_up == 0).await;
    }

    pub(crate) fn begin(&self) {
        self.0.send_modify(|state| state.has_begun = true);
    }

    /// Waits until the scenario has begun.
    pub async fn until_begun(&self) {
        // The sender lives as long as `self`.
        let _ = self.0.subscribe().wait_for(|it| it.has_begun).await;
    }
}

impl Drop for SettingUp {
    fn drop(&mut self) {
        self.0.0.send_modify(|state| state.setting_up -= 1);
    }
}
