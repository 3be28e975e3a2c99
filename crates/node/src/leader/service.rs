//! The leader's service: checks each request against policies, memory and disk space, and proposes it to the group's
//! log.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use futures_util::FutureExt;
use tokio::sync::{Notify, mpsc};
use zonemq_edge::admission::Admission;
use zonemq_edge::body_memory::BodyMemory;
use zonemq_queue::channels::GroupCommand;
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Command, CommandError, Event, Outcome, Reply, Request};
use zonemq_queue::ids::RequestId;
use zonemq_queue::message::{Content, ContentLocation};
use zonemq_queue::state::State;
use zonemq_raft::{CopyState, EntryEvents, Group, Leadership, ProposeError};
use zonemq_requests::Session;

use super::arrivals::Arrivals;
use super::bootstrap_barrier::BootstrapBarrier;
use super::filter_gate::FilterGate;
use super::long_polling::Waiters;
use super::protocol::{LeaderReply, LeaderRequest};
use super::send_load::SendLoad;
use super::topic_contracts::ContractChecker;
use super::topic_filters::FilterEvaluator;
use crate::config::Authentication;
use crate::encryption::message_bodies::Encryption;
use crate::mistakes::Mistakes;
use crate::policies::authorizer::{Authorizer, States};
use crate::policies::new_policy::NewPolicy;
use crate::space::disk::DiskMonitor;
use crate::space::memory::MemoryMonitor;
use crate::space::slowdown::Slowdown;
use crate::statistics::message_counts::{CountedRequest, MessageCounters};
use crate::statistics::partition_readings::PartitionReadings;
use crate::statistics::queue_history::QueueHistory;
use crate::statistics::terms::Terms;
use crate::statistics::topic_counts::TopicCounts;

/// The free disk space and memory of the cluster, by which a leader refuses or slows down sends.
#[derive(Clone, Debug)]
pub(crate) struct Capacity {
    pub(crate) disk_monitor: DiskMonitor,
    /// Whether too few voters of this queue group have free space.
    pub(crate) lacks_disk_space: Arc<AtomicBool>,
    pub(crate) memory: Arc<MemoryMonitor>,
    pub(crate) slowdown: Arc<Slowdown>,
}

/// The statistics of one group that this node keeps in memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct Statistics {
    pub(crate) message_counters: MessageCounters,
    pub(crate) queue_history: QueueHistory,
    pub(crate) topic_counts: Arc<TopicCounts>,
    pub(crate) terms: Arc<Terms>,
}

/// Serves requests for one Raft group while this node leads.
#[derive(Clone, Debug)]
pub(crate) struct LeaderService {
    pub(crate) group: Arc<Group>,
    pub(crate) session: Arc<Session>,
    /// For a queue group: this node's replica of the cluster's own group, which it follows.
    pub(crate) cluster_group: Option<Arc<Group>>,
    pub(crate) arrivals: Arrivals,
    pub(crate) waiters: Waiters,
    /// Wakes the driver of message move tasks.
    pub(crate) move_task_started: Arc<Notify>,
    pub(crate) space: Capacity,
    /// The memory budget for received messages that this node reads as a leader, until they have left for their
    /// client's node.
    pub(crate) replies: BodyMemory,
    pub(crate) statistics: Statistics,
    /// Logs hints about clients' mistakes. Shared by all groups of the node.
    pub(crate) mistakes: Arc<Mistakes>,
    pub(crate) partition_readings: PartitionReadings,
    pub(crate) send_load: Arc<SendLoad>,
    pub(crate) admission: Admission,
    pub(crate) contracts: ContractChecker,
    pub(crate) filters: FilterEvaluator,
    pub(crate) filter_gate: FilterGate,
    pub(crate) bootstrap_barrier: BootstrapBarrier,
    pub(crate) authentication: Authentication,
    pub(crate) authorizer: Authorizer,
    pub(crate) encryption: Encryption,
    /// The last term in which this node led, and had applied all entries of its predecessors.
    pub(crate) current_in_term: Arc<AtomicU64>,
    /// For a queue group: the highest entry of the cluster's own group that this node was asked to catch up with.
    pub(crate) awaited_entry: Arc<AtomicU64>,
}

impl LeaderService {
    /// Executes a request, and counts the messages in it. Fails if the request needs the leader, and this node does not
    /// lead or stops leading.
    pub(crate) async fn serve(&self, mut request: LeaderRequest) -> Result<LeaderReply, ProposeError> {
        if let Some(cluster) = &self.cluster_group {
            if let LeaderRequest::CatchUp(index) = request {
                self.awaited_entry.fetch_max(index, Relaxed);
                Box::pin(cluster.until_applied(index)).await;
            }
            Box::pin(self.prepare_queue_group(cluster)).await?;
            self.refuse_if_set_back(request.queue())?;
        } else if self.step_to_served_rules().is_some() {
            Box::pin(self.raise_to_served_rules()).await?;
        }
        if let Some(request) = request.proposal_mut().filter(|it| it.id.is_resumable()) {
            self.choose_id(request).await?;
        }
        let is_part = matches!(request, LeaderRequest::ExecutePart(..));
        let mut known = None;
        let (by, mut request) = match request {
            LeaderRequest::Execute(request) => (None, request),
            LeaderRequest::ExecuteFor(by, request) => (Some(by), request),
            LeaderRequest::ExecutePart(by, request) => (by, request),
            LeaderRequest::ToPartition(spread, by, request) => {
                known = Some(spread);
                (by, request)
            }
            // Boxed, so that the future of a send is smaller than that of a waiting receiver.
            LeaderRequest::Wait(wait) => return Box::pin(self.wait(*wait)).await,
            LeaderRequest::LongPoll(poll) => return Box::pin(self.long_poll(*poll)).await,
            LeaderRequest::Check(by, command) => return Box::pin(self.check(by, command)).await,
            LeaderRequest::AwaitChannels(queue, groups) => {
                return Box::pin(self.await_channels(&queue, groups)).await;
            }
            LeaderRequest::CatchUp(_) => {
                self.confirm_leadership().await?;
                return Ok(LeaderReply::Applied(self.group.applied_index()));
            }
        };
        if !is_part && request.command.spans_groups() && self.has_directory().await? {
            return Ok(LeaderReply::Done(Err(CommandError::NeedsDirectory)));
        }
        // Messages from another group.
        if let Command::Deliver(delivery) = &request.command {
            self.refuse_delivery_if_set_back(delivery)?;
            if !is_part && self.lacks_partition_for(delivery) {
                return Ok(LeaderReply::Done(Err(CommandError::QueueDoesNotExist)));
            }
            self.ensure_current().await?;
        }
        // Access policies apply only to callers whose signature was verified.
        let policies_apply = by.as_ref().is_some_and(|by| by.verified.is_some());
        if policies_apply {
            self.ensure_current().await?;
        }
        if let Some(by) = by {
            if let Some(refusal) = self.refusal(&by, &request.command)
                && (!policies_apply || Box::pin(self.may_deny(request.id)).await?)
            {
                return Ok(LeaderReply::Done(Err(refusal)));
            }
            let changes = request.command.changes_queues();
            request.requester = changes.then(|| Box::new(by.for_the_log()));
        }
        if (policies_apply || matches!(request.command, Command::AccessKey(_)))
            && let Some(policy) = NewPolicy::of(&request.command)
        {
            policy.warn();
        }
        if known.is_some() || self.may_need_partitions(&request.command) {
            let known = known.as_deref().copied();
            if let Some(reply) = Box::pin(self.reply_of_partition(known, &request)).await? {
                return Ok(LeaderReply::Done(reply));
            }
        }
        if matches!(request.command, Command::Publish { .. }) {
            // Boxed, so that the future of a send stays small.
            return Box::pin(self.publish(request)).await.map(LeaderReply::Done);
        }
        // Checked before the load is measured, so that a queue whose sends are slowed down does not count as busy.
        if let Some(refusal) = self.refusal_for_memory(&request).await? {
            return Ok(LeaderReply::Done(Err(refusal)));
        }
        self.statistics.topic_counts.forget_if_deleted_by(&request.command);
        let counted = self.counted(&request.command);
        let watched = known.is_none().then(|| self.send_load.begin(&request.command)).flatten();
        let reply = self.execute(request, known.is_some()).await?;
        if let Some(send) = watched {
            self.send_load.end(*send);
        }
        if let (Some(counted), LeaderReply::Done(reply)) = (counted, &reply) {
            let now = self.group.time().now();
            self.statistics.message_counters.count(counted, reply, now);
        }
        Ok(reply)
    }

    fn step_to_served_rules(&self) -> Option<RulesVersion> {
        self.group.read(|it| it.cluster().step_to_served_rules())
    }

    /// Raises the rules of a new cluster, or of the data of an old release, since no request is served under them.
    async fn raise_to_served_rules(&self) -> Result<(), ProposeError> {
        while let Some(to) = self.step_to_served_rules() {
            self.propose_own(Command::RaiseRules { to }).await?;
            if to == RulesVersion::OLDEST_SERVED && !self.group.read(State::is_new) {
                tracing::warn!(
                    rules = to.0,
                    "the oldest rules that this release serves are put in force, whatever --raise-rules says: a node \
                     that does not know them stops"
                );
            }
        }
        Ok(())
    }

    /// Whether a request that the policies do not allow may be denied. It may not if an earlier attempt was executed
    /// while they allowed it: then the request gets that stored reply.
    pub(super) async fn may_deny(&self, id: RequestId) -> Result<bool, ProposeError> {
        // A deposed leader does not know of a permission that its successor has added.
        self.confirm_leadership().await?;
        let logged = self.group.status().last_log_index;
        self.group.until_applied(logged).await;
        // The id of a resumable receive comes from outside of the nodes, and so proves nothing about the caller.
        Ok(id.is_resumable() || !self.has_reply(id))
    }

    pub(super) fn counted(&self, command: &Command) -> Option<CountedRequest> {
        self.statistics
            .message_counters
            .request(command, |queue| self.group.read(|state| state.visibility_timeout(queue)))
    }

    /// Whether the cluster has queue groups. A new leader knows that only after it has applied the entries of its
    /// predecessor.
    async fn has_directory(&self) -> Result<bool, ProposeError> {
        self.ensure_current().await?;
        Ok(self.group.read(|state| state.directory().is_in_force()))
    }

    /// Whether this replica has all that it needs to serve as the leader.
    pub(crate) fn is_complete(&self) -> bool {
        let status = self.group.status();
        status.copy == CopyState::Complete
            && status.knows_committed
            && !self.waits_for_cluster()
            && !self.is_cut_off_from_change()
    }

    /// Whether sends are rejected if this node leads. A full log on this node counts at once, without waiting for the
    /// next check of the disks.
    pub(crate) fn refuses_sends(&self) -> bool {
        match self.cluster_group {
            None => self.space.disk_monitor.are_sends_refused(true),
            Some(_) => self.space.lacks_disk_space.load(Relaxed) || self.space.disk_monitor.is_log_full(),
        }
    }

    /// Starts `work` whenever this node begins to lead, and cancels it when it stops. Returns when the group ends.
    pub(crate) async fn while_leading<F: Future<Output = ()>>(&self, me: u64, work: impl Fn() -> F) {
        let mut leadership = self.group.leadership();
        let leads = |now: &Leadership| now.leader == Some(me);
        while leadership.wait_for(leads).await.is_ok() {
            let has_ended = leadership.wait_for(|now| !leads(now)).map(|it| it.is_err());
            tokio::select! {
                () = work() => {}
                has_ended = has_ended => if has_ended { return },
            }
        }
    }

    /// Wakes receivers and the tasks of channels as batches are applied and as time passes. While this node leads, also
    /// counts messages that queues get from topics and from each other.
    pub(crate) async fn wake_receivers(self: Arc<Self>, me: u64, events: mpsc::Receiver<EntryEvents>) {
        let leadership = self.group.leadership();
        let count = |entry: &mut EntryEvents| {
            if entry.is_proposed_here {
                self.filters.explain(&mut entry.events);
            }
            let events = &entry.events;
            for event in events {
                if let Event::Appended { to, .. } = event {
                    self.arrivals.note_appended(*to);
                }
            }
            if leadership.borrow().leader == Some(me) {
                self.arrivals.count_dropped(events, &self.mistakes);
            }
            if entry.is_proposed_here {
                let now = self.group.time().now();
                let pending = |report: &_| self.pending_subscriptions(report);
                self.statistics.message_counters.count_applied(events, now, pending);
                self.statistics.topic_counts.count(events, now, &self.mistakes);
            }
        };
        let waiters = self.waiters.clone();
        let time = self.group.time().clone();
        let readiness = |queue: &_| self.readiness(queue);
        waiters.run(time, events, count, readiness).await;
    }

    /// The decrypted content of a message, or why it cannot be read.
    pub(crate) async fn content_of(&self, location: ContentLocation) -> Result<Content, String> {
        let mut content = self.group.content_at(location).await?;
        let decrypted = self.encryption.decrypt(&mut content);
        decrypted.map_err(|why| format!("it is encrypted: {why}"))?;
        Ok(content)
    }

    /// Rejects commands that policies do not allow, as far as this node knows them.
    pub(crate) fn allows(&self, by: &Requester, command: &Command) -> Result<(), CommandError> {
        let now = self.group.time().now();
        self.read_with_keys(|states| self.authorizer.check(states, by, command, now))
    }

    /// The error for a command that the policies do not allow here, or `None` if they do.
    pub(super) fn refusal(&self, by: &Requester, command: &Command) -> Option<CommandError> {
        let refusal = self.allows(by, command).err()?;
        // Another group has the policy that may allow it.
        let is_misdirected = self.group.read(|state| state.is_misdirected(command));
        Some(if is_misdirected { CommandError::NeedsDirectory } else { refusal })
    }

    /// Calls `read` with the state of this group, and the state of the cluster's own group, which has the access keys.
    pub(crate) fn read_with_keys<T>(&self, read: impl FnOnce(States<'_>) -> T) -> T {
        self.group.read(|resources| match &self.cluster_group {
            None => read(resources.into()),
            Some(it) => it.read(|keys| read(States { resources, keys })),
        })
    }

    /// Checks a command's permissions and referenced queues without executing it. Only a confirmed leader knows all of
    /// them.
    async fn check(&self, by: Option<Box<Requester>>, command: Box<Command>) -> Result<LeaderReply, ProposeError> {
        self.confirm_leadership().await?;
        let allowed = by.map_or(Ok(()), |by| self.allows(&by, &command));
        let now = self.group.time().now();
        let checked = || self.group.read(|state| state.check_references(&command, now));
        Ok(LeaderReply::Done(allowed.and_then(|()| checked())))
    }

    /// Waits briefly until the messages that a command has sent to other groups have arrived, and returns the reply for
    /// the client.
    pub(super) async fn after_arrival<C>(&self, reply: Reply<C>) -> Reply<C> {
        let Ok(Outcome::Sending(sending)) = reply else {
            return reply;
        };
        Box::pin(self.arrivals.wait_for(&sending.ends)).await;
        Ok(sending.outcome)
    }

    async fn execute(&self, request: Box<Request>, is_partition: bool) -> Result<LeaderReply, ProposeError> {
        match &request.command {
            Command::Deliver(delivery) if delivery.has_only_spread_changes() => {
                let reply = self.propose(request).await;
                self.move_task_started.notify_one();
                reply.map(LeaderReply::Done)
            }
            Command::SendMessages { .. } | Command::Deliver(_) if self.refuses_sends() => {
                Ok(LeaderReply::Done(Err(CommandError::StorageFull)))
            }
            Command::SendMessages { queue, .. } => {
                if self.encryption.may_lack_key_of(queue, &self.group) {
                    Box::pin(self.ensure_current()).await?;
                }
                self.propose(request).await.map(LeaderReply::Done)
            }
            // Boxed, so that the future of a send is smaller than that of a receive.
            Command::ReceiveMessages { .. } => Box::pin(self.receive(request, is_partition)).await,
            Command::DeleteMessages { .. } if request.id.is_resumable() => Box::pin(self.fence(request)).await,
            command if !command.changes_state() => Box::pin(self.read(request)).await.map(LeaderReply::Done),
            Command::CreateQueue { .. } | Command::Topic(_) => {
                self.bootstrap_barrier.wait(&self.group).await;
                if request.command.topic().is_some() {
                    Box::pin(self.filter_gate.admit_change()).await;
                }
                let queue = request.command.queue().cloned();
                let reply = self.propose(request).await?;
                Box::pin(self.spread_if_all_are(queue)).await?;
                Ok(LeaderReply::Done(reply))
            }
            command if command.is_copied() => Box::pin(self.change_queue(request)).await.map(LeaderReply::Done),
            Command::Group(command) if let GroupCommand::Spread(queue) = &**command => {
                let spreading = self.spread_on_request(queue.clone(), request);
                Box::pin(spreading).await.map(LeaderReply::Done)
            }
            Command::ReturnDeadLetters { .. } => {
                let reply = self.propose(request).await?;
                Ok(LeaderReply::Done(Box::pin(self.after_arrival(reply)).await))
            }
            _ => match self.propose(request).await? {
                reply @ Ok(Outcome::Sending(_)) => Ok(LeaderReply::Done(Box::pin(self.after_copies(reply)).await)),
                reply => Ok(LeaderReply::Done(reply)),
            },
        }
    }

    /// Waits until a new leader has applied all that its predecessors acknowledged. After a restart, its state is that of
    /// its last snapshot until then.
    pub(super) async fn ensure_current(&self) -> Result<(), ProposeError> {
        let term = self.group.term();
        if self.current_in_term.load(Relaxed) < term {
            self.confirm_leadership().await?;
            self.current_in_term.store(term, Relaxed);
        }
        Ok(())
    }

    /// Fails unless a majority confirms that this node still leads. An answer without a log entry, such as an empty
    /// receive, needs that if a deposed leader could get it wrong.
    pub(super) fn confirm_leadership(&self) -> impl Future<Output = Result<(), ProposeError>> {
        self.confirm_leadership_within(Duration::ZERO)
    }

    /// Like [`confirm_leadership`](Self::confirm_leadership), for a request that may wait up to `delay` to share the round
    /// of heartbeats with others.
    pub(super) async fn confirm_leadership_within(&self, delay: Duration) -> Result<(), ProposeError> {
        // Boxed, since a waiting receiver does not need it yet.
        if Box::pin(self.group.confirm_leadership_within(delay)).await {
            Ok(())
        } else {
            Err(ProposeError::NotLeader { leader: None })
        }
    }
}
