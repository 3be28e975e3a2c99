//! Values of `--member` and `--advertise`: nodes with their addresses.

use std::str::FromStr;

use zonemq_world::Address;

use crate::options::zone;

/// A node of a cluster: `ID=ZONE@API/PEER`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MemberArg {
    pub(crate) id: u64,
    pub(crate) zone: String,
    pub(crate) api: Address,
    pub(crate) peer: Address,
}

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
        let (api, peer) =
            parsed.ok_or("expected two addresses such as 10.0.0.4:9324/10.0.0.4:9424")?;
        Ok(Advertised { api, peer })
    }
}

impl FromStr for MemberArg {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = || {
            let (id, rest) = text.split_once('=')?;
            let (zone, addresses) = rest.split_once('@')?;
            let (api, peer) = addresses.split_once('/')?;
            Some((
                id.parse().ok()?,
                zone,
                api.parse().ok()?,
                peer.parse().ok()?,
            ))
        };
        let (id, name, api, peer) = parts().ok_or(
            "expected a member such as 1=a@10.0.0.1:9324/10.0.0.1:9424, with IP addresses or host names",
        )?;
        Ok(MemberArg {
            id,
            zone: zone(name)?,
            api,
            peer,
        })
    }
}

impl std::fmt::Display for MemberArg {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}={}@{}/{}", self.id, self.zone, self.api, self.peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_option_survives_a_round_trip() {
        for text in [
            "1=a@127.0.0.1:9324/127.0.0.1:9424",
            "2=b@zonemq-2:9324/zonemq-2:9424",
        ] {
            let member: MemberArg = text.parse().expect("well formed");
            assert_eq!(member.to_string(), text);
        }
        assert!("1=a@127.0.0.1:9324".parse::<MemberArg>().is_err());
        assert!("1=@127.0.0.1:1/127.0.0.1:2".parse::<MemberArg>().is_err());
    }
}
