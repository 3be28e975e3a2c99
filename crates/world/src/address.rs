//! Network addresses as in options and configuration: `10.0.0.1:9324`, `[::1]:9324`, `zonemq-1:9324`.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

/// A host and a port. A host name is resolved for each connection, because the machine may move.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[allow(missing_docs, reason = "plain data")]
pub struct Address {
    pub host: Host,
    pub port: u16,
}

/// A machine, by its IP address or its name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Host {
    /// An IP address.
    Ip(IpAddr),
    /// A name for DNS or `/etc/hosts`.
    Name(String),
}

/// The text is not an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not an address like 10.0.0.1:9324 or zonemq-1:9324")]
pub struct InvalidAddress;

/// The maximum length of a name in DNS.
const MAX_NAME_LENGTH: usize = 253;

impl Address {
    /// Whether only processes on the same machine can reach this address.
    pub fn is_loopback(&self) -> bool {
        match &self.host {
            Host::Ip(ip) => ip.to_canonical().is_loopback(),
            Host::Name(name) => name.eq_ignore_ascii_case("localhost"),
        }
    }
}

impl From<SocketAddr> for Address {
    fn from(address: SocketAddr) -> Address {
        Address { host: Host::Ip(address.ip()), port: address.port() }
    }
}

impl FromStr for Address {
    type Err = InvalidAddress;

    fn from_str(text: &str) -> Result<Address, InvalidAddress> {
        if let Ok(address) = text.parse::<SocketAddr>() {
            return Ok(address.into());
        }
        let (name, port) = text.rsplit_once(':').ok_or(InvalidAddress)?;
        let is_name_byte = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        // An invalid IP address would otherwise be sent to a name server.
        let is_name = name.bytes().any(|byte| byte.is_ascii_alphabetic());
        if !is_name || name.len() > MAX_NAME_LENGTH || !name.bytes().all(is_name_byte) {
            return Err(InvalidAddress);
        }
        Ok(Address { host: Host::Name(name.to_owned()), port: port.parse().map_err(|_| InvalidAddress)? })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.host {
            Host::Ip(ip) => SocketAddr::new(*ip, self.port).fmt(f),
            Host::Name(name) => write!(f, "{name}:{}", self.port),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_round_trip() {
        for (text, is_loopback) in [
            ("10.0.0.1:9324", false),
            ("[::1]:9324", true),
            ("127.0.0.1:1", true),
            ("localhost:9324", true),
            ("zonemq-1:9324", false),
            ("zonemq_1.queue.example.:9324", false),
        ] {
            let address: Address = text.parse().expect(text);
            assert_eq!(address.to_string(), text);
            assert_eq!(address.is_loopback(), is_loopback, "{text}");
        }
        let long = format!("{}:1", "a".repeat(254));
        for wrong in ["zonemq", "zonemq:", ":1", "a b:1", "10.0.0:1", "::1:9324", "a:70000", &long] {
            assert_eq!(wrong.parse::<Address>(), Err(InvalidAddress), "{wrong}");
        }
    }
}
