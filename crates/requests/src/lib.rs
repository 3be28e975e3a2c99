//! Lets a request take effect at most once, and never long after its caller has given up.
//!
//! A [`Session`] gives a request the id under which all its attempts are made. A [`Lease`] keeps it out of the log once
//! nobody waits for it. Nodes and regional routers both use these, so this crate knows neither Raft nor HTTP.

mod lease;
mod session;

pub use lease::{Expired, Grant, Lease, RemoteClock};
pub use session::{LoneTicket, Session, Ticket};
