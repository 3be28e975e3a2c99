//! Lets concurrent requests compute the MD5 sums of their bodies together, with SIMD.
//!
//! A sum is needed only for the response. Sends that wait for their commit at the same time form a group, as do
//! receives that get their messages from the same entry. The first request of a group that is answered computes the
//! sums for the whole group. No request waits for another to arrive.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use parking_lot::Mutex;

use super::simd::LANES;
use super::{Md5Sum, of_bodies, of_body};

/// Holds the group of bodies that the next body joins.
#[derive(Debug, Default)]
pub struct SharedMd5(Mutex<Weak<Mutex<Group>>>);

/// Bodies whose sums are computed together. Once the sums exist, the group accepts no more bodies.
#[derive(Debug, Default)]
pub(crate) struct Group {
    bodies: Vec<Bytes>,
    sums: Vec<Md5Sum>,
}

/// The sum of a body, which may not be computed yet.
#[derive(Debug)]
pub(crate) enum BodyMd5 {
    Known(Md5Sum),
    Alone(Bytes),
    InGroup(Arc<Mutex<Group>>, usize),
}

impl BodyMd5 {
    pub(crate) fn share(&mut self, shared: &SharedMd5) {
        let BodyMd5::Alone(body) = self else { return };
        let mut open = shared.0.lock();
        let mut group = open.upgrade().unwrap_or_default();
        let index = loop {
            // A locked group is being computed on another thread.
            if let Some(mut members) = group.try_lock()
                && members.sums.is_empty()
                && members.bodies.len() < LANES
            {
                members.bodies.push(std::mem::take(body));
                break members.bodies.len() - 1;
            }
            group = Arc::default();
        };
        *open = Arc::downgrade(&group);
        *self = BodyMd5::InGroup(group, index);
    }

    pub(crate) fn compute(self) -> Md5Sum {
        match self {
            BodyMd5::Known(sum) => sum,
            BodyMd5::Alone(body) => of_body(&body),
            BodyMd5::InGroup(group, index) => {
                let mut group = group.lock();
                if group.sums.is_empty() {
                    let bodies = std::mem::take(&mut group.bodies);
                    group.sums = of_bodies(&bodies.iter().map(Bytes::as_ref).collect::<Vec<_>>());
                }
                group.sums[index]
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concurrent_sends_get_their_own_md5_even_if_others_finish_or_are_canceled() {
        let shared = SharedMd5::default();
        let mut waiting = Vec::new();
        for number in 0..100_u8 {
            let body = Bytes::from(vec![number; 100 + usize::from(number)]);
            let mut sum = BodyMd5::Alone(body.clone());
            sum.share(&shared);
            match number % 17 {
                0 => assert_eq!(sum.compute(), of_body(&body)),
                5 => drop(sum),
                _ => waiting.push((sum, body)),
            }
        }
        for (sum, body) in waiting.into_iter().rev() {
            assert_eq!(sum.compute(), of_body(&body));
            assert!(body.is_unique(), "the group still holds the body");
        }
    }
}
