//! The rules of all links, which [connections](super::network) apply.

use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::task::{Poll, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use zonemq_faults::{LinkRule, Passage};
use zonemq_world::faulty::Latency;

use super::SimRandom;
use super::gates::Gates;
use crate::world::coverage::Coverage;

#[derive(Debug, Default)]
struct LinkState {
    rule: LinkRule,
    /// Tasks that wait until the link is open.
    waiting: Vec<Waker>,
}

/// All links of the simulated network. Faults change the links through this type. Clones share the links.
#[derive(Clone, Debug)]
pub(crate) struct Fabric {
    pub(super) state: Arc<Mutex<FabricState>>,
    random: SimRandom,
    pub(super) coverage: Coverage,
}

#[derive(Debug, Default)]
pub(super) struct FabricState {
    /// Rules by sender and receiver.
    links: BTreeMap<(IpAddr, IpAddr), LinkState>,
    /// Hosts without power, which neither send nor receive.
    without_power: BTreeSet<IpAddr>,
    /// Ports whose process is dead. A real system refuses connections at once, whereas turmoil would never answer.
    pub(super) closed: BTreeSet<SocketAddr>,
    /// By sender and receiver: a passage that overrides the link's rule for replies, on connections that the receiver
    /// has opened.
    pub(super) replies: BTreeMap<(IpAddr, IpAddr), Passage>,
    /// The client addresses of connections that were reset while their link held all packets.
    pub(super) reset: BTreeSet<SocketAddr>,
    /// Hosts that read slowly, with their bytes per second on each connection.
    pub(super) slow_readers: BTreeMap<IpAddr, usize>,
    /// The gates of connections between nodes. Only lessons and scripts of the sandbox have gates.
    pub(super) gates: Option<Gates>,
}

impl FabricState {
    pub(super) fn rule(&self, from: IpAddr, to: IpAddr) -> LinkRule {
        let mut rule = self.links.get(&(from, to)).map_or_else(LinkRule::default, |link| link.rule);
        if self.without_power.contains(&from) || self.without_power.contains(&to) {
            rule.passage = Passage::Held;
        }
        rule
    }

    pub(super) fn wait(&mut self, from: IpAddr, to: IpAddr, waker: &Waker) {
        let waiting = &mut self.links.entry((from, to)).or_default().waiting;
        if !waiting.iter().any(|known| known.will_wake(waker)) {
            waiting.push(waker.clone());
        }
    }

    fn wake_all(&mut self) {
        for link in self.links.values_mut() {
            link.waiting.drain(..).for_each(Waker::wake);
        }
    }
}

impl Fabric {
    pub(crate) fn new(seed: u64, coverage: &Coverage) -> Fabric {
        Fabric { state: Arc::default(), random: SimRandom::new(seed, "network"), coverage: coverage.clone() }
    }

    /// Gives all further connections between nodes a gate. If such a connection has lost packets, it is reset as soon as
    /// its link works again, so that the repair shows at once.
    pub(crate) fn add_gates(&self) -> Gates {
        self.state.lock().gates.get_or_insert_default().clone()
    }

    /// Lets a host read its further connections slowly, so that their writers must wait, as for the window of TCP.
    pub(crate) fn add_slow_reader(&self, host: IpAddr, bytes_per_second: usize) {
        self.state.lock().slow_readers.insert(host, bytes_per_second);
    }

    /// Sets the rule for all packets from `from` to `to`.
    pub(crate) fn set(&self, from: IpAddr, to: IpAddr, rule: LinkRule) {
        let mut state = self.state.lock();
        state.links.entry((from, to)).or_default().rule = rule;
        state.wake_all();
    }

    /// Holds or releases only the replies from `from` to `to`, whatever the rule for their link is.
    pub(crate) fn set_replies(&self, from: IpAddr, to: IpAddr, passage: Passage) {
        let mut state = self.state.lock();
        state.replies.insert((from, to), passage);
        state.wake_all();
    }

    /// Disconnects a host without notifying its peers, or connects it again.
    pub(crate) fn set_power(&self, host: IpAddr, is_on: bool) {
        let mut state = self.state.lock();
        if is_on {
            state.without_power.remove(&host);
        } else {
            state.without_power.insert(host);
        }
        state.wake_all();
    }

    /// Lets a port refuse connections, or accept them again.
    pub(crate) fn set_closed(&self, address: SocketAddr, is_closed: bool) {
        let closed = &mut self.state.lock().closed;
        if is_closed {
            closed.insert(address);
        } else {
            closed.remove(&address);
        }
    }

    pub(super) fn rule(&self, from: IpAddr, to: IpAddr) -> LinkRule {
        self.state.lock().rule(from, to)
    }

    /// Completes when both directions are open, because a connection needs a response.
    pub(super) async fn passable(&self, from: IpAddr, to: IpAddr) {
        let mut was_blocked = false;
        poll_fn(|context| {
            let mut state = self.state.lock();
            let (requests, replies) = (state.rule(from, to), state.rule(to, from).for_replies());
            for (from, to, rule) in [(from, to, requests), (to, from, replies)] {
                if !rule.passage.is_open() {
                    if !was_blocked {
                        self.coverage.add("network: connects blocked", 1);
                        was_blocked = true;
                    }
                    state.wait(from, to, context.waker());
                    return Poll::Pending;
                }
            }
            Poll::Ready(())
        })
        .await;
    }

    /// Additional latency of a packet.
    pub(super) fn extra_latency(&self, rule: &LinkRule) -> Duration {
        let delay = rule.delay(&self.random);
        let retransmission = rule.retransmission(&self.random);
        if !retransmission.is_zero() {
            self.coverage.add("network: packets lost", 1);
        }
        let late = delay + retransmission;
        if !late.is_zero() {
            self.coverage.add("network: packets delayed", 1);
        }
        late
    }
}
