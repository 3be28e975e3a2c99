//! Answers commands that change nothing from the leader's state, so that they wait for no disk. A deposed leader would not
//! know the latest changes, so it first confirms its leadership by a new round of heartbeats (Raft's ReadIndex).

use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::cluster::access_keys::{AccessKeyCommand, AccessKeyError};
use zonemq_queue::command::{Command, CommandError, Outcome, Reply, Request};
use zonemq_raft::ProposeError;

use super::service::LeaderService;

impl LeaderService {
    /// Answers a command that changes nothing. It gets a log entry only if a delay, timeout or retention period must
    /// end first.
    pub(super) async fn read(&self, request: Box<Request>) -> Result<Reply, ProposeError> {
        if !is_injected(Bug::ReadNotConfirmed) {
            self.confirm_leadership().await?;
        }
        if let Command::AccessKey(command) = &request.command
            && let AccessKeyCommand::Get { id } = &**command
        {
            let key = self.group.read(|state| state.access_keys().get(id).cloned());
            let key = key.map(|key| Outcome::AccessKey(Box::new(key)));
            return Ok(key.ok_or(CommandError::from(AccessKeyError::DoesNotExist)));
        }
        let now = self.group.time().now();
        let reply = match self.group.read(|state| state.read(&request.command, now)) {
            Some(reply) => reply,
            None => self.propose(request).await?,
        };
        Ok(self.encryption.decrypt_reply(reply))
    }
}
