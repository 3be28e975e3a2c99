//! The table `[cluster]` of a scenario file.

use serde::Deserialize;

use crate::plan::RandomSource;

/// The probability that the seed turns a switch such as `takes_detours` on. Real nodes have these switches on, but
/// their workarounds can also hide a bug.
const ON_PROBABILITY: f64 = 2.0 / 3.0;

/// Number of zones, of nodes in each, and of queue groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "WrittenSize")]
#[allow(clippy::struct_excessive_bools, reason = "independent keys of a file")]
pub struct Size {
    /// Zones are called `a`, `b`, and so on.
    pub zones: u8,
    /// Nodes in each zone.
    pub nodes_per_zone: u8,
    /// The number of queue groups, if the cluster has any.
    pub queue_groups: Option<u32>,
    /// Whether busy queues are spread over them, as after `zonemq scale`.
    pub spreads_busy_queues: bool,
    /// Whether leadership leaves a slow zone, as it does by default outside of scenarios.
    pub leaves_slow_zones: bool,
    /// Whether nodes record the end of their log before each acknowledgement: see `--sync-end-mark`.
    pub sync_end_mark: bool,
    /// Whether nodes without queue groups find a way around a cut link, as they do outside of scenarios.
    pub takes_detours: bool,
    /// The switches that are off until [the seed has chosen](Self::draw_switches).
    pub drawn: DrawnSwitches,
}

/// The switches that a file sets to `"drawn"`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DrawnSwitches {
    leaves_slow_zones: bool,
    takes_detours: bool,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(untagged, expecting = "expected true, false or \"drawn\"")]
enum Switch {
    Set(bool),
    Word(Word),
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Word {
    Drawn,
}

const ON: Option<Switch> = Some(Switch::Set(true));
const DRAWN: Option<Switch> = Some(Switch::Word(Word::Drawn));

/// The form in the file, before it is checked.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenSize {
    zones: Option<u8>,
    nodes_per_zone: Option<u8>,
    #[serde(default)]
    spread_busy_queues: bool,
    leave_slow_zones: Option<Switch>,
    sync_end_mark: Option<bool>,
    take_detours: Option<Switch>,
    queue_groups: Option<u32>,
}

impl TryFrom<WrittenSize> for Size {
    type Error = &'static str;

    fn try_from(written: WrittenSize) -> Result<Size, &'static str> {
        let default = Size::default();
        let zones = written.zones.unwrap_or(default.zones);
        let nodes_per_zone = written.nodes_per_zone.unwrap_or(default.nodes_per_zone);
        let nodes = u16::from(zones) * u16::from(nodes_per_zone);
        if zones > 26 || nodes == 0 || nodes > 15 {
            return Err("a cluster has 1 to 26 zones and 1 to 15 nodes");
        }
        if written.queue_groups > Some(64) {
            return Err("a cluster has at most 64 queue groups");
        }
        Ok(Size {
            zones,
            nodes_per_zone,
            queue_groups: written.queue_groups.filter(|count| *count > 0),
            spreads_busy_queues: written.spread_busy_queues,
            leaves_slow_zones: written.leave_slow_zones == ON,
            sync_end_mark: written.sync_end_mark.unwrap_or(default.sync_end_mark),
            takes_detours: written.take_detours == ON,
            drawn: DrawnSwitches {
                leaves_slow_zones: written.leave_slow_zones == DRAWN,
                takes_detours: written.take_detours == DRAWN,
            },
        })
    }
}

impl Default for Size {
    fn default() -> Self {
        Size {
            zones: 3,
            nodes_per_zone: 1,
            queue_groups: None,
            spreads_busy_queues: false,
            leaves_slow_zones: false,
            sync_end_mark: true,
            takes_detours: false,
            drawn: DrawnSwitches::default(),
        }
    }
}

impl Size {
    /// Lets the seed choose the switches that the file leaves to it.
    pub fn draw_switches(&mut self, random: &mut impl RandomSource) {
        // Both are always drawn, so that setting one does not change the other.
        let [leaves, takes] = [(); 2].map(|()| random.happens(ON_PROBABILITY));
        self.leaves_slow_zones |= self.drawn.leaves_slow_zones && leaves;
        self.takes_detours |= self.drawn.takes_detours && takes;
    }

    /// Whether the file sets nothing, apart from leaving switches to the seed.
    pub fn is_unset(self) -> bool {
        let drawn = self.drawn;
        self == Size { drawn, ..Size::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Answers each question with the same word.
    struct Always(bool);

    impl RandomSource for Always {
        fn between(&mut self, least: f64, _: f64) -> f64 {
            least
        }
        fn below(&mut self, _: u32) -> u32 {
            0
        }
        fn happens(&mut self, _: f64) -> bool {
            self.0
        }
        fn weighted(&mut self, _: &[u32]) -> Option<usize> {
            None
        }
    }

    #[test]
    fn the_seed_chooses_only_switches_that_are_drawn() {
        let switches = |text: &str, random| {
            let mut size: Size = toml::from_str(text).unwrap();
            size.draw_switches(&mut Always(random));
            (size.leaves_slow_zones, size.takes_detours)
        };
        let one_drawn = "leave_slow_zones = true\ntake_detours = 'drawn'";
        assert_eq!(switches(one_drawn, true), (true, true));
        assert_eq!(switches(one_drawn, false), (true, false));
        assert_eq!(switches("take_detours = false", true), (false, false));
        let error = toml::from_str::<Size>("take_detours = 'yes'").unwrap_err();
        assert!(error.to_string().contains("true, false or \"drawn\""), "{error}");
    }
}
