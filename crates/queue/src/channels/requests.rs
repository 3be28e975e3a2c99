//! Applies the commands that nodes propose about a queue group, checks that commands have reached the right group, and
//! marks the replies that must wait for channels.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

use std::collections::BTreeMap;

use zonemq_bug_injection::{Bug, is_injected};

use super::protocol::GroupCommand;
use crate::command::{Command, Event, Outcome, Reply, Sending};
use crate::directory::Directory;
use crate::ids::{GroupId, QueueKey};
use crate::message::ContentLocation;
use crate::state::{Context, State};

impl State {
    pub(crate) fn apply_to_group(
        &mut self,
        command: &GroupCommand,
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        match command {
            GroupCommand::SetDirectory { .. } | GroupCommand::BeginDirectory if self.channels.are_used() => {}
            GroupCommand::BeginDirectory => self.begin_directory(),
            GroupCommand::SetDirectory { group, directory } => {
                self.channels.group = *group;
                self.channels.directory = directory.clone();
            }
            GroupCommand::Acknowledge(acknowledgement) => self.acknowledge(acknowledgement, context),
            GroupCommand::QueueFound(queue) => self.channels.note_found(queue),
            GroupCommand::RequireKeys { from, to } => {
                if self.channels.required_keys == *from {
                    self.channels.required_keys = *to;
                }
            }
            GroupCommand::FollowClock(millis) => {
                self.clock.follow(*millis);
                context.events.push(Event::ClockAdvanced);
            }
            GroupCommand::SetSpreading(spreading) => self.spread.spreading = Some(*spreading),
            GroupCommand::InitSpreading(spreading) => {
                self.spread.spreading.get_or_insert(*spreading);
            }
            GroupCommand::Spread(queue) => self.spread_queue(queue, context)?,
            GroupCommand::EndHandOver(queue, id) => self.end_hand_over(queue, *id, context),
            GroupCommand::RestoreSpread(queue, known) => {
                self.restore_spread(queue, known.as_ref(), context);
            }
        }
        Ok(Outcome::Done)
    }

    /// Puts the directory into force in the cluster's own group. Existing queues and topics stay in this group. So do
    /// the names of recently deleted queues, whose cooldown only this group knows.
    fn begin_directory(&mut self) {
        let Some(queue_groups) = self.members.finish_bootstrap() else {
            return;
        };
        let queues = self.catalog.names_in_use().filter(|it| !it.is_outbox());
        let topics = self.topics.iter().map(|(topic, _)| topic);
        self.channels.directory = Directory::with_pinned_names(queue_groups, queues, topics);
    }

    /// In a queue group: the revision of the access keys that its leader must know before it serves requests.
    pub fn required_keys(&self) -> u64 {
        self.channels.required_keys
    }

    /// The directory, as far as this group knows it.
    pub fn directory(&self) -> &Directory {
        &self.channels.directory
    }

    /// Whether a command was sent here although another group must execute it.
    pub fn is_misdirected(&self, command: &Command) -> bool {
        let home = || command.group(self.directory());
        self.channels.are_used()
            && home().is_some_and(|home| home != self.channels.group)
            && !self.confirms_own_subscription(command)
            && !self.is_for_own_partition(command)
            && !is_injected(Bug::DirectoryDisagrees)
    }

    /// Whether this group may execute the command as a guest, on its partition of a spread queue. Only the home changes
    /// the settings.
    fn is_for_own_partition(&self, command: &Command) -> bool {
        !command.is_copied()
            && !matches!(command, Command::CreateQueue { .. })
            && command.queue().is_some_and(|queue| self.is_guest(queue))
    }

    /// Whether this is a ConfirmSubscription whose token this group knows. The token decides, whichever topic the
    /// request names.
    fn confirms_own_subscription(&self, command: &Command) -> bool {
        let token = command.confirmation_token();
        token.is_some_and(|token| self.cluster.rules.confirm_by_region() && self.topics.topic_of_token(token).is_some())
    }

    /// Whether a queue of this name belongs to this group.
    pub fn is_home_of(&self, queue: &QueueKey) -> bool {
        self.channels.other_group_of(queue).is_none()
    }
}

impl Sending<ContentLocation> {
    /// Wraps the outcome of a client's command in [`Outcome::Sending`] if its `events` show that it has appended items
    /// to channels.
    pub(crate) fn wrap(
        outcome: Outcome<ContentLocation>,
        command: &Command,
        events: &[Event],
    ) -> Outcome<ContentLocation> {
        let ends = events.iter().filter_map(|event| match event {
            Event::Appended { to, end } => Some((*to, *end)),
            _ => None,
        });
        let ends: BTreeMap<GroupId, u64> = ends.collect();
        let is_internal = match command {
            Command::Group(command) => !matches!(**command, GroupCommand::Spread(_)),
            Command::MoveMessages { .. } | Command::Deliver(_) => true,
            _ => false,
        };
        if ends.is_empty() || is_internal {
            return outcome;
        }
        Outcome::Sending(Box::new(Sending { outcome, ends }))
    }
}
