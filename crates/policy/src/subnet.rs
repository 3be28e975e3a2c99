//! IP networks such as `10.0.0.0/8`.

use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;

/// All addresses with the same prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Subnet(IpNet);

/// The text is not a network in CIDR notation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it must be an address or network such as 10.0.0.0/8, 192.168.1.7 or fd00::/8")]
pub struct InvalidSubnet;

impl Subnet {
    /// Whether the network contains this address, in either of its forms: systems report IPv4-mapped IPv6 addresses if a
    /// socket accepts both versions.
    pub fn contains(&self, address: IpAddr) -> bool {
        match address.to_canonical() {
            IpAddr::V4(it) if self.0.addr().is_ipv6() => self.0.contains(&IpAddr::from(it.to_ipv6_mapped())),
            it => self.0.contains(&it),
        }
    }
}

impl FromStr for Subnet {
    type Err = InvalidSubnet;

    /// Stored policies can have forms that the parser of `IpNet` refuses, such as a single address.
    fn from_str(text: &str) -> Result<Subnet, InvalidSubnet> {
        let subnet = match text.split_once('/') {
            Some((address, length)) => address
                .parse()
                .ok()
                .zip(length.parse().ok())
                .and_then(|(address, length)| IpNet::new(address, length).ok()),
            None => text.parse::<IpAddr>().ok().map(IpNet::from),
        };
        subnet.map(|it| Subnet(it.trunc())).ok_or(InvalidSubnet)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cidr_block_contains_all_addresses_with_its_prefix() {
        let has = |subnet: &str, address: &str| {
            let subnet: Subnet = subnet.parse().expect(subnet);
            subnet.contains(address.parse().expect(address))
        };
        assert!(has("10.0.0.0/8", "10.255.0.1"));
        assert!(has("10.1.2.3/8", "10.0.0.1"), "what follows does not count");
        assert!(has("10.0.0.0/8", "::ffff:10.0.0.1"));
        assert!(!has("10.0.0.0/8", "11.0.0.1"));
        assert!(has("192.168.1.7", "192.168.1.7") && !has("192.168.1.7", "192.168.1.8"));
        assert!(has("0.0.0.0/0", "8.8.8.8") && !has("0.0.0.0/0", "fd00::1"));
        assert!(has("fd00::/8", "fd12::1") && has("::/0", "8.8.8.8"));
    }

    #[test]
    fn invalid_cidr_blocks_are_rejected() {
        for wrong in ["", "10.0.0/8", "10.0.0.0/33", "fd00::/129", "10.0.0.0/", "all"] {
            assert_eq!(wrong.parse::<Subnet>(), Err(InvalidSubnet), "{wrong}");
        }
    }
}
