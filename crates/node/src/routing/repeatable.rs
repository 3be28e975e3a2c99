//! A request other than a receive, which the regional router repeats at another node if its node fails.
//!
//! A group executes a request id once, and answers it with the stored reply afterwards. But an id names one command in one
//! group, while a request can make several commands, and another node may choose another partition. So the router's id
//! covers only the first command of a request, and only in the *home*, the group of its queue or topic:
//!
//! | command | first attempt | repeat |
//! |---|---|---|
//! | publish; send or visibility change in the home | under the router's id | under the same id |
//! | delete; read | under an id of the node | executed again, which does no harm |
//! | all others | under an id of the node | fails without being executed |
//!
//! A send to a spread queue belongs to the last row. Its repeat is therefore executed only if the home says that the
//! queue is not spread. A [late first attempt](super::spread_sightings) then goes to no other partition.

use tokio::time::Instant;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, CommandError, Reply};
use zonemq_queue::spread::Spread;
use zonemq_requests::{Lease, Repeatable, RequestIdentity};

use super::dispatcher::{Dispatcher, Unavailable};

impl Dispatcher {
    /// Executes a command for a spread queue. `identity` is from a regional router, which may have repeated the command.
    pub(super) async fn execute_outside_home(
        &self,
        command: &Command,
        requester: Option<&Requester>,
        identity: Option<&RequestIdentity>,
        spread: Spread,
        since: Instant,
    ) -> Result<Reply, Unavailable> {
        if let Some(identity @ RequestIdentity::Other(_)) = identity
            && identity.id_for(command).is_some()
            && let Some(lease) = Lease::current()
            && !is_injected(Bug::LateAttemptLeavesTheHome)
        {
            let admitted = self.groups.spread_sightings.admit(spread.id, &lease).await;
            admitted.map_err(|_| Unavailable::because("The regional router has given up this request."))?;
        }
        self.execute_spread(command, requester, identity, spread, since).await
    }

    /// Executes the command of a request that another node may have executed.
    pub(crate) async fn execute_repeat(
        &self,
        command: &Command,
        requester: Option<&Requester>,
        repeat: &Repeatable,
    ) -> Result<Reply, Unavailable> {
        if !command.changes_state() || matches!(command, Command::DeleteMessages { .. }) {
            return self.execute_borrowed(command, requester).await;
        }
        let refusal = || Unavailable::because(Repeatable::REFUSAL);
        let identity = RequestIdentity::Other(*repeat);
        identity.id_for(command).ok_or_else(refusal)?;
        if !self.groups.is_sharded() {
            // The first node may have known of queue groups that this one has yet to hear of.
            self.until_current(self.groups.of_cluster()).await?;
        }
        let directory = self.groups.directory();
        let home = self.home_in(directory, command);
        if directory.is_in_force() {
            if self.names_partitions(command) {
                return Err(refusal());
            }
            if let Command::SendMessages { queue, .. } = command
                && !is_injected(Bug::RepeatSkipsTheHome)
                && self.knows_as_spread(home, queue).await?
            {
                return Err(refusal());
            }
            if self.may_overtake(command) {
                self.await_channels(command).await?;
            }
        }
        let identity = (!is_injected(Bug::RepeatedUnderANewId)).then_some(&identity);
        let requester = requester.filter(|by| by.verified.is_some());
        let reply = self.execute_under(identity, home, command, requester).await?;
        if Spread::from_reply(&reply).is_some() || reply == Err(CommandError::NeedsDirectory) {
            return Err(refusal());
        }
        Ok(reply)
    }
}
