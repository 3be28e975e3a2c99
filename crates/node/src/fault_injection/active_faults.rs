//! The faults that are currently injected into this node. After each change, their effects are combined into one set of
//! rules for the node's network, disk and clients, and for chaos. The node itself ends a fault when its time is over.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};
use zonemq_edge::emulator::failing_services::FailingServices;
use zonemq_faults::{Effect, Fault, FaultError, FaultRules, MAX_FAULTS};
use zonemq_recording::{EventKind, Recorder};
use zonemq_world::Address;
use zonemq_world::faulty::SharedFaultRules;

use super::chaos::Chaos;
use super::probes::Probes;

/// Ends faults when their time is over, if fault injection is enabled.
pub(crate) async fn remove_expired(injected: Option<ActiveFaults>) {
    if let Some(injected) = injected {
        injected.run().await;
    }
}

/// Active faults of this node. Clones share them.
#[derive(Clone, Debug)]
pub struct ActiveFaults {
    me: u64,
    shared_rules: SharedFaultRules,
    faults: Arc<Mutex<BTreeMap<u64, InjectedFault>>>,
    /// Wakes the task that ends faults, because the earliest end may have changed.
    changed: Arc<Notify>,
    /// Records the begin and end of faults. Set when the node starts.
    recorder: Arc<OnceLock<Recorder>>,
    /// The state of chaos (misbehaving queues), if the node allows it.
    chaos: Option<Arc<Chaos>>,
    /// Whether the node passes calls on to another emulator.
    has_other_services: bool,
    probes: Arc<Probes>,
}

#[derive(Debug)]
struct InjectedFault {
    words: String,
    effects: Vec<Effect>,
    until: Option<Instant>,
    keeps_leaders: bool,
    forbids_detours: bool,
}

impl ActiveFaults {
    /// Creates an empty set of faults for node `me`. Its effects are written to `shared_rules`, which the node's world
    /// obeys.
    pub fn new(me: u64, shared_rules: SharedFaultRules) -> Self {
        ActiveFaults {
            me,
            shared_rules,
            faults: Arc::default(),
            changed: Arc::default(),
            recorder: Arc::default(),
            chaos: None,
            has_other_services: false,
            probes: Arc::default(),
        }
    }

    /// Also allows chaos. With `observes`, the ledger counts the opportunities for each behaviour even while none is
    /// active, which slows requests down.
    #[must_use]
    pub fn allowing_chaos(self, observes: bool) -> Self {
        ActiveFaults { chaos: Some(Arc::new(Chaos::new(observes))), ..self }
    }

    /// Also allows faults of the services of another emulator.
    #[must_use]
    pub fn with_other_services(self) -> Self {
        ActiveFaults { has_other_services: true, ..self }
    }

    pub(crate) fn failing_services(&self) -> FailingServices {
        FailingServices::of(self.faults.lock().values().flat_map(|it| &it.effects))
    }

    /// The faults that routers act on: the failing services, and whether chaos is on.
    fn for_routers(&self) -> (FailingServices, bool) {
        (self.failing_services(), self.chaos().is_some_and(Chaos::is_on))
    }

    /// Returns the failing services and whether chaos is on, for a router's probe. Also wakes the requests that wait
    /// until a router has learned of a change.
    pub(crate) fn for_probe(&self) -> (FailingServices, bool) {
        self.probes.note();
        self.for_routers()
    }

    /// Runs `change` on the faults. If the change affects regional routers, waits until they have learned of it.
    pub(super) async fn change<T>(&self, change: impl FnOnce() -> T) -> T {
        let before = self.for_routers();
        let result = change();
        if self.for_routers() != before {
            self.probes.until_routers_know().await;
        }
        result
    }

    pub(crate) fn chaos(&self) -> Option<&Chaos> {
        self.chaos.as_deref()
    }

    pub(crate) fn forbid_detours(&self) -> bool {
        self.faults.lock().values().any(|it| it.forbids_detours)
    }

    /// Whether an active fault forbids that leadership moves away from a slow zone.
    pub(crate) fn keep_leaders(&self) -> bool {
        self.faults.lock().values().any(|it| it.keeps_leaders)
    }

    /// Checks that a new fault leaves each queue with at most one behaviour of chaos.
    fn check_chaos<'f>(&self, new: &Fault, others: impl Iterator<Item = &'f InjectedFault>) -> Result<(), FaultError> {
        let mut active: Vec<_> = others.flat_map(|fault| &fault.effects).filter_map(Effect::chaos).collect();
        for rule in new.effects.iter().filter_map(Effect::chaos) {
            self.chaos().ok_or(FaultError::ChaosNotAllowed)?;
            let overlaps = |other: &Option<String>| rule.queue.is_none() || other.is_none() || *other == rule.queue;
            if let Some(other) = active.iter().find(|it| it.behaviour != rule.behaviour && overlaps(&it.queue)) {
                return Err(FaultError::OtherBehaviour(other.behaviour));
            }
            active.push(rule);
        }
        Ok(())
    }

    /// Records from now on which faults begin and end.
    pub(crate) fn record_to(&self, recorder: &Recorder) {
        // The recorder is set only once, since these faults belong to one run of one node.
        let _ = self.recorder.set(recorder.clone());
    }

    fn record(&self, event: EventKind) {
        if let Some(recorder) = self.recorder.get() {
            recorder.record(event);
        }
    }

    /// Activates a fault, and replaces an active one with the same number. Returns its number.
    pub fn post(&self, fault: Fault) -> Result<u64, FaultError> {
        fault.check()?;
        if !self.has_other_services && !FailingServices::of(fault.effects.iter()).is_empty() {
            return Err(FaultError::NoOtherServices);
        }
        let mut faults = self.faults.lock();
        let number = match fault.number {
            0 => faults.keys().next_back().map_or(1, |last| last + 1),
            number => number,
        };
        if faults.len() >= MAX_FAULTS && !faults.contains_key(&number) {
            return Err(FaultError::TooMany);
        }
        let others = faults.iter().filter(|(other, _)| **other != number);
        self.check_chaos(&fault, others.map(|(_, other)| other))?;
        tracing::warn!(number, fault = fault.words, "a fault starts");
        self.record(EventKind::FaultBegan {
            number,
            words: fault.words.as_str().into(),
            cut: fault.effects.iter().filter_map(Effect::cut_link).collect(),
        });
        let left = fault.left_millis.map(Duration::from_millis);
        let fault = InjectedFault {
            words: fault.words,
            effects: fault.effects,
            until: left.map(|left| Instant::now() + left),
            keeps_leaders: fault.keeps_leaders,
            forbids_detours: fault.forbids_detours,
        };
        faults.insert(number, fault);
        self.apply_effects(&faults);
        Ok(number)
    }

    /// Makes an active fault end `left` from now. Returns `false` if there is none with this number. A client that may
    /// crash posts short faults, and renews them as long as it runs.
    pub(crate) fn renew(&self, number: u64, left: Duration) -> bool {
        let mut faults = self.faults.lock();
        let Some(fault) = faults.get_mut(&number) else {
            return false;
        };
        fault.until = Some(Instant::now() + left);
        self.changed.notify_one();
        true
    }

    /// Removes a fault; `false` if there is none with this number.
    pub(crate) fn undo(&self, number: u64) -> bool {
        let mut faults = self.faults.lock();
        let Some(fault) = faults.remove(&number) else {
            return false;
        };
        tracing::warn!(number, fault = fault.words, "fault removed");
        self.record(EventKind::FaultEnded(number));
        self.apply_effects(&faults);
        true
    }

    /// Removes all faults.
    pub(crate) fn heal(&self) {
        let mut faults = self.faults.lock();
        if !faults.is_empty() {
            tracing::warn!(faults = faults.len(), "all faults removed");
        }
        for number in faults.keys() {
            self.record(EventKind::FaultEnded(*number));
        }
        faults.clear();
        self.apply_effects(&faults);
    }

    /// Active faults in the order of their numbers.
    pub(crate) fn active(&self) -> Vec<Fault> {
        let now = Instant::now();
        let left = |until: Instant| {
            let left = until.saturating_duration_since(now).as_millis();
            u64::try_from(left).unwrap_or(u64::MAX)
        };
        self.faults
            .lock()
            .iter()
            .map(|(number, fault)| Fault {
                number: *number,
                words: fault.words.clone(),
                effects: fault.effects.clone(),
                left_millis: fault.until.map(left),
                keeps_leaders: fault.keeps_leaders,
                forbids_detours: fault.forbids_detours,
            })
            .filter(|fault| fault.left_millis != Some(0))
            .collect()
    }

    /// Records the addresses at which a node listens for peers.
    pub(crate) fn locate(&self, node: u64, addresses: &[Address]) {
        for address in addresses {
            self.shared_rules.locate(node, address.clone());
        }
    }

    pub(super) fn shared_rules(&self) -> &SharedFaultRules {
        &self.shared_rules
    }

    /// Ends each fault when its time is over.
    async fn run(self) {
        loop {
            let next = self.faults.lock().values().filter_map(|fault| fault.until).min();
            let is_over = async {
                match next {
                    Some(until) => sleep_until(until).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = is_over => self.remove_expired(),
                () = self.changed.notified() => {}
            }
        }
    }

    fn remove_expired(&self) {
        let now = Instant::now();
        let mut faults = self.faults.lock();
        faults.retain(|number, fault| {
            let is_active = fault.until.is_none_or(|until| until > now);
            if !is_active {
                tracing::warn!(number, fault = fault.words, "over by itself");
                self.record(EventKind::FaultEnded(*number));
            }
            is_active
        });
        self.apply_effects(&faults);
    }

    fn apply_effects(&self, faults: &BTreeMap<u64, InjectedFault>) {
        let mut rules = FaultRules::default();
        for effect in faults.values().flat_map(|fault| &fault.effects) {
            match *effect {
                Effect::Link { from, to, rule } if [from, to].contains(&self.me) => {
                    rules.add_link(from, to, rule);
                }
                Effect::Disk { node, rule } if node == self.me => {
                    rules.disk = rules.disk.and(rule);
                }
                Effect::Clients { node, rule } if node == self.me => {
                    rules.clients = rules.clients.and(rule);
                }
                Effect::Link { .. }
                | Effect::Disk { .. }
                | Effect::Clients { .. }
                | Effect::Chaos(_)
                | Effect::Copies { .. }
                | Effect::Service { .. } => {}
            }
        }
        self.shared_rules.set(rules);
        if let Some(chaos) = self.chaos() {
            chaos.set(faults.values().flat_map(|fault| &fault.effects).filter_map(Effect::chaos).cloned().collect());
        }
        self.changed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use zonemq_faults::{ClientRule, DiskRule, LinkRule, Passage};

    use super::*;

    fn cut(number: u64, from: u64, to: u64, left_millis: Option<u64>) -> Fault {
        Fault {
            number,
            words: format!("cut n{from}->n{to}"),
            effects: vec![Effect::Link { from, to, rule: LinkRule::passing(Passage::Held) }],
            left_millis,
            keeps_leaders: false,
            forbids_detours: false,
        }
    }

    fn injected() -> (ActiveFaults, SharedFaultRules) {
        let shared_rules = SharedFaultRules::new();
        (ActiveFaults::new(1, shared_rules.clone()), shared_rules)
    }

    #[tokio::test(start_paused = true)]
    async fn expired_fault_is_removed_and_other_faults_stay() {
        let (injected, shared_rules) = injected();
        let running = tokio::spawn(injected.clone().run());
        assert_eq!(injected.post(cut(0, 1, 2, Some(10_000))), Ok(1));
        assert_eq!(injected.post(cut(0, 3, 1, None)), Ok(2));
        tokio::time::sleep(Duration::from_millis(9_999)).await;
        assert_eq!(injected.active()[0].left_millis, Some(1));
        assert!(!shared_rules.read(|rules| rules.can_connect(1, 2)));
        shared_rules.wait_until(|rules| rules.can_connect(1, 2)).await;
        let numbers: Vec<u64> = injected.active().iter().map(|fault| fault.number).collect();
        assert_eq!(numbers, [2]);
        assert!(injected.undo(2) && !injected.undo(2));
        assert!(shared_rules.is_calm());
        running.abort();
    }

    #[tokio::test(start_paused = true)]
    async fn injected_fault_can_be_extended_before_it_expires() {
        let (injected, shared_rules) = injected();
        let running = tokio::spawn(injected.clone().run());
        injected.post(cut(1, 1, 2, Some(2_000))).unwrap();
        for _ in 0..5 {
            tokio::time::sleep(Duration::from_secs(1)).await;
            assert!(injected.renew(1, Duration::from_secs(2)));
        }
        let began = Instant::now();
        shared_rules.wait_until(|rules| rules.can_connect(1, 2)).await;
        assert_eq!(began.elapsed(), Duration::from_secs(2));
        assert!(!injected.renew(1, Duration::from_secs(2)));
        assert!(shared_rules.is_calm());
        running.abort();
    }

    #[test]
    fn a_node_lists_all_faults_and_applies_only_its_own_effects() {
        let (injected, shared_rules) = injected();
        assert_eq!(injected.post(cut(7, 2, 3, None)), Ok(7));
        assert!(shared_rules.is_calm());
        assert_eq!(injected.active().len(), 1);
        injected.heal();
        assert_eq!(injected.active(), []);
    }

    #[test]
    fn invalid_faults_are_rejected() {
        let (injected, _) = injected();
        let nothing = Fault { effects: Vec::new(), ..cut(1, 1, 2, None) };
        assert_eq!(injected.post(nothing), Err(FaultError::Effects));
        let always_lost = Effect::Link { from: 1, to: 2, rule: LinkRule { loss: 1.5, ..LinkRule::default() } };
        let for_days =
            Effect::Disk { node: 1, rule: DiskRule { fsync_millis: u64::MAX, is_full: false, ..DiskRule::default() } };
        let rejected =
            Effect::Clients { node: 1, rule: ClientRule { requests: Passage::Refused, answers: Passage::Open } };
        for effect in [always_lost, for_days, rejected] {
            let fault = Fault { effects: vec![effect], ..cut(1, 1, 2, None) };
            assert_matches!(injected.post(fault), Err(FaultError::OutOfRange(..)));
        }
        let last = cut(u64::MAX, 1, 2, None);
        let too_long = Fault { words: "cut".repeat(1000), ..cut(1, 1, 2, None) };
        for fault in [last, too_long] {
            assert_matches!(injected.post(fault), Err(FaultError::OutOfRange(..)));
        }
        for number in 1..=100 {
            assert_eq!(injected.post(cut(number, 1, 2, None)), Ok(number));
        }
        assert_eq!(injected.post(cut(0, 1, 2, None)), Err(FaultError::TooMany));
        assert_eq!(injected.post(cut(7, 1, 3, None)), Ok(7), "in place of another");
    }
}
