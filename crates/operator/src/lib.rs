//! What an operator does with a cluster: the requests to the admin API, and the procedures that take several of them.
//!
//! The procedures reach the nodes through a [`Transport`], and the clock and the person who decides through a
//! [`Session`]. The command line passes HTTP and the terminal, and the simulator its network and its checks, so both run
//! the same code.

mod joining;
mod recovery;
mod request;
mod transport;

pub use joining::{JoinError, join};
pub use recovery::{Progress, Recovered, RecoveryError, Session, finish_recovery, recover};
pub use request::AdminRequest;
pub use transport::{Answer, CallError, Refused, Transport, answer, call};
