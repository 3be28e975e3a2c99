//! Lets an idle router probe only its best node at the full rate.
//!
//! Probes are a third of the work of an idle cluster. The next request would go to the best node, so only a failure of
//! that node must be noticed at once. The other nodes stand by, which means that they are probed less often, until the
//! best node fails or a request arrives.

use std::sync::Arc;

use tokio::sync::watch;
use zonemq_world::Address;

/// The only node that needs frequent probes, or `None` if all do.
#[derive(Debug, Default)]
pub(crate) struct Standby {
    active_node: watch::Sender<Option<Address>>,
    /// Each open request holds a clone.
    requests: Arc<()>,
}

impl Standby {
    /// Lets all nodes but `best` stand by, unless a request is open. With `None`, no node stands by.
    pub(crate) fn stand_by_all_except(&self, best: Option<&Address>) {
        let best = best.filter(|_| Arc::strong_count(&self.requests) == 1);
        self.active_node.send_if_modified(|active_node| {
            let has_changed = active_node.as_ref() != best;
            if has_changed {
                *active_node = best.cloned();
            }
            has_changed
        });
    }

    /// Ends the standby until the result is dropped. An open request needs probes of its node to keep its lease, and probes
    /// of the others to know where it can go instead.
    pub(crate) fn end_for_request(&self) -> impl Drop + use<> {
        let open = self.requests.clone();
        self.stand_by_all_except(None);
        open
    }

    /// Resolves when the node does not stand by.
    pub(crate) async fn until_needed(&self, node: &Address) {
        let is_needed = |active_node: &Option<Address>| active_node.as_ref().is_none_or(|it| it == node);
        // The wait cannot fail, because `self` owns the sender.
        let _ = self.active_node.subscribe().wait_for(is_needed).await;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn nodes_stand_by_only_while_no_request_is_open() {
        let [best, other] = ["n:1", "n:2"].map(|it| it.parse::<Address>().unwrap());
        let standby = Standby::default();
        let needed = || [&best, &other].map(|it| standby.until_needed(it).now_or_never().is_some());
        standby.stand_by_all_except(Some(&best));
        assert_eq!(needed(), [true, false]);
        let request = standby.end_for_request();
        assert_eq!(needed(), [true, true]);
        standby.stand_by_all_except(Some(&best));
        assert_eq!(needed(), [true, true]);
        drop(request);
        standby.stand_by_all_except(Some(&best));
        assert_eq!(needed(), [true, false]);
    }
}
