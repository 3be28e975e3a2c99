//! The user's application beside a local cluster: `--procfile`.
//!
//! 1. `procfile` and `env_file` read the files, and `plan` gives each *copy* of a process its zone, port and access key.
//! 2. `supervisor` starts the copies, restarts those that end, and kills or pauses those that a fault names (`copy`).
//! 3. All copies call the regional router, whose requests and responses pass the supervisor (`supervisor/traffic`). The access key
//!    tells which copy has sent a request. So the supervisor knows the messages of each copy (`work`), can kill it just before
//!    or after a request (`crash`), and can hold its traffic back (`links`).
//!
//! The router and the supervisor therefore share a process: that of `zonemq with`, or under `zonemq up` one of their own
//! (`host`). Other commands reach them through `local/copies.rs`.

mod copy;
pub(crate) mod crash;
mod env_file;
pub(crate) mod fields;
pub(crate) mod host;
mod links;
pub(crate) mod plan;
pub(crate) mod procfile;
mod queues;
pub(crate) mod supervisor;
mod work;
