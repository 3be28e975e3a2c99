//! Spread queues as a whole: which queues are spread, their counts, and their repair after a recovery. `spread-queues.md`
//! describes them. The path of their messages is in `routing/` and `leader/`.

pub(crate) mod busy_queues;
pub(crate) mod readings;
pub(crate) mod repair;
