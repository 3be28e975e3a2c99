//! Holds Raft's messages back at the receiving end of their connections, until a script delivers or drops them.
//!
//! Everything else passes, so connections stay open, and followers go on hearing their leader. Raft allows for a network
//! that reorders messages.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use zonemq_raft::{RaftMessage, Tap, TappedFrame};

/// How long requests for votes and their replies travel. Otherwise, the node whose turn comes first within a step of the
/// simulation would win every race, and no vote could be split.
pub(crate) const VOTE_LATENCY: Duration = Duration::from_millis(2);

/// The sender and the receiver.
pub(crate) type Link = (IpAddr, IpAddr);

/// The gates of all links. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Gates(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    held: BTreeMap<Link, Held>,
    /// The receiving ends of all connections, by their numbers.
    ends: BTreeMap<u64, End>,
    opened: u64,
    /// The entries up to this index only set the cluster up. They pass, because a new leader probes logs with them.
    setup_until: u64,
    /// Ends whose connection breaks, because a part of a stream was dropped.
    broken: BTreeSet<u64>,
}

#[derive(Debug, Default)]
struct Held {
    only_entries: bool,
    /// Messages, and the frames that follow them in their streams, each with the number of its end.
    frames: VecDeque<(u64, TappedFrame)>,
}

#[derive(Debug, Default)]
struct End {
    passed: Vec<Bytes>,
    reader: Option<Waker>,
}

impl State {
    fn pass(&mut self, end: u64, bytes: Bytes) {
        if let Some(end) = self.ends.get_mut(&end) {
            end.passed.push(bytes);
            end.reader.take().into_iter().for_each(Waker::wake);
        }
    }

    /// Takes the next message of a link, with the frames that have only waited for it.
    fn take_next(&mut self, link: Link) -> Option<(u64, Vec<TappedFrame>)> {
        let frames = &mut self.held.get_mut(&link)?.frames;
        let (end, first) = frames.pop_front()?;
        let stream = first.stream;
        let mut taken = vec![first];
        let is_same =
            |(frame_end, frame): &(u64, TappedFrame)| *frame_end == end && stream.is_some() && frame.stream == stream;
        while let Some(at) = frames.iter().position(is_same)
            && frames[at].1.message.is_none()
        {
            taken.extend(frames.remove(at).map(|(_, frame)| frame));
        }
        Some((end, taken))
    }

    fn discard(&mut self, link: Link, selects: impl Fn(u64, &TappedFrame) -> bool) {
        if let Some(held) = self.held.get_mut(&link) {
            held.frames.retain(|(end, frame)| !selects(*end, frame));
        }
    }
}

impl Gates {
    /// The gate for one end of a new connection, which receives over this link.
    pub(super) fn open(&self, link: Link) -> Gate {
        let mut state = self.0.lock();
        state.opened += 1;
        let end = state.opened;
        state.ends.insert(end, End::default());
        Gate { gates: self.clone(), link, end, tap: Tap::default() }
    }

    /// Lets the entries up to this index always pass.
    pub(crate) fn pass_entries_until(&self, index: u64) {
        self.0.lock().setup_until = index;
    }

    /// Holds the messages of a link from now on, or only those with entries.
    pub(crate) fn hold(&self, link: Link, only_entries: bool) {
        self.0.lock().held.entry(link).or_default().only_entries = only_entries;
    }

    /// Delivers all waiting messages, and holds no further ones.
    pub(crate) fn release(&self, link: Link) {
        let mut state = self.0.lock();
        for (end, frame) in state.held.remove(&link).unwrap_or_default().frames {
            state.pass(end, frame.bytes);
        }
    }

    /// Delivers the next waiting message, and returns it.
    pub(crate) fn deliver(&self, link: Link) -> Option<RaftMessage> {
        let mut state = self.0.lock();
        let (end, frames) = state.take_next(link)?;
        let message = frames[0].message;
        for frame in frames {
            state.pass(end, frame.bytes);
        }
        message
    }

    /// Drops the next waiting message, and returns it. TCP loses no part of a stream without losing the connection.
    pub(crate) fn drop_next(&self, link: Link) -> Option<RaftMessage> {
        let mut state = self.0.lock();
        let (end, frames) = state.take_next(link)?;
        if frames[0].stream.is_some() {
            state.discard(link, |frame_end, _| frame_end == end);
            state.broken.insert(end);
            state.pass(end, Bytes::new());
        }
        frames[0].message
    }

    /// The links that hold messages, each with those that wait.
    pub(crate) fn waiting(&self) -> Vec<(Link, Vec<RaftMessage>)> {
        let messages = |held: &Held| held.frames.iter().filter_map(|(_, frame)| frame.message).collect();
        self.0.lock().held.iter().map(|(link, held)| (*link, messages(held))).collect()
    }

    /// Whether any link holds messages back.
    pub(crate) fn is_holding(&self) -> bool {
        !self.0.lock().held.is_empty()
    }

    /// Whether any link holds votes back as well.
    pub(crate) fn is_holding_votes(&self) -> bool {
        self.0.lock().held.values().any(|held| !held.only_entries)
    }
}

/// The gate of one end of a connection.
#[derive(Debug)]
pub(super) struct Gate {
    gates: Gates,
    link: Link,
    end: u64,
    tap: Tap,
}

impl Gate {
    pub(super) fn sent(&mut self, bytes: &[u8]) {
        self.tap.sent(bytes);
    }

    /// Takes bytes that have arrived. Returns those that pass, and their additional latency.
    pub(super) fn arrived(&mut self, bytes: &[u8]) -> (Bytes, Duration) {
        let mut state = self.gates.0.lock();
        let mut passed = Vec::new();
        let mut latency = Duration::ZERO;
        for mut frame in self.tap.arrived(bytes) {
            match frame.message {
                Some(RaftMessage::Entries { last, .. }) if last <= state.setup_until => {
                    frame.message = None;
                }
                Some(RaftMessage::VoteRequest { .. } | RaftMessage::VoteReply { .. }) => {
                    latency = VOTE_LATENCY;
                }
                _ => {}
            }
            let is_same_stream =
                |end, other: &TappedFrame| end == self.end && frame.stream.is_some() && other.stream == frame.stream;
            if frame.cancels {
                state.discard(self.link, is_same_stream);
            }
            let held = state.held.get_mut(&self.link).filter(|held| {
                let is_selected = |message: RaftMessage| message.has_entries() || !held.only_entries;
                frame.message.is_some_and(is_selected)
                    || held.frames.iter().any(|(end, other)| is_same_stream(*end, other))
            });
            match held {
                Some(held) => held.frames.push_back((self.end, frame)),
                None => passed.extend_from_slice(&frame.bytes),
            }
        }
        (passed.into(), latency)
    }

    /// The bytes that a script has delivered since the last call, or `None` if it has broken the connection.
    pub(super) fn delivered(&self, reader: &Waker) -> Option<Vec<Bytes>> {
        let mut state = self.gates.0.lock();
        if state.broken.remove(&self.end) {
            return None;
        }
        let end = state.ends.get_mut(&self.end)?;
        end.reader = Some(reader.clone());
        Some(std::mem::take(&mut end.passed))
    }

    /// Waiting messages are lost with their connection.
    pub(super) fn close(&self) {
        let mut state = self.gates.0.lock();
        state.discard(self.link, |end, _| end == self.end);
        if let Some(end) = state.ends.get_mut(&self.end) {
            end.passed.clear();
        }
    }
}

impl Drop for Gate {
    fn drop(&mut self) {
        self.close();
        let mut state = self.gates.0.lock();
        state.ends.remove(&self.end);
        state.broken.remove(&self.end);
    }
}
