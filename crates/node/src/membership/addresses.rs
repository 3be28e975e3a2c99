//! Which addresses a node may have when it joins. Other nodes open the connections over which it gets its copy, so a node
//! that they cannot call would stay a member without data.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join;
use tokio::time::timeout;
use zonemq_admin::requests::NewNode;
use zonemq_world::{Address, Host, Network};

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

/// Parses an address of a node that joins.
pub(super) fn callable(text: &str) -> Result<Address, String> {
    NewNode::check_callable(text)?;
    text.parse().map_err(|_| format!("{text:?} is not an address with a port"))
}

/// Fails for a loopback address if the `peers`, which must all call it, are on several machines.
pub(super) fn check_reachable<'p>(address: &Address, peers: impl Iterator<Item = &'p Address>) -> Result<(), String> {
    let machines: BTreeSet<&Host> = peers.filter(|it| !it.is_loopback()).map(|it| &it.host).collect();
    if address.is_loopback() && machines.len() > 1 {
        return Err(format!(
            "nodes on other machines cannot call {address}: name this machine's address in their network with --advertise"
        ));
    }
    Ok(())
}

/// Whether `address` is one of `others`, also under another name. A name that does not resolve in time equals only itself.
pub(super) async fn is_one_of(network: &impl Network, address: &Address, others: [&Address; 2]) -> bool {
    let resolve = async |it| timeout(LOOKUP_TIMEOUT, network.look_up(it)).await.ok().and_then(Result::ok);
    for other in others.into_iter().filter(|it| it.port == address.port) {
        if other == address {
            return true;
        }
        if let (Some(ones), Some(others)) = join(resolve(address), resolve(other)).await
            && ones.iter().any(|it| others.contains(it))
        {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> Address {
        text.parse().expect(text)
    }

    #[test]
    fn address_that_no_peer_can_call_is_refused() {
        for text in ["0.0.0.0:9424", "[::]:9424", "[::ffff:0.0.0.0]:9424", "224.0.0.1:9424", "n4:0"] {
            assert!(callable(text).is_err(), "{text}");
        }
        for text in ["10.0.0.4:9424", "127.0.0.1:9424", "n4:9424"] {
            assert_eq!(callable(text), Ok(address(text)));
        }
        let joins = |new, peers: [&str; 2]| check_reachable(&address(new), peers.map(address).iter()).is_ok();
        assert!(!joins("localhost:4", ["10.0.0.1:1", "10.0.0.2:1"]));
        assert!(joins("10.0.0.4:1", ["10.0.0.1:1", "10.0.0.2:1"]));
        assert!(joins("127.0.0.1:4", ["10.0.0.1:1", "10.0.0.1:2"]));
        assert!(joins("127.0.0.1:4", ["127.0.0.1:1", "127.0.0.2:1"]));
    }
}
