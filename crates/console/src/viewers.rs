//! Viewers of the console, and the latest view of the cluster.

use std::time::Duration;

use bytes::Bytes;
use tokio::sync::watch;

/// Limit of concurrent viewers of a view.
pub(crate) const MAX_VIEWERS: usize = 16;

/// How much of the cluster a viewer wants to see. Each level of detail has its own view.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Detail {
    /// The state of the nodes.
    Nodes,
    /// Also the few log entries that are drawn beside each node.
    Stage,
    /// Also enough entries for a table.
    Log,
    /// Also the queues, and entries in full. For scripts.
    Queues,
}

impl Detail {
    pub(crate) const ALL: [Detail; 4] = [Detail::Nodes, Detail::Stage, Detail::Log, Detail::Queues];

    /// The number of log entries of each node.
    pub(crate) fn entries(self) -> u64 {
        match self {
            Detail::Nodes => 0,
            Detail::Stage => 6,
            Detail::Log | Detail::Queues => 24,
        }
    }

    /// The cost of a view of this size: the time by which it delays later views. This limits the bandwidth of the
    /// stream, since a busy cluster changes all the time.
    pub(crate) fn cost(self, bytes: usize) -> Duration {
        let bytes_per_milli = match self {
            // A page with this detail needs little bandwidth: it shows one line about the nodes, and asks for queues
            // separately.
            Detail::Nodes => 8,
            Detail::Stage | Detail::Log => 30,
            Detail::Queues => return Duration::ZERO,
        };
        Duration::from_millis(bytes as u64 / bytes_per_milli)
    }

    pub(crate) fn named(name: &str) -> Option<Detail> {
        match name {
            "nodes" => Some(Detail::Nodes),
            "stage" => Some(Detail::Stage),
            "log" => Some(Detail::Log),
            "queues" => Some(Detail::Queues),
            _ => None,
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct ClusterViews([PublishedView; Detail::ALL.len()]);

impl ClusterViews {
    pub(crate) fn of(&self, detail: Detail) -> &PublishedView {
        &self.0[detail as usize]
    }
}

/// Distributes a view to all of its viewers.
#[derive(Debug, Default)]
pub(crate) struct PublishedView {
    /// The latest view as it is sent; empty if there is none.
    views: watch::Sender<Bytes>,
    pub(crate) viewers: watch::Sender<usize>,
}

/// A viewer. The view is aggregated as long as there is one.
#[derive(Debug)]
pub(crate) struct Viewer {
    pub(crate) views: watch::Receiver<Bytes>,
    viewers: watch::Sender<usize>,
}

impl PublishedView {
    /// Adds a viewer, unless the limit is reached.
    pub(crate) fn add_viewer(&self) -> Option<Viewer> {
        let joined = self.viewers.send_if_modified(|viewers| {
            let has_room = *viewers < MAX_VIEWERS;
            *viewers += usize::from(has_room);
            has_room
        });
        joined.then(|| Viewer { views: self.views.subscribe(), viewers: self.viewers.clone() })
    }

    pub(crate) fn publish(&self, view: Bytes) {
        self.views.send_replace(view);
    }
}

impl Drop for Viewer {
    fn drop(&mut self) {
        self.viewers.send_modify(|viewers| *viewers -= 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn number_of_console_clients_is_limited() {
        let cluster_view = PublishedView::default();
        let mut viewers: Vec<Viewer> =
            (0..MAX_VIEWERS).map(|_| cluster_view.add_viewer().expect("there is room")).collect();
        assert!(cluster_view.add_viewer().is_none());
        viewers.pop();
        assert!(cluster_view.add_viewer().is_some(), "one has gone");
        assert_eq!(*cluster_view.viewers.borrow(), MAX_VIEWERS - 1);
    }
}
