//! The replicated state of a Raft group, and how commands are applied to it.
//!
//! [`State::apply`] executes the commands of a batch one by one. The commands themselves are implemented by subject:
//! `queues/lifecycle.rs`, `messages/requests.rs`, `messages/redrive.rs`, `topics/requests.rs` and `channels.rs`.
//!
//! The [glossary](crate#glossary) explains *batch*, *channel*, *partition*, *rules* and *stamp*.

mod backup;
pub(crate) mod clock;
pub mod garbage;
pub mod hash;
pub mod inspect;
mod memory;
mod queries;
mod reads;
pub(crate) mod sessions;
pub(crate) mod skipped_time;
pub mod snapshot;
pub(crate) mod work_budget;

use std::sync::Arc;

use zonemq_bug_injection::{Bug, is_injected};

use crate::channels::Channels;
use crate::cluster::access_keys::{AccessKeyCommand, AccessKeys};
use crate::cluster::legacy_policies::{LegacyPolicies, PolicyOf};
use crate::cluster::members::Members;
use crate::cluster::rules::{Cluster, RulesVersion};
use crate::collections::paged_map::PagedMap;
use crate::command::{Applied, Batch, Command, CommandError, Decisions, Event, Outcome, Reply, Sending};
use crate::ids::{MessageId, QueueKey, RequestId};
use crate::message::{ContentLocation, LoggedMessage};
use crate::messages::partition::Partitions;
use crate::messages::redrive::move_task::MoveTasks;
use crate::queues::access_policy::Permission;
use crate::queues::catalog::Catalog;
use crate::queues::withdrawn_grants::WithdrawnGrants;
use crate::spread::SpreadQueues;
use crate::state::clock::QueueClock;
use crate::state::garbage::Garbage;
use crate::state::hash::stable_hash;
use crate::state::sessions::Sessions;
use crate::state::skipped_time::SkippedTime;
use crate::state::work_budget::WorkBudget;
use crate::time::Millis;
use crate::topics::Topics;
use crate::topics::published::Recipient;

pub use queries::Readiness;

/// The state of one Raft group. The same batches in the same order give the same state on every replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct State {
    pub(crate) clock: QueueClock,
    pub(crate) skipped: SkippedTime,
    pub(crate) catalog: Catalog,
    /// The messages: one partition for each queue of the catalog.
    pub(crate) partitions: Partitions,
    pub(crate) move_tasks: MoveTasks,
    pub(crate) sessions: Sessions,
    pub(crate) cluster: Cluster,
    pub(crate) topics: Topics,
    pub(crate) access_keys: AccessKeys,
    pub(crate) members: Members,
    /// The access policies that were set before rules 8, and are evaluated in a compatible way.
    pub(crate) legacy_policies: LegacyPolicies,
    /// The access policies that were set before rules 10, when all ARNs began with `arn:aws:`.
    pub(crate) policies_without_partitions: LegacyPolicies,
    pub(crate) channels: Channels,
    pub(crate) spread: SpreadQueues,
    /// The queues whose access policies can stop topics.
    pub(crate) guarded_queues: PagedMap<QueueKey, Arc<WithdrawnGrants>>,
}

/// The context of a command: its inputs besides its parameters, and where it reports events.
pub(crate) struct Context<'b> {
    /// Random bits of the batch.
    pub(crate) nonce: u128,
    pub(crate) request: RequestId,
    /// The position of the request in the batch.
    pub(crate) ordinal: usize,
    /// The ids and content locations of the messages that the request sends.
    pub(crate) logged: &'b [LoggedMessage],
    /// See [`Request::max_bytes`](crate::command::Request::max_bytes).
    pub(crate) max_bytes: Option<u32>,
    pub(crate) decisions: Option<&'b Decisions>,
    pub(crate) events: &'b mut Vec<Event>,
    /// Takes the data of purged and deleted queues.
    pub(crate) garbage: &'b mut Garbage,
    pub(crate) budget: &'b mut WorkBudget,
}

impl Context<'_> {
    /// Reports that `count` messages of a queue have become receivable, which wakes long polls.
    pub(crate) fn report_visible(&mut self, queue: &QueueKey, count: u64) {
        self.report_visible_in(queue, count, || Arc::new(queue.clone()));
    }

    /// Like `report_visible`. `shared_key` returns the key for the event, and is called only if a new event is needed.
    fn report_visible_in(&mut self, queue: &QueueKey, count: u64, shared_key: impl FnOnce() -> Arc<QueueKey>) {
        if count == 0 {
            return;
        }
        // Many requests of a batch are about the same queue, so the count is added to the previous event if possible.
        // Events that do not concern long polls are skipped in that search.
        let mut earlier_events = self.events.iter_mut().rev();
        let concerns_long_polls =
            |event: &&mut Event| !matches!(event, Event::Published { .. } | Event::Moved(_) | Event::FannedOut(_));
        let last = earlier_events.find(concerns_long_polls);
        if let Some(Event::Visible { queue: last, count: total }) = last
            && **last == *queue
        {
            *total += count;
            return;
        }
        let queue = shared_key();
        self.events.push(Event::Visible { queue, count });
    }

    /// Reports that a topic has delivered a message to the queue, and that `visible` messages became receivable. The
    /// key is shared and not copied, because one publish can reach thousands of queues.
    pub(crate) fn report_published(&mut self, to: &Recipient, message: MessageId, original: MessageId, visible: u64) {
        let queue = &to.queue;
        self.events.push(Event::Published {
            queue: Arc::clone(queue),
            message,
            original,
            is_dead_letter: to.is_last_resort,
        });
        self.report_visible_in(queue, visible, || Arc::clone(queue));
    }

    /// Reports that a message of a queue will become visible when the leader's clock reaches `stamp`.
    pub(crate) fn report_visible_at(&mut self, queue: &QueueKey, stamp: Millis) {
        // All receives of a batch have the same time, and most have the same timeout, so repetitions are left out.
        if let Some(Event::VisibleAt { queue: last, stamp: at }) = self.events.last()
            && (*at, last) == (stamp, queue)
        {
            return;
        }
        self.events.push(Event::VisibleAt { queue: queue.clone(), stamp });
    }
}

impl State {
    /// The state that a snapshot stores. This is the whole state, unless a bug is injected.
    #[must_use]
    pub fn for_snapshot(mut self) -> State {
        if is_injected(Bug::SnapshotWithoutRequestIds) {
            self.sessions = Sessions::default();
        }
        if is_injected(Bug::SnapshotWithoutDeduplication) {
            self.partitions.forget_duplicates();
        }
        self
    }

    /// Applies a batch. `logged` has an element for each message that the batch sends, in order, including messages
    /// of requests that were already executed.
    pub fn apply(&mut self, batch: &Batch, logged: &[LoggedMessage]) -> Applied {
        let mut logged = logged;
        self.clock.stamp(batch.stamp);
        self.sessions.expire(self.clock.wall(), self.cluster.rules);
        let mut events = Vec::new();
        let mut garbage = Garbage::default();
        let mut budget = WorkBudget::for_one_batch();
        let replies = batch.requests.iter().enumerate();
        let replies = replies
            .map(|(ordinal, request)| {
                let logged = take_logged(&mut logged, &request.command);
                if let Some(reply) = self.sessions.reply_without_executing(self.clock.wall(), request) {
                    return reply;
                }
                let earlier_events = events.len();
                let context = &mut Context {
                    nonce: batch.nonce,
                    request: request.id,
                    ordinal,
                    logged,
                    max_bytes: request.max_bytes,
                    decisions: request.decisions.as_deref(),
                    events: &mut events,
                    garbage: &mut garbage,
                    budget: &mut budget,
                };
                let mut reply = self.execute(&request.command, context);
                if reply.is_ok() {
                    self.legacy_policies.note(&request.command);
                    self.policies_without_partitions.note(&request.command);
                }
                if reply.is_ok() && self.channels.are_used() {
                    self.copy_changes(&request.command, context);
                    let events = &events[earlier_events..];
                    reply = reply.map(|it| Sending::wrap(it, &request.command, events));
                }
                if is_worth_remembering(&request.command, &reply) {
                    self.sessions.remember(request, reply.clone());
                }
                reply
            })
            .collect();
        assert!(logged.is_empty(), "each is a message of the batch");
        Applied { replies, events, garbage }
    }

    fn apply_to_access_keys(&mut self, command: &AccessKeyCommand) -> Reply<ContentLocation> {
        let outcome = self.access_keys.apply(command, self.clock.now())?;
        let raises_revision = command.changes_state() && self.cluster.rules.count_key_changes();
        self.access_keys.revision += u64::from(raises_revision);
        Ok(outcome)
    }

    fn execute(&mut self, command: &Command, context: &mut Context<'_>) -> Reply<ContentLocation> {
        let now = self.clock.now();
        match command {
            _ if self.is_misdirected(command) => Err(CommandError::NeedsDirectory),
            _ if self.lacks_room_for_copies(command) => Err(CommandError::ChannelFull),
            Command::GetQueueUrl { .. }
            | Command::ListQueues { .. }
            | Command::ListQueueTags { .. }
            | Command::ListDeadLetterSourceQueues { .. }
            | Command::ListMessageMoveTasks { .. } => self.query(command).expect("`query` has each of these"),
            Command::CreateQueue { queue, attributes, tags, cooldown } => {
                self.create_queue(queue, attributes, tags, *cooldown)
            }
            Command::DeleteQueue { queue } => self.delete_queue(queue, context),
            Command::GetQueueAttributes { queue } => {
                self.maintained_partition(queue, context)?;
                self.describe_queue(queue)
            }
            Command::SetQueueAttributes { queue, changes } => self.set_attributes(queue, changes, context),
            Command::PurgeQueue { queue, cooldown } => self.purge_queue(queue, *cooldown, context),
            Command::SendMessages { queue, messages } => self.send(queue, messages, context),
            Command::ReceiveMessages { queue, max_messages, visibility_timeout, wait_time, attempt_id } => {
                self.receive(queue, *max_messages, *visibility_timeout, *wait_time, attempt_id.as_deref(), context)
            }
            Command::DeleteMessages { queue, handles } => self.delete_messages(queue, handles, context),
            Command::ChangeMessageVisibilities { queue, changes } => self.change_visibilities(queue, changes, context),
            Command::AdvanceClock { millis } => Ok(self.advance_clock(*millis, context)),
            Command::SkipTime { millis } => Ok(self.skip_time(*millis)),
            Command::TagQueue { queue, tags } => self.catalog.find_mut(queue)?.tag(tags),
            Command::UntagQueue { queue, keys } => {
                self.catalog.find_mut(queue)?.untag(keys);
                Ok(Outcome::Done)
            }
            Command::AddPermission { queue, label, accounts, actions } => {
                self.add_permission(queue, label, accounts, actions)
            }
            Command::RemovePermission { queue, label } => {
                let entry = self.catalog.find_mut(queue)?;
                entry.remove_permission(now, label)?;
                self.note_policy_change(queue);
                self.update_partition_attributes(queue)
            }
            Command::StartMessageMoveTask { source, destination, max_per_second } => {
                self.start_move_task(source, destination.as_deref(), *max_per_second, context)
            }
            Command::CancelMessageMoveTask { source, task } => self.cancel_move_task(source, *task),
            Command::MoveMessages { source, task } => self.move_messages(source, *task, context),
            Command::RegisterNode { node, build } => {
                self.cluster.register(*node, build, self.clock.wall());
                Ok(Outcome::Done)
            }
            Command::RaiseRules { to } => Ok(self.raise_rules(*to)),
            Command::Topic(command) => self.apply_to_topics(command, context),
            Command::Publish { topic, messages } => self.publish(topic, messages, context),
            Command::AccessKey(command) => self.apply_to_access_keys(command),
            Command::Member(command) => Ok(self.members.apply(command)?),
            Command::ReturnDeadLetters { queue, messages } => self.return_dead_letters(queue, messages, context),
            Command::DeleteMessagesById { queue, messages } => self.delete_by_id(queue, messages, context),
            Command::Group(command) => self.apply_to_group(command, context),
            Command::Deliver(delivery) => Ok(self.apply_delivery(delivery, context)),
        }
    }

    fn add_permission(
        &mut self,
        queue: &QueueKey,
        label: &str,
        accounts: &[String],
        actions: &[String],
    ) -> Reply<ContentLocation> {
        let partition = self.partition_in_policy(PolicyOf::Queue(queue), &queue.region);
        let permission = Permission { label, accounts, actions, partition };
        let entry = self.catalog.find_mut(queue)?;
        entry.add_permission(self.clock.now(), queue, permission)?;
        self.note_policy_change(queue);
        self.update_partition_attributes(queue)
    }

    fn advance_clock(&mut self, millis: u64, context: &mut Context<'_>) -> Outcome<ContentLocation> {
        self.clock.advance(millis);
        context.events.push(Event::ClockAdvanced);
        Outcome::ClockAdvanced(self.clock.now())
    }

    fn skip_time(&mut self, millis: u64) -> Outcome<ContentLocation> {
        self.skipped.add(self.clock.now(), millis);
        Outcome::Done
    }

    /// Switches to the rules version `to`, if that is the next step. If the new version evaluates access policies
    /// differently, the existing policies are recorded as [legacy policies](crate::cluster::legacy_policies).
    pub(crate) fn raise_rules(&mut self, to: RulesVersion) -> Outcome<ContentLocation> {
        let old_rules = self.cluster.rules;
        self.cluster.raise(to);
        let is_new_feature = |supports: fn(RulesVersion) -> bool| !supports(old_rules) && supports(self.cluster.rules);
        let existing_policies = || LegacyPolicies::of(&self.catalog, &self.topics, &self.access_keys);
        if is_new_feature(RulesVersion::supports_all_condition_keys) {
            self.legacy_policies = existing_policies();
        }
        if is_new_feature(RulesVersion::supports_partitions) {
            self.policies_without_partitions = existing_policies();
        }
        if is_new_feature(RulesVersion::guard_every_deny) {
            self.guard_stored_denials();
        }
        Outcome::Done
    }

    /// The current rules, and the build of each node.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// The nodes of the cluster.
    pub fn members(&self) -> &Members {
        &self.members
    }

    /// Access keys of clients, and the secrets of the cluster itself.
    pub fn access_keys(&self) -> &AccessKeys {
        &self.access_keys
    }

    /// All topics with their subscriptions.
    pub fn topics(&self) -> &Topics {
        &self.topics
    }

    /// A hash of the whole state, for comparing replicas. Equal states have equal hashes on every machine.
    pub fn hash(&self) -> u64 {
        stable_hash(self)
    }
}

/// Takes the elements for the messages that this command sends from the front of `logged`.
fn take_logged<'l>(logged: &mut &'l [LoggedMessage], command: &Command) -> &'l [LoggedMessage] {
    let (taken, rest) =
        logged.split_at_checked(command.new_messages()).unwrap_or_else(|| panic!("the log tells of each message"));
    *logged = rest;
    taken
}

/// Whether a retry must get this reply instead of being executed again. An empty receive has handed out nothing, and
/// its retry may find a message. A publish with outdated filter results is retried with new results. Channels recognize
/// repetitions themselves.
fn is_worth_remembering(command: &Command, reply: &Reply<ContentLocation>) -> bool {
    let found_nothing = matches!(reply, Ok(Outcome::Received(messages)) if messages.is_empty());
    let is_idempotent = matches!(command, Command::Group(_) | Command::Deliver(_));
    let is_outdated = matches!(reply, Err(CommandError::FiltersChanged));
    command.changes_state() && !found_nothing && !is_outdated && !is_idempotent
}
