//! Lists the names of all queues and topics, and finds the one that a client probably meant by a name that does not exist.
//!
//! Names are compared without case, punctuation and the suffix `.fifo`, by their edit distance (optimal string alignment:
//! an insertion, deletion, substitution or swap of neighbours is one typo). If the longer name has 4 to 9 characters, one
//! typo is allowed, and from 10 on, two. The digits must be equal. So `odrers` matches `orders`, but `orders-2` does not
//! match `orders-1`.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::timeout;
use zonemq_queue::ids::{QueueKey, TopicKey};

use super::group_queries::{GroupQuery, Replicas};
use crate::mistakes::Named;
use crate::routing::dispatcher::Dispatcher;

/// How long a search for a similar name waits for a group. An error response may be waiting for the result.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(1);
/// If the longer of two names has at least this many characters, two typos are allowed.
const MIN_LENGTH_FOR_TWO_TYPOS: usize = 10;
/// If the longer of two names has fewer characters than this, no typo is allowed. Among shorter names, too many would be
/// one typo apart.
const MIN_LENGTH_FOR_ONE_TYPO: usize = 4;

/// The queues and topics of some groups, including all that were created before this call.
pub(crate) async fn names_in(
    dispatcher: &Dispatcher,
    replicas: Replicas,
) -> Result<(Vec<QueueKey>, Vec<TopicKey>), String> {
    let mut queues = Vec::new();
    let mut topics = Vec::new();
    for replica in replicas {
        let current = dispatcher.until_current(&replica).await;
        current.map_err(|unavailable| unavailable.to_string())?;
        replica.group.read(|state| {
            queues.extend(state.queue_keys().filter(|key| !key.is_outbox() && !state.is_guest(key)).cloned());
            topics.extend(state.topics().iter().map(|(key, _)| key.clone()));
        });
    }
    Ok((queues, topics))
}

/// Finds the existing queue or topic that is most similar to `wanted`, which may be `wanted` itself. `except` is never
/// returned. Groups that do not answer within [`SEARCH_TIMEOUT`] are left out.
pub(crate) async fn nearest(dispatcher: &Dispatcher, wanted: &Named, except: Option<&Named>) -> Option<Named> {
    // Each group is asked on its own, because a node answers for all groups of a query at once.
    let question = GroupQuery::Names;
    let mut pending = Vec::new();
    for route in dispatcher.groups.routes_to_queues() {
        let names = question.ask(dispatcher, route, |replica| names_in(dispatcher, vec![replica]));
        pending.push(timeout(SEARCH_TIMEOUT, names));
    }
    let parts = join_all(pending).await;
    let parts = parts.iter().flatten().flatten().flatten();
    nearest_of(
        wanted,
        parts.flat_map(|(queues, topics)| {
            queues.iter().map(Named::queue).chain(topics.iter().map(Named::topic)).filter(|it| Some(it) != except)
        }),
    )
}

/// Returns "Did you mean …?" if a queue or topic is similar to the missing one.
pub(crate) async fn advice(dispatcher: &Dispatcher, wanted: &Named) -> Option<String> {
    did_you_mean(wanted, &nearest(dispatcher, wanted, None).await?)
}

/// Formats "Did you mean …?", with the region and account if they differ. Returns `None` if `found` is `wanted`.
pub(crate) fn did_you_mean(wanted: &Named, found: &Named) -> Option<String> {
    let differences = [("in", &found.region, &wanted.region), ("of account", &found.account, &wanted.account)];
    let differences = differences.into_iter().filter(|(_, found, wanted)| found != wanted);
    let place: Vec<_> = differences.map(|(word, found, wanted)| format!(" {word} {found} (not {wanted})")).collect();
    (wanted != found).then(|| format!("Did you mean {}{}?", found.name, place.concat()))
}

fn nearest_of(wanted: &Named, candidates: impl Iterator<Item = Named>) -> Option<Named> {
    let spelling = normalized(&wanted.name);
    let rated = candidates.filter(|it| it.kind == wanted.kind).filter_map(|it| {
        let typos = typos(&spelling, &normalized(&it.name))?;
        Some((typos, it.name != wanted.name, it.account != wanted.account, it.region != wanted.region, it))
    });
    rated.min().map(|(.., nearest)| nearest)
}

/// Whether one of two different names of queues may be a misspelling of the other.
pub fn is_near_match(one: &str, other: &str) -> bool {
    one != other && typos(&normalized(one), &normalized(other)).is_some()
}

/// Normalizes a name: removes its punctuation and the suffix of FIFO queues, and converts it to lower case.
fn normalized(name: &str) -> String {
    name.trim_end_matches(".fifo").replace(['-', '_', '.'], "").to_ascii_lowercase()
}

/// The number of typos between two normalized names, or `None` if they are not similar. Names with different digits are
/// taken to differ on purpose.
fn typos(one: &str, other: &str) -> Option<usize> {
    let allowed = match one.len().max(other.len()) {
        ..MIN_LENGTH_FOR_ONE_TYPO => 0,
        MIN_LENGTH_FOR_ONE_TYPO..MIN_LENGTH_FOR_TWO_TYPOS => 1,
        _ => 2,
    };
    let [digits, other_digits] = [one, other].map(|it| it.bytes().filter(u8::is_ascii_digit));
    let is_candidate = one.len().abs_diff(other.len()) <= allowed && digits.eq(other_digits);
    is_candidate.then(|| strsim::osa_distance(one, other)).filter(|it| *it <= allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_match_is_another_spelling_or_place_but_no_related_name() {
        let all = ["orders", "order-events.fifo", "worker-1", "a"].map(|it| Named::new("queue", ["1", "r", it]));
        for (wanted, meant) in [
            (["1", "r", "ordres"], Some("orders")),
            (["1", "r", "OrderEvents"], Some("order-events.fifo")),
            (["1", "s", "orders"], Some("orders in r (not s)")),
            (["2", "r", "a"], Some("a of account 1 (not 2)")),
            (["1", "r", "orders-dlq"], None),
            (["1", "r", "worker-2"], None),
            (["1", "r", "b"], None),
            (["1", "r", "orders"], None),
        ] {
            let wanted = Named::new("queue", wanted);
            let found = nearest_of(&wanted, all.iter().cloned());
            assert_eq!(found.and_then(|it| did_you_mean(&wanted, &it)), meant.map(|it| format!("Did you mean {it}?")));
        }
    }
}
