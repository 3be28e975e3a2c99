//! The simulated world of a node, in which everything follows from the seed.

mod clock;
pub(crate) mod coverage;
pub(crate) mod disk;
mod fabric;
mod gates;
pub(crate) mod network;

use std::net::IpAddr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use zonemq_recording::Recorder;
pub(crate) use zonemq_workload::Seeded as SimRandom;
use zonemq_world::{Random, World};

pub(crate) use self::clock::SimClock;
use self::coverage::Coverage;
pub(crate) use self::disk::SimDisk;
pub(crate) use self::gates::{Gates, Link, VOTE_LATENCY};
pub(crate) use self::network::SimNetwork;
pub(crate) use fabric::Fabric;

/// The start time of every simulation, 2026-01-01, so that all have the same time of day.
pub(crate) const EPOCH: Duration = Duration::from_hours(490_896);

/// A machine's uptime at the start is random, up to a month, because the monotonic clocks of different machines are
/// unrelated.
const MAX_UPTIME_SECONDS: u64 = 30 * 24 * 3_600;

/// The simulated time since the start on the current host. Between two steps of the simulation, no host has a clock.
pub(crate) fn elapsed() -> Duration {
    turmoil::sim_elapsed().unwrap_or_else(last_step)
}

/// The simulated time at the end of the last step. Reading it is as cheap as reading a real clock.
pub(crate) fn last_step() -> Duration {
    let now = SystemTime::now().duration_since(UNIX_EPOCH + EPOCH);
    now.unwrap_or_default()
}

/// Records what a node does, as real nodes do.
pub(crate) fn recorder() -> Recorder {
    Recorder::new(elapsed)
}

/// The clock, disk, network and random numbers of a host. They outlive its node.
#[derive(Clone, Debug)]
pub(crate) struct SimWorld {
    clock: SimClock,
    disk: SimDisk,
    network: SimNetwork,
    random: SimRandom,
}

impl SimWorld {
    pub(crate) fn new(seed: u64, name: &str, address: IpAddr, fabric: &Fabric, coverage: &Coverage) -> SimWorld {
        let uptime = SimRandom::new(seed, &format!("uptime of {name}")).next_u64();
        SimWorld {
            clock: SimClock::new(Duration::from_secs(uptime % MAX_UPTIME_SECONDS), coverage),
            disk: SimDisk::new(SimRandom::new(seed, &format!("disk of {name}")), coverage),
            network: SimNetwork::new(fabric, address),
            random: SimRandom::new(seed, name),
        }
    }
}

impl World for SimWorld {
    type Clock = SimClock;
    type Disk = SimDisk;
    type Network = SimNetwork;
    type Random = SimRandom;

    fn clock(&self) -> &SimClock {
        &self.clock
    }
    fn disk(&self) -> &SimDisk {
        &self.disk
    }
    fn network(&self) -> &SimNetwork {
        &self.network
    }
    fn random(&self) -> &SimRandom {
        &self.random
    }
}
