//! IP networks such as `10.0.0.0/8`.

use std::net::IpAddr;
use std::str::FromStr;

/// All addresses with the same prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Subnet {
    bits: u128,
    mask: u128,
}

/// The text is not a network in CIDR notation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it must be an address or network such as 10.0.0.0/8, 192.168.1.7 or fd00::/8")]
pub struct InvalidSubnet;

/// Length of the prefix of IPv4-mapped IPv6 addresses, which systems report if a socket accepts both versions.
const V4_PREFIX: u32 = 96;

fn bits_of(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().to_bits(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

impl Subnet {
    /// Whether the network contains this address.
    pub fn contains(&self, address: IpAddr) -> bool {
        bits_of(address) & self.mask == self.bits
    }
}

impl FromStr for Subnet {
    type Err = InvalidSubnet;

    fn from_str(text: &str) -> Result<Subnet, InvalidSubnet> {
        let (address, length) = match text.split_once('/') {
            Some((address, length)) => (address, Some(length)),
            None => (text, None),
        };
        let address: IpAddr = address.parse().map_err(|_| InvalidSubnet)?;
        let before = if address.is_ipv4() { V4_PREFIX } else { 0 };
        let length: u32 = match length {
            Some(length) => length.parse().map_err(|_| InvalidSubnet)?,
            None => u128::BITS - before,
        };
        if length > u128::BITS - before {
            return Err(InvalidSubnet);
        }
        let free = u128::BITS - before - length;
        let mask = u128::MAX.checked_shl(free).unwrap_or(0);
        Ok(Subnet {
            bits: bits_of(address) & mask,
            mask,
        })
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
        for wrong in [
            "",
            "10.0.0/8",
            "10.0.0.0/33",
            "fd00::/129",
            "10.0.0.0/",
            "all",
        ] {
            assert_eq!(wrong.parse::<Subnet>(), Err(InvalidSubnet), "{wrong}");
        }
    }
}
