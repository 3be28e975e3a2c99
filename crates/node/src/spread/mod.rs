//! Background tasks for spread queues, which are partitioned over all queue groups: choosing the queues to spread, adding
//! up their counts, and repairing them after a recovery. `spread-queues.md` describes the design. The path of their
//! messages is in `routing/` and `leader/`.

pub(crate) mod busy_queues;
pub(crate) mod readings;
pub(crate) mod repair;
