//! The places at which the behaviour `crash` kills a copy. This module does no I/O.
//!
//! A process can lose or repeat work only where its own state and that of a queue change at different times. So the places are
//! just before and after the first send, publish and delete of each process on each queue or topic, and during the work on its
//! first message. A run without faults finds them (the [`Survey`]), and each place then gets a run of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use tokio::time::Instant;
use zonemq_report::application::Ending;

use super::fields::{RECEIVE, is_delete, is_send};

/// Each place costs a run, so further ones are left out.
const MAX_PLACES: usize = 200;
/// A timer cannot hit shorter work, and the place before the next request covers it.
const MIN_WORK: Duration = Duration::from_millis(20);

/// The first request of a process with one operation on one queue or topic, and a moment of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) process: String,
    pub(crate) moment: Moment,
    pub(crate) operation: String,
    pub(crate) queue: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Moment {
    /// The request has no effect.
    Before,
    /// The request has its effect, and the process does not get the response.
    After,
    /// This long after a receive has returned messages.
    Working(Duration),
}

/// What has happened at the place of a run.
#[derive(Clone, Debug)]
pub(crate) enum Crash {
    Killed {
        copy: String,
        ending: Ending,
    },
    /// The copy held a message of this queue, which a kill would have made a dead letter.
    Spared {
        queue: String,
    },
}

impl Place {
    /// The end of a sentence such as "worker.1 was killed …".
    pub(crate) fn describe(&self) -> String {
        let moment = match self.moment {
            Moment::Before => "before".to_owned(),
            Moment::After => "after".to_owned(),
            Moment::Working(time) => format!("during its work, {} ms after", time.as_millis()),
        };
        format!("{moment} its first {} in {:?}", self.operation, self.queue)
    }
}

/// The value of `--at`, such as `worker:after:DeleteMessage:orders`.
impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let moment = match self.moment {
            Moment::Before => "before".to_owned(),
            Moment::After => "after".to_owned(),
            Moment::Working(time) => format!("{}ms", time.as_millis()),
        };
        write!(f, "{}:{moment}:{}:{}", self.process, self.operation, self.queue)
    }
}

impl FromStr for Place {
    type Err = ();

    fn from_str(text: &str) -> Result<Place, ()> {
        let parts: Vec<&str> = text.splitn(4, ':').collect();
        let [process, moment, operation, queue] = parts[..] else {
            return Err(());
        };
        let is_change = is_send(operation) || is_delete(operation);
        let moment = match (moment, moment.strip_suffix("ms").and_then(|it| it.parse::<u32>().ok())) {
            ("before", _) if is_change => Moment::Before,
            ("after", _) if is_change => Moment::After,
            (_, Some(millis)) if operation == RECEIVE => Moment::Working(Duration::from_millis(millis.into())),
            _ => return Err(()),
        };
        Ok(Place { process: process.to_owned(), moment, operation: operation.to_owned(), queue: queue.to_owned() })
    }
}

/// The places of a run, and what it shows about who sends its requests.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    places: Vec<Place>,
    /// The processes and queues whose first work has been timed, or is being timed.
    timed: BTreeSet<(String, String)>,
    /// The copies that are at such work, with its queue and its start.
    working: BTreeMap<String, (String, Instant)>,
    /// Whether a client with a key that is neither the command's nor a copy's has made a request, and has sent a message.
    pub(crate) has_unknown_client: bool,
    pub(crate) has_unknown_sender: bool,
}

impl Survey {
    pub(super) fn note_delivery(&mut self, (process, copy): (&str, &str), queue: &str, now: Instant) {
        let has_room = self.timed.len() < MAX_PLACES && !self.working.contains_key(copy);
        if has_room && self.timed.insert((process.to_owned(), queue.to_owned())) {
            self.working.insert(copy.to_owned(), (queue.to_owned(), now));
        }
    }

    /// Notes the start of a send, publish or delete, which also ends the work on a message. A receive does not end it, because
    /// many workers poll while they work.
    pub(super) fn note_change(&mut self, (process, copy): (&str, &str), operation: &str, queue: &str, now: Instant) {
        let place = |moment, operation: &str, queue: &str| Place {
            process: process.to_owned(),
            moment,
            operation: operation.to_owned(),
            queue: queue.to_owned(),
        };
        let mut found = vec![place(Moment::Before, operation, queue), place(Moment::After, operation, queue)];
        if let Some((queue, began)) = self.working.remove(copy).filter(|(_, began)| now - *began >= MIN_WORK) {
            // The middle comes first, since it is the most likely to fall into the same part of the work again.
            let moments = [2, 1, 3].map(|quarters| Moment::Working((now - began) * quarters / 4));
            found.extend(moments.map(|moment| place(moment, RECEIVE, &queue)));
        }
        for place in found {
            if self.places.len() < MAX_PLACES && !self.places.contains(&place) {
                self.places.push(place);
            }
        }
    }

    /// The places, with the most telling first. A failure at a delete is one of the receiver, whereas a send that is repeated
    /// can fail for either side. A timer does not hit the same point in each run.
    pub(crate) fn places(&self) -> Vec<Place> {
        let mut places = self.places.clone();
        places.sort_by_key(|it| (it.operation == RECEIVE, is_send(&it.operation)));
        places
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_first_change_and_the_first_work_of_a_process_are_places_that_can_be_named() {
        let (mut survey, now) = (Survey::default(), Instant::now());
        for copy in [("worker", "worker.1"), ("worker", "worker.2")] {
            survey.note_delivery(copy, "in", now);
            survey.note_change(copy, "Publish", "out", now + Duration::from_millis(200));
            survey.note_change(copy, "DeleteMessage", "in", now + Duration::from_millis(300));
        }
        let names: Vec<String> = survey.places().iter().map(Place::to_string).collect();
        let expected = [
            "before:DeleteMessage:in",
            "after:DeleteMessage:in",
            "before:Publish:out",
            "after:Publish:out",
            "100ms:ReceiveMessage:in",
            "50ms:ReceiveMessage:in",
            "150ms:ReceiveMessage:in",
        ];
        assert_eq!(names, expected.map(|it| format!("worker:{it}")));
        assert_eq!(names.iter().map(|it| it.parse()).collect::<Result<Vec<Place>, ()>>(), Ok(survey.places()));
    }
}
