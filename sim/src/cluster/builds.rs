//! The build of zonemq on each node. In half of the runs, all nodes start with an old build. A restart usually upgrades
//! a node to the new build.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

use rand::RngExt;
use zonemq_node::RulesVersion;
use zonemq_scenario::RunLength;

use crate::world::SimRandom;

/// The build on a host, identified by its newest rules version. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct Installed {
    knows: Arc<AtomicU16>,
    /// The newest rules version of any build that the host has had.
    newest_ever: Arc<AtomicU16>,
}

impl Installed {
    fn new(RulesVersion(knows): RulesVersion) -> Installed {
        Installed { knows: Arc::new(knows.into()), newest_ever: Arc::new(knows.into()) }
    }

    /// Installs a build on a new machine.
    pub(crate) fn newest() -> Installed {
        Installed::new(RulesVersion::NEWEST)
    }

    pub(crate) fn knows(&self) -> RulesVersion {
        RulesVersion(self.knows.load(Ordering::Relaxed))
    }

    /// Whether the host has an older build than before.
    pub(crate) fn is_downgraded(&self) -> bool {
        self.knows() < RulesVersion(self.newest_ever.load(Ordering::Relaxed))
    }

    fn replace(&self, RulesVersion(knows): RulesVersion) {
        self.knows.store(knows, Ordering::Relaxed);
        self.newest_ever.fetch_max(knows, Ordering::Relaxed);
    }

    /// Installs the newest build.
    pub(crate) fn upgrade(&self) {
        self.replace(RulesVersion::NEWEST);
    }
}

/// The builds in a run.
#[derive(Clone, Debug)]
pub(crate) enum Builds {
    /// All nodes always have the newest build.
    Newest,
    /// Nodes start with this old build, and a restart may upgrade or downgrade them.
    Mixed(RulesVersion, SimRandom),
    /// Nodes start with this old build, and each restart installs the newest.
    Upgraded(RulesVersion),
}

impl Builds {
    /// The builds that a scenario asks for.
    pub(crate) fn of(run: RunLength, seed: u64) -> Builds {
        match run.upgrade_from {
            Some(old) => {
                Builds::Upgraded(RulesVersion(old.get()).clamp(RulesVersion::OLDEST_SERVED, RulesVersion::NEWEST))
            }
            None if run.surprises => Builds::draw(seed),
            None => Builds::Newest,
        }
    }

    /// Chooses the builds of a run randomly. No build is older than the last release.
    fn draw(seed: u64) -> Builds {
        let random = SimRandom::new(seed, "builds");
        if random.draw(|rng| rng.random_bool(0.5)) {
            let older = RulesVersion::OLDEST_SERVED.0..RulesVersion::NEWEST.0;
            let old = RulesVersion(random.draw(|rng| rng.random_range(older)));
            Builds::Mixed(old, random)
        } else {
            Builds::Newest
        }
    }

    /// A sentence for the report, unless all nodes always have the newest build.
    pub(crate) fn describe(&self) -> Option<String> {
        let (RulesVersion(old), on_restart) = match self {
            Builds::Newest => return None,
            Builds::Mixed(old, _) => (old, "a restart may upgrade or downgrade a node"),
            Builds::Upgraded(old) => (old, "a restart upgrades a node"),
        };
        Some(format!("The nodes begin with an older release (rules version {old}), and {on_restart}."))
    }

    /// The first build of a host.
    pub(crate) fn first(&self) -> Installed {
        Installed::new(match self {
            Builds::Newest => RulesVersion::NEWEST,
            Builds::Mixed(old, _) | Builds::Upgraded(old) => *old,
        })
    }

    /// May install another build before a node restarts.
    pub(crate) fn before_restart(&self, installed: &Installed) {
        let Builds::Mixed(old, random) = self else {
            return installed.upgrade();
        };
        let probability = if installed.knows() == RulesVersion::NEWEST { 0.2 } else { 0.7 };
        if random.draw(|rng| rng.random_bool(probability)) {
            installed.replace(if installed.knows() == RulesVersion::NEWEST { *old } else { RulesVersion::NEWEST });
        }
    }
}
