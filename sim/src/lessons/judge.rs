//! The verdict on a script: Raft's invariants during its steps, and what the client saw until the queues were drained.

use std::time::Duration;

use zonemq_bug_injection::are_election_timers_stopped;
use zonemq_history::event::{Operation, Outcome};
use zonemq_history::{Call, End, History, Invariant, Verdict, Violation, judge};
use zonemq_lessons::{BrokenGuarantee, Elections, GUARANTEES, Queue, Rule};
use zonemq_raft::CopyState;
use zonemq_scenario::Kind;
use zonemq_workload::CallError;

use super::client::Task;
use super::faults::HostFault;
use super::runner::LessonRunner;
use crate::cluster::HostIndex;
use crate::invariants::violation::Broken;
use crate::run;
use crate::script::Scripted;

/// Several times as long as an election, or the copy of a snapshot, takes at worst.
const PROGRESS_WITHIN: Duration = Duration::from_secs(10);

impl LessonRunner {
    fn judges_progress(&self) -> bool {
        !self.disabled_rule.is_some_and(Rule::protects_the_log)
    }

    /// Whether a majority of the voters runs without faults, and none of them has a leader.
    fn lacks_leader(&self) -> bool {
        if !self.judges_progress() || are_election_timers_stopped() || self.gates.is_holding() {
            return false;
        }
        let voters = self.cluster.hosts_of(&Vec::from_iter(self.cluster.voters()));
        let is_healthy = |host: &&HostIndex| {
            let hits = |fault: HostFault| {
                fault.kind != Kind::LoseResponses && (fault.host == **host || fault.peer == Some(**host))
            };
            let lacks_entries = self.truncated.contains(host)
                && self.cluster.status(**host).is_some_and(|it| it.copy != CopyState::Complete);
            !self.faults.any(hits) && !lacks_entries
        };
        let reaches_leader = |host: &HostIndex| {
            let leader = self.cluster.status(*host)?.leader;
            let is_reached = |leader: &HostIndex| {
                self.cluster.group(*leader).is_some_and(|group| group.led_term().is_some())
                    && !self.faults.any(|fault| fault.cuts(*leader, *host))
            };
            Some(self.cluster.hosts_of(leader.as_slice()).iter().any(is_reached))
        };
        let has_leader: Vec<bool> = voters.iter().filter(is_healthy).filter_map(reaches_leader).collect();
        2 * has_leader.len() > voters.len() && !has_leader.contains(&true) && !self.is_changing_voters()
    }

    fn is_changing_voters(&self) -> bool {
        self.cluster.indexes().any(|host| self.cluster.is_joint(host))
    }

    /// Reports a healthy majority that elects no leader in time. Call this periodically.
    pub(super) fn check_elections(&mut self) {
        let now = self.now();
        if !self.lacks_leader() {
            self.had_leader = now;
        } else if now > self.had_leader + PROGRESS_WITHIN {
            self.had_leader = now;
            self.invariants.report(
                Broken::NoLeader,
                format!(
                    "a majority of the nodes reach each other, but elect no leader in {} seconds",
                    PROGRESS_WITHIN.as_secs()
                ),
            );
        }
    }

    /// Whether a node runs and is connected with a majority of the voters, in both directions.
    fn reaches_majority(&self, host: HostIndex) -> bool {
        let voters = self.cluster.hosts_of(&Vec::from_iter(self.cluster.voters()));
        let is_reached = |other: &&HostIndex| {
            let is_cut = |fault: HostFault| fault.cuts(host, **other) || fault.cuts(**other, host);
            self.cluster.group(**other).is_some() && !self.faults.any(is_cut)
        };
        is_reached(&&host) && 2 * voters.iter().filter(is_reached).count() > voters.len()
    }

    /// Reports a leader that is deposed although it reaches a majority. Call this periodically. The check applies only
    /// if the pre-vote is switched off: otherwise, a leader is deposed only for good reasons, such as entries that a
    /// script holds back. The elections of the Raft paper may depose a healthy leader, so they are exempt.
    pub(super) fn check_leader_stays(&mut self) {
        if self.disabled_rule != Some(Rule::PreVote) || self.elections == Elections::Paper {
            return;
        }
        let is_undisturbed = !self.gates.is_holding() && self.notes.leaving.is_none();
        let is_reached = |host: &HostIndex| is_undisturbed && self.reaches_majority(*host);
        let led_term = |host: HostIndex| self.cluster.group(host)?.led_term();
        let before = self.stable_leader.filter(|(host, _)| is_reached(host));
        let deposed = before.filter(|(host, term)| led_term(*host) != Some(*term));
        // A leader that was cut off may learn only now that it has been replaced.
        let statuses = self.cluster.indexes().filter_map(|host| self.cluster.status(host));
        let latest = statuses.map(|status| status.vote_term).max();
        let leader = self.cluster.leader().filter(is_reached);
        let now = leader.and_then(|host| Some((host, led_term(host)?)));
        self.stable_leader = now.filter(|it| Some(it.1) == latest || before == now);
        if let Some((host, term)) = deposed {
            let name = &self.cluster.host(host).name;
            let evidence = format!("{name} was deposed in term {term}, although it reached a majority");
            self.invariants.report(Broken::LeaderDeposed, evidence);
        }
    }

    pub(super) fn note_violations(&mut self, step: Option<usize>) {
        self.invariants.check_states(&self.cluster);
        let panics = run::panics().into_iter().map(|panic| format!("panic: {panic}"));
        for text in self.invariants.take_violations().into_iter().chain(panics) {
            let (guarantee, evidence) = text.split_once(": ").unwrap_or((&text, ""));
            self.note_broken(guarantee, evidence.trim_end_matches(" (group 0)"), step);
        }
    }

    fn note_broken(&mut self, guarantee: &str, evidence: &str, step: Option<usize>) {
        if self.broken.iter().all(|known| known.guarantee != guarantee) {
            self.broken.push(BrokenGuarantee { guarantee: guarantee.to_owned(), evidence: sentence(evidence), step });
        }
    }

    /// Heals all faults, drains the queues, and returns the guarantees that were broken since the start.
    pub(super) fn judge(&mut self) -> anyhow::Result<Vec<BrokenGuarantee>> {
        self.has_ended = true;
        // A node that returns could end an election that would never end by itself.
        self.until(PROGRESS_WITHIN + Duration::from_secs(1), |runner| !runner.lacks_leader())?;
        // If the student's rule for votes elects no leader, stop here, because the remaining checks need one.
        if self.trial.is_some() && self.lacks_leader() {
            self.note_violations(None);
            return Ok(self.ranked_violations());
        }
        self.heal();
        self.recreate_queues()?;
        self.until(self.expected_within(), LessonRunner::is_quiet)?;
        let mut drained = Err(CallError::Failed("no node leads".to_owned()));
        // After a long isolation, the nodes can need several elections.
        for _ in 0..3 {
            self.until(PROGRESS_WITHIN, |runner| runner.cluster.leader().is_some())?;
            let leader = self.cluster.leader().map(|host| self.cluster.host(host).id);
            if drained.is_err() && leader.is_some() {
                drained = self.ask(Task::Drain(self.contacts(leader)?))?;
            }
        }
        let history = self.history.history()?;
        if let Verdict::Violated(_, violations) = judge(&history) {
            for violation in violations {
                self.note_broken(violation.invariant.as_str(), &self.in_plain_words(&violation), None);
            }
        }
        if let Err(error) = drained {
            let evidence = format!("the queues cannot be drained after all faults were healed: {error}");
            self.note_broken("liveness", &evidence, None);
        }
        if self.judges_progress() {
            if let Some(body) = missed_by_a_read(&history) {
                let evidence = format!("a client found the queue empty, although “{body}” was acknowledged before");
                self.note_broken("no stale read", &evidence, None);
            }
            self.check_catching_up()?;
        }
        self.note_violations(None);
        Ok(self.ranked_violations())
    }

    fn ranked_violations(&mut self) -> Vec<BrokenGuarantee> {
        let rank = |broken: &BrokenGuarantee| GUARANTEES.iter().position(|it| *it == broken.guarantee);
        self.broken.sort_by_key(|broken| rank(broken).unwrap_or(usize::MAX));
        std::mem::take(&mut self.broken)
    }

    /// Every member gets all entries that are committed now.
    fn check_catching_up(&mut self) -> anyhow::Result<()> {
        let statuses = self.cluster.indexes().filter_map(|host| self.cluster.status(host));
        let committed = statuses.map(|status| status.committed_index).max().unwrap_or(0);
        let behind = |runner: &LessonRunner| {
            let members = runner.cluster.group(runner.cluster.leader()?)?.members().all();
            runner
                .cluster
                .hosts_of(&Vec::from_iter(members))
                .into_iter()
                .find(|host| runner.cluster.status(*host).is_some_and(|status| status.last_log_index < committed))
        };
        self.until(PROGRESS_WITHIN, |runner| behind(runner).is_none())?;
        if let Some(host) = behind(self) {
            let name = &self.cluster.host(host).name;
            let evidence = format!("{name} never catches up, although all faults are healed");
            self.note_broken("liveness", &evidence, None);
        }
        Ok(())
    }

    /// Describes a violation for students. The judge's own text names ids and times that the lesson does not show.
    fn in_plain_words(&self, violation: &Violation) -> String {
        let bodies = self.notes.client.sent.iter().map(|sent| &sent.body);
        let named = bodies.filter(|body| violation.story.contains(&format!("message {body}")));
        let message = named.max_by_key(|body| body.len()).map_or("a message".to_owned(), |body| format!("“{body}”"));
        match violation.invariant {
            Invariant::NoLoss => format!("{message} was acknowledged, but is lost"),
            Invariant::NoPhantom => {
                format!("{message} was delivered, although its send had failed")
            }
            Invariant::NoResurrection => {
                format!("{message} was delivered again after it was deleted")
            }
            Invariant::VisibilityExclusivity => {
                format!("{message} was delivered again while it was hidden")
            }
            _ => violation.story.clone(),
        }
    }
}

/// Adds a full stop, and capitalizes the first word unless it is the name of a node.
fn sentence(words: &str) -> String {
    let mut sentence = format!("{}.", words.trim_end_matches('.'));
    let is_name = words.strip_prefix('n').is_some_and(|rest| rest.starts_with(|it: char| it.is_ascii_digit()));
    if let Some(first) = sentence.get_mut(..1).filter(|_| !is_name) {
        first.make_ascii_uppercase();
    }
    sentence
}

/// A message that was acknowledged before an empty receive began, and first delivered after it. The judge allows such a
/// receive during a fault, because it is possible with a spread queue. A lesson has no such queue.
fn missed_by_a_read(history: &History) -> Option<&str> {
    let standard = Queue::Standard.name();
    let receives: Vec<(&Call, _)> = history
        .calls()
        .iter()
        .filter_map(|call| match (&call.operation, &call.end) {
            (Operation::Receive { queue, .. }, End::Ok(Outcome::Received { messages })) if queue == standard => {
                Some((call, messages))
            }
            _ => None,
        })
        .collect();
    let acknowledged_at = |body: &str| {
        let sends_body = |call: &&Call| match (&call.operation, &call.end) {
            (Operation::Send { messages, .. }, End::Ok(_)) => messages.iter().any(|it| it.body == body),
            _ => false,
        };
        Some(history.calls().iter().find(sends_body)?.ended_at)
    };
    receives.iter().find_map(|(later, deliveries)| {
        let is_missed = |body: &str| {
            receives.iter().any(|(empty, received)| {
                received.is_empty()
                    && empty.ended_at <= later.invoked_at
                    && acknowledged_at(body).is_some_and(|at| at <= empty.invoked_at)
            })
        };
        let first = deliveries.iter().filter(|delivery| delivery.receive_count == 1);
        first.map(|delivery| delivery.body.as_str()).find(|body| is_missed(body))
    })
}
