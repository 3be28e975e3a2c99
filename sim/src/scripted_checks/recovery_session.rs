//! Runs the procedure of `zonemq recover` in a script, which accepts every plan and watches each step.

use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use zonemq_admin::diagnosis::RecoveryRequest;
use zonemq_operator::{AdminRequest, Answer, Progress, Recovered, RecoveryError, Session, Transport};

use super::operator::{Operator, Request};
use crate::cluster::HostIndex;
use crate::cluster::admin_client::as_answer;
use crate::script::Scripted;

/// Recovers through this node. `watch` may run the simulation and inject faults, and its error ends the recovery.
pub(super) fn recover<S: AsRef<Operator> + AsMut<Operator>>(
    script: &mut S,
    node: HostIndex,
    request: &RecoveryRequest,
    watch: impl FnMut(&mut S, Progress<'_>) -> anyhow::Result<()>,
) -> Result<Recovered, RecoveryError<anyhow::Error>> {
    let mut session = ScriptedSession { script, node, watch };
    let recovery = pin!(zonemq_operator::recover(&mut session, request));
    // The session runs the simulation instead of waiting for it, so one poll is enough.
    match recovery.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => Err(RecoveryError::Session(anyhow!("the recovery waits outside of the simulation"))),
    }
}

impl AsRef<Operator> for Operator {
    fn as_ref(&self) -> &Operator {
        self
    }
}

impl AsMut<Operator> for Operator {
    fn as_mut(&mut self) -> &mut Operator {
        self
    }
}

struct ScriptedSession<'s, S, W> {
    script: &'s mut S,
    node: HostIndex,
    watch: W,
}

impl<S: AsMut<Operator>, W> Transport for ScriptedSession<'_, S, W> {
    type Error = anyhow::Error;

    async fn send(&mut self, request: &AdminRequest) -> anyhow::Result<Answer> {
        let request = Request::Admin(request.clone());
        let response = self.script.as_mut().ask(self.node, request)?;
        as_answer(response.and_then(|it| Ok(it.as_str().context("a response is text")?.to_owned())))
    }
}

impl<S, W> Session for ScriptedSession<'_, S, W>
where
    S: AsRef<Operator> + AsMut<Operator>,
    W: FnMut(&mut S, Progress<'_>) -> anyhow::Result<()>,
{
    fn now(&self) -> Duration {
        <S as AsRef<Operator>>::as_ref(self.script).now()
    }

    async fn pause(&mut self, time: Duration) -> anyhow::Result<()> {
        self.script.as_mut().pass(time)
    }

    fn show(&mut self, progress: Progress<'_>) -> anyhow::Result<()> {
        (self.watch)(self.script, progress)
    }

    fn confirm(&mut self) -> anyhow::Result<bool> {
        Ok(true)
    }
}
