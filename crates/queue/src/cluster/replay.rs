//! How the rules versions below [`RulesVersion::OLDEST_SERVED`] differ. These versions are used only to replay old
//! entries.
//!
//! A log cannot be converted when it is opened: a starting node does not know which of its entries are committed, and a
//! lagging follower gets old entries from its leader long after its start. So the state machine applies each entry
//! under the rules of its time. `tests/replay` pins the results.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

use super::rules::RulesVersion;

impl RulesVersion {
    /// Whether queues match SQS in details that differed in the first release.
    pub(crate) fn match_sqs_exactly(self) -> bool {
        self.0 >= 3
    }

    /// Whether an HTTP endpoint can restore a subscription that has ended.
    pub(crate) fn keep_ended_subscriptions(self) -> bool {
        self.0 >= 6
    }

    /// Whether a new delay of a FIFO queue applies to messages that are already delayed.
    pub(crate) fn applies_new_delay_to_delayed_messages(self) -> bool {
        self.0 >= 8
    }

    /// Whether `exists` in a filter policy treats missing and empty values as SNS does.
    pub(crate) fn filter_missing_values(self) -> bool {
        self.0 >= 8
    }

    /// Whether subscriptions of HTTP endpoints store the URL of the service, get a new token when they end, and can
    /// be protected by `AuthenticateOnUnsubscribe`.
    pub(crate) fn supports_subscription_links(self) -> bool {
        self.0 >= 8
    }

    /// Whether a new version of a contract may also add optional properties to its definitions.
    pub(crate) fn extend_definitions(self) -> bool {
        self.0 >= 8
    }

    /// Whether CancelMessageMoveTask distinguishes a deleted source queue from an unknown task.
    pub(crate) fn reports_deleted_move_source(self) -> bool {
        self.0 >= 8
    }

    /// Whether policies are evaluated with [all condition keys](crate::cluster::legacy_policies).
    pub(crate) fn supports_all_condition_keys(self) -> bool {
        self.0 >= 8
    }

    /// Whether new access policies may have AWS partitions other than `aws` in ARNs, default values of variables, and
    /// condition keys that requests never have.
    pub(crate) fn supports_partitions(self) -> bool {
        self.0 >= 10
    }

    /// Whether ConfirmSubscription accepts a token with the ARN of any topic in its region.
    pub(crate) fn confirm_by_region(self) -> bool {
        self.0 >= 10
    }

    /// Whether access keys have a [revision](crate::cluster::access_keys::AccessKeys::revision).
    pub(crate) fn count_key_changes(self) -> bool {
        self.0 >= 11
    }

    /// Whether a FIFO queue deduplicates the copy of a published message by the time of the publish.
    pub(crate) fn deduplicate_by_publish_time(self) -> bool {
        self.0 >= 11
    }

    /// Whether there is room for a session for each long poll.
    pub(crate) fn has_session_per_long_poll(self) -> bool {
        self.0 >= 11
    }

    /// Whether the origin of a message for a spread FIFO queue delivers it to the owner of its message group itself,
    /// instead of having the home forward it.
    pub(crate) fn deliver_to_owners(self) -> bool {
        self.0 >= 13
    }

    /// Whether a home that a recovery has set back takes the newer settings of a partition.
    pub(crate) fn restore_newest_settings(self) -> bool {
        self.0 >= 13
    }

    /// Whether origins send through the home of a spread FIFO queue until the home
    /// [has stopped forwarding](crate::spread::Spread::has_stopped_forwarding).
    pub(crate) fn wait_for_forwarding_home(self) -> bool {
        self.0 >= 14
    }

    /// Whether a dead letter in a standard queue records when it arrived there.
    pub(crate) fn records_dead_letter_arrival(self) -> bool {
        self.0 >= 14
    }

    /// Whether the log holds the leader's [`Decisions`](crate::command::Decisions). Under earlier rules, each node
    /// evaluates the filter policies when it applies a publish, and a queue's access policy never blocks a topic.
    pub(crate) fn log_decisions(self) -> bool {
        self.0 >= 17
    }

    /// Whether the acknowledgement of a channel names the copies that FIFO queues have dropped as duplicates.
    pub(crate) fn acknowledge_duplicates(self) -> bool {
        self.0 >= 17
    }

    /// Whether the subscription of a Lambda function is confirmed from the start.
    pub(crate) fn confirm_functions(self) -> bool {
        self.0 >= 17
    }

    /// Whether each deleted queue, and the move tasks of each queue, are parts of their own in a snapshot.
    pub(crate) fn split_snapshot_metadata(self) -> bool {
        self.0 >= 17
    }

    /// Whether every queue with a `Deny` is [guarded](crate::queues::withdrawn_grants). Under earlier rules, a queue
    /// becomes guarded only when its policy is changed.
    pub(crate) fn guard_every_deny(self) -> bool {
        self.0 >= 18
    }
}
