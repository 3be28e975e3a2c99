//! The operator's actions on a cluster: the requests to the admin API, and the procedures that consist of several
//! requests.
//!
//! The procedures reach the nodes through a [`Transport`]. They read the clock and ask the operator for confirmation
//! through a [`Session`]. The command line implements these traits with HTTP and the terminal, and the simulator with
//! its network and its checks, so both run the same code.

mod joining;
mod recovery;
mod request;
mod transport;

pub use joining::{JoinError, join};
pub use recovery::{Progress, Recovered, RecoveryError, Session, finish_recovery, recover};
pub use request::AdminRequest;
pub use transport::{Answer, CallError, Refused, Transport, answer, call};
