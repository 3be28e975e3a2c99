//! Commands by which the lessons' sandbox controls a group. A server never calls them.

pub(crate) mod tap;

use openraft::async_runtime::WatchReceiver;

use crate::group::Group;

impl Group {
    /// Lets the election timeout of a follower expire now, or as soon as its current round has ended.
    pub fn time_out(&self) {
        self.service().elections.time_outs.notify_one();
    }

    /// Discards all entries that the latest snapshot covers. Usually, the last ones are kept for slow followers.
    pub async fn purge_log(&self) {
        let snapshot = self.raft().metrics().borrow_watched().snapshot;
        if let Some(last) = snapshot {
            // An error means that Raft has ended, which is reported elsewhere.
            let _ = self.raft().trigger().purge_log(last.index).await;
        }
    }

    /// The last entry that is only in the snapshot; 0 if the log is complete.
    pub fn purged_index(&self) -> u64 {
        self.service().log.purged_index().unwrap_or(0)
    }
}
