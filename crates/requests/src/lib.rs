//! Lets a request take effect at most once, and never long after its caller has given up.
//!
//! A [`Session`] gives a request the id under which all its attempts are made, and a [`RequestIdentity`] carries that id from
//! a regional router to each node that it tries. A [`Lease`] keeps the request out of the log once nobody waits for it.
//! Nodes and routers both use these, so this crate knows neither Raft nor HTTP.

mod identity;
mod lease;
mod session;

pub use identity::{Repeatable, RequestIdentity, Resumable, RouterId};
pub use lease::{Expired, Grant, Lease, RemoteClock};
pub use session::{LoneTicket, Session, Ticket};
