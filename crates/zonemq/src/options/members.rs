//! Values of `--member` and `--advertise`: nodes with their addresses.

use std::str::FromStr;

use zonemq_admin::requests::NewNode;
use zonemq_node::Member;
use zonemq_world::Address;

use crate::options::zone;

/// The addresses of a node: `API/PEER`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Advertised {
    pub(crate) api: Address,
    pub(crate) peer: Address,
}

impl FromStr for Advertised {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts = text.split_once('/');
        let parsed = parts.and_then(|(api, peer)| Some((api.parse().ok()?, peer.parse().ok()?)));
        let (api, peer) = parsed.ok_or("expected two addresses such as 10.0.0.4:9324/10.0.0.4:9424")?;
        Ok(Advertised { api, peer })
    }
}

/// Parses the addresses of a node that joins.
pub(crate) fn advertised(text: &str) -> Result<Advertised, String> {
    text.split('/').try_for_each(NewNode::check_callable)?;
    Ok(text.parse()?)
}

/// Parses a node of a cluster: `ID=ZONE@API/PEER`.
pub(crate) fn member(text: &str) -> Result<Member, String> {
    let parts = || {
        let (id, rest) = text.split_once('=')?;
        let (zone, addresses) = rest.split_once('@')?;
        Some((id.parse().ok()?, zone, addresses.parse().ok()?))
    };
    let (id, name, Advertised { api, peer }) =
        parts().ok_or("expected a member such as 1=a@10.0.0.1:9324/10.0.0.1:9424, with IP addresses or host names")?;
    Ok(Member { id, zone: zone(name)?, api, peer })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_option_survives_a_round_trip() {
        for text in ["1=a@127.0.0.1:9324/127.0.0.1:9424", "2=b@zonemq-2:9324/zonemq-2:9424"] {
            assert_eq!(member(text).expect("well formed").to_string(), text);
        }
        assert!(member("1=a@127.0.0.1:9324").is_err());
        assert!(member("1=@127.0.0.1:1/127.0.0.1:2").is_err());
    }
}
