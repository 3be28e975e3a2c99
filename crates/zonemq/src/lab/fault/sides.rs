//! The groups of nodes that a partition separates.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use zonemq_scenario::{Members, Target};

use crate::failure::Failure;
use crate::options::zone;

/// The groups of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Sides(Vec<Side>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Side {
    Of(Target),
    Rest,
}

impl Sides {
    /// Whether all groups are named by their zones.
    pub(super) fn are_zones(&self) -> bool {
        self.0.iter().all(|side| match side {
            Side::Of(target) => target.parts().into_iter().all(Target::is_zone),
            Side::Rest => true,
        })
    }

    /// The nodes of each group.
    pub(super) fn resolve(&self, members: &Members) -> Result<Vec<Vec<u64>>, Failure> {
        let mut taken = BTreeSet::new();
        let mut sides = Vec::new();
        for side in &self.0 {
            let Side::Of(target) = side else { continue };
            let nodes = target.resolve(members)?;
            if let Some(duplicate) = nodes.iter().find(|id| !taken.insert(**id)) {
                return Err(Failure::Usage(format!("n{duplicate} is in two groups of {self}")));
            }
            sides.push(nodes);
        }
        if self.0.contains(&Side::Rest) {
            sides.push(members.ids().filter(|id| !taken.contains(id)).collect());
        }
        sides.retain(|side| !side.is_empty());
        if sides.len() < 2 {
            return Err(Failure::Usage(format!(
                "a partition needs at least two groups, as in 'a|b,c'; {self} has one"
            )));
        }
        Ok(sides)
    }
}

impl FromStr for Sides {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let member = |name: &str| -> Result<Target, String> {
            // Here zones can be written without `zone:`.
            name.parse().or_else(|_| zone(name).map(Target::Zone))
        };
        let side = |text: &str| -> Result<Side, String> {
            if text == "rest" {
                return Ok(Side::Rest);
            }
            let members: Result<_, _> = text.split(',').map(member).collect();
            Ok(Side::Of(Target::List(members?)))
        };
        let sides: Result<Vec<Side>, String> = text.split('|').map(side).collect();
        sides.map(Sides)
    }
}

impl fmt::Display for Sides {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sides = self.0.iter().map(|side| match side {
            Side::Of(nodes) => nodes.to_string(),
            Side::Rest => "rest".to_owned(),
        });
        f.write_str(&sides.collect::<Vec<_>>().join("|"))
    }
}

#[cfg(test)]
mod tests {
    use zonemq_admin::prediction::ClusterView;

    use super::super::plan::members;
    use super::*;

    #[test]
    fn partition_sides_are_zones_or_nodes_and_cannot_overlap() {
        let five = ClusterView::of_zones(["a", "b", "c", "a", "b"], Some(2));
        let sides = |text: &str| {
            let sides: Sides = text.parse().expect("well formed");
            sides.resolve(&members(&five))
        };
        let is = |text: &str| sides(text).expect("two sides");
        assert_eq!(is("a|b,c"), [vec![1, 4], vec![2, 3, 5]]);
        assert_eq!(is("leader|rest"), [vec![2], vec![1, 3, 4, 5]]);
        assert_eq!(is("n1|n2|n3"), [vec![1], vec![2], vec![3]]);
        assert!(sides("a").is_err());
        assert!(sides("a|n1").is_err());
        assert!(sides("a|d").is_err());
        assert!("a||b".parse::<Sides>().is_err());
    }
}
