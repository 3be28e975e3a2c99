//! Changes that only the simulator's build can make to a node: injected bugs, which prove that the simulator and its
//! judge would find them, smaller limits, election timers that stand still, and a student's rule for votes.
//!
//! Each bug is one wrong line, where a developer could really make that mistake. Without the feature `inject`, which
//! only the simulator's build has, [`is_injected`] is the constant `false` and the compiler removes all bugs. A process
//! has at most one bug. Independently of that, it can switch to the elections of the Raft paper.

mod election_timers;
mod limits;
mod vote_rule;

pub use election_timers::*;
pub use limits::*;
pub use vote_rule::*;

macro_rules! bugs {
    ($($(#[doc = $what:literal])+ $name:ident = $text:literal,)+) => {
        /// A bug that can be injected.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Bug {
            $($(#[doc = $what])+ $name,)+
        }

        impl Bug {
            /// All bugs.
            pub const ALL: &[Bug] = &[$(Bug::$name),+];

            /// Its name on the command line.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Bug::$name => $text,)+
                }
            }

            /// One sentence about the bug.
            pub fn explanation(self) -> &'static str {
                match self {
                    $(Bug::$name => concat!($($what),+).trim_ascii(),)+
                }
            }

            /// Returns the bug with this name.
            pub fn named(name: &str) -> Option<Bug> {
                match name {
                    $($text => Some(Bug::$name),)+
                    _ => None,
                }
            }
        }
    };
}

bugs! {
    /// Data is not synced: what is acknowledged may exist in memory only.
    SyncSkipped = "sync-skipped",
    /// A failed fsync counts as a successful one.
    SyncErrorIgnored = "sync-error-ignored",
    /// New files are used before their directory entry is durable.
    DirectorySyncSkipped = "directory-sync-skipped",
    /// Damage in the middle of the log is taken for a torn write, and the rest is cut off.
    DamageCutOff = "damage-cut-off",
    /// Writes that are missing at the end of the log are taken for a torn write, however many they are.
    LostEndUnnoticed = "lost-end-unnoticed",
    /// The end mark carries no copy of the write that is synced beside it, so a loss of that write looks like a torn one.
    LastWriteNotCopied = "last-write-not-copied",
    /// Sends are accepted whatever memory the messages take.
    MemoryNotLimited = "memory-not-limited",
    /// Sends wait for the log however long that takes: they time out, and some are stored anyway.
    OverloadNotRefused = "overload-not-refused",
    /// The rate of commits is measured while few may be in flight, so a burst that would commit in time is refused.
    WindowTakenForCapacity = "window-taken-for-capacity",
    /// A send is reported as refused although an earlier attempt, at another leader, may have stored it.
    RefusedAfterAnAttempt = "refused-after-an-attempt",
    /// A request that got 503 is executed when a cut ends: it has no lease, and its connection is not reset.
    LateRequestExecuted = "late-request-executed",
    /// Requests are proposed whatever their lease says, so only a reset or a cancellation that arrives can stop them.
    LeaseIgnored = "lease-ignored",
    /// A receive that the regional router moves to another node gets a new id there, and takes messages again.
    ResumedUnderANewId = "resumed-under-a-new-id",
    /// A receive that the regional router has moved ends empty, while its first attempt is about to take messages.
    ResumedOvertakesAttempt = "resumed-overtakes-attempt",
    /// A send that the regional router repeats at another node gets a new id there, and is stored twice.
    RepeatedUnderANewId = "repeated-under-a-new-id",
    /// A repeated send goes to the queue's home, although its first attempt may have gone to another partition.
    RepeatSkipsTheHome = "repeat-skips-the-home",
    /// The home has stored a repeated send, and its late first attempt goes to a partition of the newly spread queue.
    LateAttemptLeavesTheHome = "late-attempt-leaves-the-home",
    /// The regional router passes on a status 4xx of a repeat, although the first attempt has stored the message.
    RefusalOfRepeatPassedOn = "refusal-of-repeat-passed-on",
    /// A leader answers reads such as ListQueues from its own state, without confirming that it still leads.
    ReadNotConfirmed = "read-not-confirmed",
    /// The regional router uses any node that has the cluster key, even one of a restored copy.
    RouterMixesClusters = "router-mixes-clusters",
    /// The regional router waits until a large response fits into its memory, although its messages are taken already.
    RouterWaitsWithMessages = "router-waits-with-messages",
    /// Sends to a spread queue prefer the nearest partitions, however full their nodes are.
    NearestPartitionFills = "nearest-partition-fills",
    /// Data that was fetched from a peer to replace damaged data is used once, and not stored.
    RepairNotKept = "mended-not-kept",
    /// A vote is sent before it is durable: a restarted node can vote twice in one term.
    VoteNotAwaited = "vote-not-awaited",
    /// A node votes for a candidate whose log is older than its own.
    VoteIgnoresLog = "vote-ignores-log",
    /// A node whose disk was emptied votes and follows a leader like any other node.
    EmptyNodeVotes = "empty-node-votes",
    /// A node whose disk was rolled back votes and follows a leader like any other node.
    OlderDiskUnnoticed = "older-disk-unnoticed",
    /// Entries count as durable as soon as they are passed to the disk.
    AppendAcknowledgedAtOnce = "append-acknowledged-at-once",
    /// A restarted leader leads on without an election, although its log may be shorter than before.
    LeaderRestored = "leader-restored",
    /// Senders get a reply when their message is proposed, not when it is committed.
    AnsweredBeforeCommitted = "answered-before-committed",
    /// Entries are applied with the replica's own time instead of the leader's stamp.
    ClockOfTheReplica = "clock-of-the-replica",
    /// The leader stamps entries with its wall clock, however wrong that is.
    StampWithoutBound = "stamp-without-bound",
    /// A node applies entries by the newest rules that its build knows, not by those in the state.
    RuleWithoutGate = "rule-without-gate",
    /// New rules come into force when a majority knows them, not all nodes.
    RaisedByMajority = "raised-by-majority",
    /// The id of a removed node is given to a new one.
    IdUsedAgain = "id-used-again",
    /// A new node gets a vote before it has the data of the others.
    PromotedTooEarly = "promoted-too-early",
    /// A joint configuration that a failed leader has left behind is never ended.
    JointLeftBehind = "joint-left-behind",
    /// Snapshots do not include deduplication ids.
    SnapshotWithoutDeduplication = "snapshot-without-deduplication",
    /// Snapshots do not include the ids of executed requests.
    SnapshotWithoutRequestIds = "snapshot-without-request-ids",
    /// The state does not remember which requests were executed.
    RequestIdsForgotten = "request-ids-forgotten",
    /// A retry has another request id than the first attempt.
    RetryUnderANewId = "retry-under-a-new-id",
    /// A received message stays visible to other consumers.
    ReceiveHidesNothing = "receive-hides-nothing",
    /// The receive count of a message does not change.
    ReceiveCountStays = "receive-count-stays",
    /// The receipt handle of an earlier delivery of a FIFO message still deletes it.
    OldHandleWorks = "old-handle-works",
    /// A delete is acknowledged, but not executed.
    DeleteOnlyAnswers = "delete-only-answers",
    /// A delayed message is visible at once.
    DelayIgnored = "delay-ignored",
    /// Messages never expire.
    RetentionIgnored = "retention-ignored",
    /// A purge does not remove messages in flight.
    PurgeMissesInFlight = "purge-misses-in-flight",
    /// A message group is delivered further while one of its messages is in flight.
    GroupLockLost = "group-lock-lost",
    /// The messages of a group are delivered in reverse order.
    GroupOrderReversed = "group-order-reversed",
    /// A FIFO message that becomes visible again is put before all waiting messages, whatever its group.
    BackToTheFront = "back-to-the-front",
    /// Sequence numbers start again when the queue is empty.
    SequenceNumberReused = "sequence-number-reused",
    /// Deleting a message also deletes its deduplication id.
    DeduplicationForgottenOnDelete = "deduplication-forgotten-on-delete",
    /// A message is moved to the dead-letter queue one receive too early.
    DeadLetterTooEarly = "dead-letter-too-early",
    /// Receives from the original queue count in the dead-letter queue as well.
    ReceivesElsewhereCount = "receives-elsewhere-count",
    /// A dead letter is removed from its queue and added to no other.
    DeadLetterLost = "dead-letter-lost",
    /// A dead letter is added to the dead-letter queue, and stays in its own as well.
    DeadLetterCopied = "dead-letter-copied",
    /// A move task copies messages instead of moving them.
    MoveCopies = "move-copies",
    /// A move task removes messages and adds them to no queue.
    MoveLoses = "move-loses",
    /// A publish skips the last of several queues.
    FanOutForgetsOne = "fan-out-forgets-one",
    /// Only the first message of a batch is stored, although all are acknowledged.
    BatchKeepsTheFirst = "batch-keeps-the-first",
    /// A group takes the items of a channel again if their delivery is repeated.
    ChannelRepeats = "channel-repeats",
    /// An acknowledgement removes all items of a channel, also those that were appended after the delivery.
    ChannelSkips = "channel-skips",
    /// The answer to a repeated delivery lacks the items that were refused the first time.
    RefusalForgotten = "refusal-forgotten",
    /// A receiving group skips the new items of a recovered group, because it has seen their numbers.
    NumbersReusedAfterRecovery = "numbers-reused-after-recovery",
    /// A group with few entries takes no snapshots, and so keeps every segment of the log that it has written to.
    IdleGroupKeepsTheLog = "idle-group-keeps-the-log",
    /// A queue group that moves loses its old voter before it has the new one.
    RemovedBeforeAdded = "removed-before-added",
    /// A replica that returns to a node has forgotten its vote.
    ReturnsWithoutItsVote = "returns-without-its-vote",
    /// The cluster's own group serves nodes that do not know the directory yet, as if there were none.
    DirectoryDisagrees = "directory-disagrees",
    /// The leader of a queue group checks access keys against its copy of them, however old that is.
    OutdatedKeysServe = "outdated-keys-serve",
    /// The leader of a queue group keeps leading although a change of access keys cannot reach its node.
    OutdatedLeaderStays = "outdated-leader-stays",
    /// The election timer of a successor runs on during a transfer of leadership.
    SuccessorRunsTwice = "successor-runs-twice",
    /// A recovery continues from any replica of a group, not from the one with the longest log.
    RecoveredFromShorterLog = "recovered-from-shorter-log",
    /// A recovery deletes the folders of all nodes that a plan was to remove, although they have stayed members.
    RecoveryDeletesLastCopy = "recovery-deletes-last-copy",
    /// An accepted recovery ends at the first refusal, although a node is only silent for a moment.
    RecoveryStopsHalfway = "recovery-stops-halfway",
    /// A restored data folder calls the addresses that it has stored, where the original cluster may run.
    RestoredFolderCallsOriginal = "restored-folder-calls-original",
    /// A node that has learned of its removal does not write that down.
    RemovalForgotten = "removal-forgotten",
    /// A backup takes each group as it finds it, while messages move between them.
    BackupOfDifferentMoments = "backup-of-different-moments",
    /// A cluster that is restored from a backup file keeps the id of its original.
    RestoreKeepsClusterId = "restore-keeps-cluster-id",
    /// An empty node accepts a restored cluster from any address.
    EmptyNodeJoinsCopy = "empty-node-joins-copy",
    /// Each answer of a node counts as that of its replica, even a refusal because its disk is empty.
    RefusalCountsAsAnswer = "refusal-counts-as-answer",
    /// A new replica sets its queue time back for each old term that it replays, and never asks the leader.
    ReplayLosesTime = "replay-loses-time",
    /// After a restart of all nodes, the queue time is that of the wall clocks, although it had been behind them.
    RestartIgnoresLag = "restart-ignores-lag",
    /// A restart corrects a large lag of the queue time without an entry, so that new messages expire.
    SkippedTimeAges = "skipped-time-ages",
    /// The copy of a snapshot starts over with each new leader.
    CopyStartsOver = "copy-starts-over",
    /// The deduplication interval of a published message begins when it arrives from another group.
    DeduplicatedByArrival = "deduplicated-by-arrival",
    /// A reply to an old append, however late, confirms the leadership of a deposed leader.
    LateReplyConfirmsLeader = "late-reply-confirms-leader",
    /// A leader answers reads for 150 ms after a heartbeat, although followers end its lease when it seems dead.
    ReadFromLease = "read-from-lease",
    /// A receiver that has disconnected from another node goes on waiting at the leader, and takes a message.
    GoneReceiverWaitsOn = "gone-receiver-waits-on",
    /// A waiting receive gets a new request id for each leader.
    LongPollUnderANewId = "long-poll-under-a-new-id",
    /// A waiting receive keeps its request id although the state machine has stored an empty reply for it.
    EmptyReplyRepeated = "empty-reply-repeated",
    /// Such a receive does not even end with its wait time.
    PollWithoutEnd = "poll-without-end",
    /// A dead letter returns to its source queue as soon as no node can read its body.
    UnreadableLetterReturns = "unreadable-letter-returns",
    /// A send to a spread queue whose outcome is unknown is repeated in another partition.
    RetryInAnotherPartition = "retry-in-another-partition",
    /// A message group whose messages at home are all delayed counts as handed over.
    DelayedGroupPassedOn = "delayed-group-passed-on",
    /// The hand-over of a FIFO queue ends while its home has messages of other partitions.
    HandOverEndsWithMessages = "hand-over-ends-with-messages",
    /// The home of a spread FIFO queue passes on a message whose deduplication id it knows.
    HandOverForgetsDuplicates = "hand-over-forgets-duplicates",
    /// A new partition numbers its messages from zero.
    PartitionStartsAtZero = "partition-starts-at-zero",
    /// A purge leaves out one partition.
    PurgeSkipsAPartition = "purge-skips-a-partition",
    /// One partition does not get changed settings.
    CopySkipped = "copy-skipped",
    /// Receivers that wait when a queue is spread go on waiting for its home only.
    HomeKeepsReceivers = "home-keeps-receivers",
    /// A node does not wait for a partition again after it was found empty.
    WaitNotRenewed = "wait-not-renewed",
    /// A queue group returns to its wanted leader although it has left that node's slow zone.
    ReturnsToSlowZone = "returns-to-slow-zone",
    /// A leader stays although a majority cannot get requests through to it.
    UnreachableLeaderStays = "unreachable-leader-stays",
    /// The name of a spread queue can be used again before all partitions are deleted.
    NameReusedEarly = "name-reused-early",
    /// A partition takes requests that were routed for an earlier queue of the same name.
    QueueIdIgnored = "queue-id-ignored",
    /// The home of a spread FIFO queue passes on a dead letter itself, and takes it for one of its own that may return.
    HomeForwardsLetters = "home-forwards-letters",
    /// Nothing waits for a message that the home of a spread FIFO queue passes on to its owner: neither the publish, nor a
    /// later send or purge.
    OwnerNotAwaited = "owner-not-awaited",
    /// A receive waits for a partition that is yet to be created, although the home has messages.
    MissingPartitionAwaited = "missing-partition-awaited",
    /// A group refuses the messages for a partition that it has not got yet.
    MissingPartitionRefuses = "missing-partition-refuses",
    /// A home that a recovery has set back imposes its old settings on the partitions.
    RecoveredHomePrevails = "recovered-home-prevails",
    /// While it hears no leader of the cluster's own group, such a home treats a forgotten queue as deleted.
    ForgottenQueueLooksDeleted = "forgotten-queue-looks-deleted",
    /// The retry of a change that has not reached all partitions fails as if it had.
    HalfDoneLooksDone = "half-done-looks-done",
    /// A node skips a working partition whose leader it cannot reach directly.
    UnheardPartitionSkipped = "unheard-partition-skipped",
    /// The acknowledgement of a delivery is written again and again.
    AcknowledgementRepeated = "acknowledgement-repeated",
    /// A leader answers reads from its own state without checking that it still leads.
    LeadershipNotConfirmed = "leadership-not-confirmed",
    /// All nodes wait equally long before each round of an election.
    EqualElectionTimeouts = "equal-election-timeouts",
    /// A leader sends no snapshot to a follower that needs entries which it has discarded.
    SnapshotNotSent = "snapshot-not-sent",
    /// A candidate begins its term without a pre-vote, and nodes ignore the lease of their leader.
    NoPreVote = "no-pre-vote",
}

/// Whether the process has this bug.
#[cfg(not(feature = "inject"))]
#[inline]
pub const fn is_injected(_: Bug) -> bool {
    false
}

/// Whether the nodes hold the elections of the Raft paper. In a released program, they never do.
#[cfg(not(feature = "inject"))]
#[inline]
pub const fn holds_paper_elections() -> bool {
    false
}

#[cfg(feature = "inject")]
pub use injection::{hold_paper_elections, holds_paper_elections, inject, is_injected};

#[cfg(feature = "inject")]
mod injection {
    use std::sync::OnceLock;
    use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

    use super::Bug;

    /// The injected bug. A static is enough, since each simulation is a process of its own.
    static INJECTED: OnceLock<Bug> = OnceLock::new();
    static HOLDS_PAPER_ELECTIONS: AtomicBool = AtomicBool::new(false);

    /// Whether the process has this bug.
    pub fn is_injected(bug: Bug) -> bool {
        INJECTED.get() == Some(&bug) || (bug == Bug::NoPreVote && holds_paper_elections())
    }

    /// Whether the nodes hold the elections of the Raft paper.
    pub fn holds_paper_elections() -> bool {
        HOLDS_PAPER_ELECTIONS.load(Relaxed)
    }

    /// Switches this process permanently to the elections of the Raft paper. This implies [`Bug::NoPreVote`], and
    /// another bug can still be injected.
    pub fn hold_paper_elections() {
        HOLDS_PAPER_ELECTIONS.store(true, Relaxed);
    }

    /// Injects a bug into the process permanently. Returns `false` if the process already has a bug.
    pub fn inject(bug: Bug) -> bool {
        INJECTED.set(bug).is_ok()
    }
}
