//! Rules versions: how entries are applied during and after a rolling upgrade.
//!
//! The same entry must give the same state on every node, even if some nodes run a newer build. So new behavior does
//! not depend on the build but on the rules version, which is part of the state. A command in the log raises it once
//! every node supports the next version. Code whose behavior differs between versions asks the methods of
//! [`RulesVersion`].
//!
//! No request is served under rules below [`RulesVersion::OLDEST_SERVED`], so those older versions matter only when
//! this crate replays old entries: see `replay.rs`.
//!
//! | rules | what changes | first release |
//! |---|---|---|
//! | 1 | | 0.1.0 |
//! | 2 | the log records the callers of management commands | 0.1.0 (`64b6da8`) |
//! | 3 | queues match SQS in more details: the order of message groups, receive counts of dead letters, the lifetime of receipt handles, and some errors | 0.1.0 (`64b6da8`) |
//! | 4 | topics | 0.1.0 (`64b6da8`) |
//! | 5 | access keys of clients | 0.1.0 (`64b6da8`) |
//! | 6 | secrets of the cluster, encrypted message bodies, and policies of access keys; a publish can have separate texts for HTTP endpoints, which can also restore an ended subscription | 0.1.0 (`64b6da8`) |
//! | 7 | nodes can join and leave | 0.1.0 (`64b6da8`) |
//! | 8 | content-based deduplication uses the SHA-256 of the plaintext body, whether or not the body is encrypted, and clusters of releases without encryption begin to encrypt bodies; a new delay of a FIFO queue applies to messages that are already delayed; filter policies treat missing and empty values as SNS does; links that are sent to HTTP endpoints use the URL at which the client reached the service, and an ended subscription gets a new token; ConfirmSubscription checks the topic and supports `AuthenticateOnUnsubscribe`; contracts may add optional properties to their definitions; CancelMessageMoveTask distinguishes a deleted queue from an unknown task; policies have more condition keys, and existing policies are marked, since they are evaluated with the old keys as well; single dead letters can be returned | 0.2.0 (`831a8668`) |
//! | 9 | a cluster can get queue groups | 0.2.0 (`831a8668`) |
//! | 10 | filter policies can have wildcards and nested match types; access policies can have all condition keys of AWS, default values of variables, and ARNs in the partition of their region, which AddPermission writes as well, and existing policies are marked, since they keep their decisions; ConfirmSubscription only checks the region of its topic | 0.2.0 (`a93fb7d2`) |
//! | 11 | changes of access keys are counted, and each queue group records the revision of the access keys that its leader must have; the deduplication interval of a FIFO queue begins with the publish, not with the arrival of its copy; each long poll has a session of its own, so far more sessions are kept; operators can delete messages by their ids | 0.2.0 (`a93fb7d2`) |
//! | 12 | queues can be spread over all queue groups | 0.2.0 (`a93fb7d2`) |
//! | 13 | a message for a spread FIFO queue stays in the channels of its origin until its owner has it; messages in a channel leave room for copies of settings; a home that was set back takes the newer settings of a partition | 0.3.0 |
//! | 14 | a message for a spread FIFO queue goes straight to its owner only once the home has said that it forwards no earlier ones; a dead letter keeps the time of its move; a receive can have a limit in bytes. Rules 12 can be raised to these in one step | 0.4.0 |
//! | 15 | time that the clock skips after a restart of all nodes does not count towards retention periods | 0.5.0 |
//! | 16 | e-mail addresses can be subscribed, and stay pending; waiting messages are stored packed, and count with their packed size, or as dead letters if their queue has a redrive policy | 0.5.0 |
//! | 17 | the log holds [the leader's decisions](crate::command::Decisions) about published messages, so their bodies stay encrypted, and the policy of a queue can stop a topic; acknowledgements of channels name duplicates; subscriptions of functions need no confirmation; snapshots have parts for deleted queues and move tasks | 0.7.0 |
//! | 18 | no leader reads from a lease, so followers replace a leader as soon as its process has ended; a send that a regional router repeats does not wait for the lease of its first attempt; every stored `Deny` of a queue applies to topics | 0.8.0 |
//! | 19 | a leader that a majority cannot reach gives way; routers on other machines must encrypt; CreateQueue refuses an existing queue with other tags; a queue file can pair FIFO and standard queues for dead letters; a contract can gain properties in any of its objects, unless its readers would reject them | 0.9.0 |
//! | 20, only in the simulator's build | message keys have gaps | |
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use zonemq_bug_injection::RULES_OF_SIMULATION;

use crate::time::Millis;

/// The newest rules version of the released build.
const RELEASED: u16 = 19;

/// A rules version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RulesVersion(pub u16);

impl Default for RulesVersion {
    fn default() -> RulesVersion {
        RulesVersion::FIRST
    }
}

impl RulesVersion {
    /// The rules of a state that does not name any.
    pub const FIRST: RulesVersion = RulesVersion(1);
    /// The rules of the last release. Entries of earlier rules are replayed, but no request is served under them.
    pub const OLDEST_SERVED: RulesVersion = RulesVersion(18);
    /// The newest rules that this build supports. The simulator's build has an additional version, so that raising
    /// the rules can be tested.
    pub const NEWEST: RulesVersion = RulesVersion(RELEASED + RULES_OF_SIMULATION);

    /// The next version.
    #[must_use]
    pub fn next(self) -> RulesVersion {
        RulesVersion(self.0.saturating_add(1))
    }

    /// The next version on the way from this one to `goal`. Rules 13 are skipped if possible, because the switch from
    /// 12 to 13 can reorder FIFO messages.
    #[must_use]
    pub fn step_towards(self, goal: RulesVersion) -> RulesVersion {
        if self.0 == 12 && goal.0 >= 14 { RulesVersion(14) } else { self.next() }
    }

    /// Whether every voter answers probes, by which a leader learns that requests do not reach it. A node of the last
    /// release would close the connection.
    pub fn has_probes(self) -> bool {
        self.0 >= 19
    }

    /// Whether CreateQueue fails for an existing queue that lacks one of the given tags.
    pub(crate) fn compares_queue_tags(self) -> bool {
        self.0 >= 19
    }

    /// Whether a FIFO queue can have a standard dead-letter queue, and the reverse, as in ElasticMQ. The SQS protocol
    /// still refuses such a pair.
    pub fn mixes_dead_letter_types(self) -> bool {
        self.0 >= 19
    }

    /// Whether the versions of a contract are compared in all subschemas.
    pub(crate) fn compares_all_subschemas(self) -> bool {
        self.0 >= 19
    }

    /// Whether each send skips a message key. Only the simulator's extra version does this, so that replicas that
    /// disagree on the rules get different states.
    pub(crate) fn leaves_gaps(self) -> bool {
        self.0 > RELEASED
    }
}

/// The build that a node runs.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Build {
    /// The name of the release.
    pub release: String,
    /// The newest rules version that the build supports.
    pub knows: RulesVersion,
}

/// The build of a node, as registered at its last start.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RegisteredBuild {
    /// The build.
    pub build: Build,
    /// When the node first registered this build.
    pub since: Millis,
}

/// The current rules, and the registered build of each node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Cluster {
    pub rules: RulesVersion,
    pub nodes: BTreeMap<u64, RegisteredBuild>,
}

impl Cluster {
    /// Records the build of a node.
    pub(crate) fn register(&mut self, node: u64, build: &Build, now: Millis) {
        let registered = self.nodes.get(&node);
        if registered.is_none_or(|registered| registered.build != *build) {
            let build = build.clone();
            self.nodes.insert(node, RegisteredBuild { build, since: now });
        }
    }

    /// Switches to `to` if that is the [next step](RulesVersion::step_towards). Any other version is ignored, since two
    /// successive leaders can both propose this.
    pub(crate) fn raise(&mut self, to: RulesVersion) {
        if to == self.rules.step_towards(to) {
            self.rules = to;
        }
    }

    /// The next step towards the [oldest rules that are served](RulesVersion::OLDEST_SERVED), if the current rules are
    /// older. This step must not wait for all voters, since no request to remove a dead voter is served before it.
    pub fn step_to_served_rules(&self) -> Option<RulesVersion> {
        let goal = RulesVersion::OLDEST_SERVED;
        (self.rules < goal).then(|| self.rules.step_towards(goal))
    }

    /// Returns the voters that block the upgrade to the next rules version. Such a voter runs a build that does not
    /// support that version, or has not registered its build.
    pub fn blocking_upgrade<'v>(&self, voters: impl IntoIterator<Item = &'v u64>) -> impl Iterator<Item = u64> {
        let next = self.rules.next();
        let supports_next = move |node: &u64| {
            let registered = self.nodes.get(node);
            registered.is_some_and(|registered| registered.build.knows >= next)
        };
        voters.into_iter().copied().filter(move |node| !supports_next(node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn register(cluster: &mut Cluster, node: u64, knows: u16, at: u64) {
        let build = Build { release: format!("0.{knows}"), knows: RulesVersion(knows) };
        cluster.register(node, &build, Millis(at));
    }

    fn blocking_upgrade(cluster: &Cluster) -> Vec<u64> {
        cluster.blocking_upgrade(&[1, 2, 3]).collect()
    }

    #[test]
    fn rules_version_increases_once_all_voters_support_the_next() {
        let mut cluster = Cluster::default();
        assert_eq!(cluster.rules, RulesVersion(1));
        register(&mut cluster, 1, 2, 5);
        register(&mut cluster, 2, 1, 5);
        assert_eq!(blocking_upgrade(&cluster), [2, 3]);
        register(&mut cluster, 2, 3, 6);
        register(&mut cluster, 3, 2, 7);
        assert_eq!(blocking_upgrade(&cluster), [0; 0]);
        for (to, then) in [(3, 1), (2, 2), (2, 2), (3, 3)] {
            cluster.raise(RulesVersion(to));
            assert_eq!(cluster.rules, RulesVersion(then));
        }
        assert_eq!(blocking_upgrade(&cluster), [1, 2, 3]);
    }

    #[test]
    fn restart_with_the_same_build_leaves_the_state_unchanged() {
        let mut cluster = Cluster::default();
        for (knows, at, since) in [(1, 5, 5), (1, 9, 5), (2, 9, 9)] {
            register(&mut cluster, 1, knows, at);
            assert_eq!(cluster.nodes[&1].since, Millis(since));
        }
    }
}
