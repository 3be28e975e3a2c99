//! The links between nodes to which a fault applies.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::Deserialize;

use crate::target::{InvalidTarget, Members, Target, TargetError};

/// Links between nodes: given ones, or all links of some nodes. Faults that do not apply to links use only the nodes.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub enum Links {
    /// From each of the first nodes to each of the second: `n1->n3`.
    OneWay(Target, Target),
    /// In both directions: `n1-n3`.
    BothWays(Target, Target),
    /// All links of these nodes.
    Of(Target),
}

impl Links {
    /// The affected directions as pairs of sender and receiver; at least one.
    pub fn resolve(&self, members: &Members) -> Result<BTreeSet<(u64, u64)>, TargetError> {
        let between = |from: &[u64], to: &[u64]| -> BTreeSet<(u64, u64)> {
            let pairs = from.iter().flat_map(|f| to.iter().map(|t| (*f, *t)));
            pairs.filter(|(from, to)| from != to).collect()
        };
        let mut directions = match self {
            Links::OneWay(from, to) | Links::BothWays(from, to) => {
                between(&from.resolve(members)?, &to.resolve(members)?)
            }
            Links::Of(target) => {
                let inside = target.resolve(members)?;
                let all: Vec<u64> = members.ids().collect();
                let is_outside = |id: &u64| !inside.contains(id);
                let outside: Vec<u64> = all.iter().copied().filter(is_outside).collect();
                let others = if outside.is_empty() { &all } else { &outside };
                between(&inside, others)
            }
        };
        if !matches!(self, Links::OneWay(..)) {
            let reversed: Vec<_> = directions.iter().map(|(from, to)| (*to, *from)).collect();
            directions.extend(reversed);
        }
        if directions.is_empty() {
            return Err(TargetError::NoLink(self.to_string()));
        }
        Ok(directions)
    }

    /// The given nodes, or those at either end of the links.
    pub fn nodes(&self) -> Target {
        match self {
            Links::OneWay(from, to) | Links::BothWays(from, to) => Target::List(vec![from.clone(), to.clone()]),
            Links::Of(target) => target.clone(),
        }
    }
}

/// The text is neither a link nor a target.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}, or a link: n1-n2, or n1->n2 for one direction")]
pub struct InvalidLinks(#[from] InvalidTarget);

impl FromStr for Links {
    type Err = InvalidLinks;

    fn from_str(text: &str) -> Result<Links, InvalidLinks> {
        if let Some((from, to)) = text.split_once("->") {
            return Ok(Links::OneWay(from.parse()?, to.parse()?));
        }
        // Only links between single nodes are split at the hyphen, because `leader-zone` has one, too.
        if let Some((from, to)) = text.split_once('-')
            && let (Ok(from @ Target::Node(_)), Ok(to @ Target::Node(_))) = (from.parse(), to.parse())
        {
            return Ok(Links::BothWays(from, to));
        }
        Ok(Links::Of(text.parse()?))
    }
}

impl TryFrom<String> for Links {
    type Error = InvalidLinks;

    fn try_from(text: String) -> Result<Links, InvalidLinks> {
        text.parse()
    }
}

impl fmt::Display for Links {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Links::OneWay(from, to) => write!(f, "{from}->{to}"),
            Links::BothWays(from, to) => write!(f, "{from}-{to}"),
            Links::Of(nodes) => nodes.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::target::tests::five;

    #[test]
    fn link_targets_resolve_to_directed_pairs_of_nodes() {
        let links = |text: &str| -> Vec<(u64, u64)> {
            let links: Links = text.parse().expect("well formed");
            let links = links.resolve(&five(Some(2))).expect("there are such links");
            links.into_iter().collect()
        };
        assert_eq!(links("n1->n3"), [(1, 3)]);
        assert_eq!(links("n1-n3"), [(1, 3), (3, 1)]);
        assert_eq!(links("all->leader"), [(1, 2), (3, 2), (4, 2), (5, 2)]);
        assert_eq!(links("n5").len(), 8);
        assert_eq!(links("leader-zone").len(), 12);
        assert_eq!(links("all").len(), 20);
        for wrong in ["n1-leader", "n1->", "n1-", "n1>n2", ""] {
            assert!(wrong.parse::<Links>().is_err(), "{wrong}");
        }
        let itself: Links = "n1-n1".parse().expect("well formed");
        assert!(itself.resolve(&five(None)).is_err());
    }

    #[test]
    fn link_targets_round_trip_through_text() {
        for text in [
            "leader",
            "leader-minority",
            "leader-zone",
            "zone:b",
            "zone:?",
            "n1-n2",
            "n1->n3",
            "all->leader",
            "n1,zone:b",
        ] {
            let links: Links = text.parse().expect("well formed");
            assert_eq!(links.to_string(), text);
        }
    }
}
