//! The beginning of a link, in which the router proves that it has the cluster key (challenge and response).
//!
//! The router sends [`PREFACE`], and the node 16 random bytes. The router returns their HMAC as 64 hexadecimal digits,
//! and the node accepts it with one byte, or closes the connection.

use std::io;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use zonemq_edge::protocols::LINK_START;
use zonemq_keys::RouterKey;
use zonemq_world::Stream;

/// The version of the format, which a node announces in its report.
pub const VERSION: u8 = 1;
const PREFACE: [u8; 2] = [LINK_START, VERSION];

/// The signed text. It differs from every header of a caller, which begins with an address.
fn claim(challenge: u128) -> String {
    format!("link {challenge:032x}")
}

/// Performs the router's side of the handshake.
pub(super) async fn prove(stream: &mut impl Stream, key: &RouterKey) -> io::Result<()> {
    send(stream, &PREFACE).await?;
    let signature = key.sign(&claim(stream.read_u128().await?));
    send(stream, signature.as_bytes()).await?;
    stream.read_u8().await.map(drop)
}

/// Performs the node's side of the handshake. `challenge` must not have been used before.
pub async fn verify(stream: &mut impl Stream, keys: &[RouterKey], challenge: u128) -> io::Result<()> {
    if stream.read_u16().await?.to_be_bytes() != PREFACE {
        return Err(io::Error::other("it has another version"));
    }
    send(stream, &challenge.to_be_bytes()).await?;
    let mut signature = [0; 64];
    stream.read_exact(&mut signature).await?;
    let claim = claim(challenge);
    let signature = String::from_utf8_lossy(&signature);
    if !keys.iter().any(|key| key.has_signed(&claim, &signature)) {
        return Err(io::Error::other("it is not signed with the cluster key"));
    }
    send(stream, &[VERSION]).await
}

async fn send(stream: &mut impl Stream, bytes: &[u8]) -> io::Result<()> {
    stream.write_all(bytes).await?;
    stream.flush().await
}

#[cfg(test)]
mod tests {
    use zonemq_keys::ClusterKey;

    use super::*;

    #[tokio::test]
    async fn only_a_router_with_one_of_the_keys_of_the_node_gets_a_link() {
        let key = |byte| RouterKey::new(&ClusterKey::new([byte; 32]));
        for (of_router, is_accepted) in [(2, true), (3, false)] {
            let (mut router, mut node) = tokio::io::duplex(100);
            let proving = async move { prove(&mut router, &key(of_router)).await.is_ok() };
            let verifying = async move { verify(&mut node, &[key(1), key(2)], 7).await.is_ok() };
            assert_eq!(tokio::join!(proving, verifying), (is_accepted, is_accepted));
        }
    }
}
