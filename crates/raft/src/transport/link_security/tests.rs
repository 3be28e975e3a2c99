//! Connections in memory between two nodes with keys of their own.

use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

use super::*;

const OLD: u8 = 1;
const NEW: u8 = 2;

/// A node in a cluster of three with these keys; 0 means none.
fn node(me: NodeId, keys: &[u8]) -> LinkSecurity {
    let key = |key: &u8| match *key {
        0 => LinkKey::None,
        key => LinkKey::Cluster(ClusterKey::new([key; 32])),
    };
    let keys: Vec<LinkKey> = keys.iter().map(key).collect();
    let security = LinkSecurity::new(me, &keys).unwrap();
    for member in 1..=3 {
        security.admit(member).unwrap();
    }
    security
}

/// The last refusal of a connection, as logged on each side.
#[derive(Debug, Default, PartialEq)]
struct Refused {
    here: String,
    there: String,
}

/// Connects to node 2 in each mode. Returns the authenticated client once data was exchanged in both directions.
async fn dial(from: &LinkSecurity, to: &LinkSecurity) -> Result<VerifiedIdentity, Refused> {
    let mut refused = Refused::default();
    for mode in from.modes_for(2).unwrap() {
        let (here, there) = duplex(4_000);
        let dialling = async {
            let mut stream = mode.begin(here).await?;
            stream.write_all(b"question").await?;
            stream.flush().await?;
            let mut answer = [0; 6];
            stream.read_exact(&mut answer).await?;
            io::Result::Ok(answer)
        };
        let accepting = async {
            let (mut stream, proven) = to.accept(there).await?;
            let mut question = [0; 8];
            stream.read_exact(&mut question).await?;
            assert_eq!(&question, b"question");
            stream.write_all(b"answer").await?;
            stream.flush().await?;
            io::Result::Ok(proven)
        };
        match tokio::join!(dialling, accepting) {
            (Ok(answer), Ok(proven)) => {
                assert_eq!(&answer, b"answer");
                return Ok(proven);
            }
            (Err(here), Err(there)) => {
                refused = Refused { here: explained(here).to_string(), there: there.to_string() }
            }
            (Ok(_), Err(error)) => panic!("only the one who was dialled found a fault: {error}"),
            (Err(error), Ok(_)) => panic!("only the one who dialled found a fault: {error}"),
        }
    }
    Err(refused)
}

#[tokio::test]
async fn nodes_with_the_same_key_authenticate_each_other() {
    for id in [1, 3] {
        let proven = dial(&node(id, &[OLD]), &node(2, &[OLD])).await;
        assert_eq!(proven, Ok(VerifiedIdentity::Node(id)));
    }
}

#[tokio::test]
async fn clients_without_a_valid_key_are_refused_with_advice() {
    for (from, to, reason) in [
        (node(1, &[0]), node(2, &[OLD]), SecurityError::PeerHasNoKey),
        (node(1, &[OLD]), node(2, &[0]), SecurityError::NodeHasNoKey),
        (node(1, &[NEW]), node(2, &[OLD]), SecurityError::WrongKey),
        // Neither a member nor a node that may have joined recently.
        (node(99, &[OLD]), node(2, &[OLD]), SecurityError::WrongKey),
    ] {
        let refused = dial(&from, &to).await.unwrap_err();
        assert_eq!(refused.there, reason.to_string());
        if reason == SecurityError::WrongKey {
            let heard = SecurityError::PeerHasOtherKey;
            assert_eq!(refused.here, heard.to_string(), "its own log says it, too");
        }
    }
}

#[tokio::test]
async fn nodes_that_joined_after_startup_can_authenticate() {
    let to = node(2, &[OLD]);
    assert_eq!(dial(&node(4, &[OLD]), &to).await, Ok(VerifiedIdentity::Node(4)));
    let far = node(99, &[OLD]);
    assert!(dial(&far, &to).await.is_err());
    to.admit(99).unwrap();
    assert_eq!(dial(&far, &to).await, Ok(VerifiedIdentity::Node(99)));
}

#[tokio::test]
async fn a_server_with_the_identity_of_another_node_is_refused_by_its_name() {
    let from = node(1, &[OLD]);
    let other = node(3, &[OLD]);
    let refused = dial(&from, &other).await.unwrap_err();
    assert!(refused.here.starts_with("n3 answers at its address"), "{refused:?}");
    assert_eq!(refused.there, SecurityError::OtherNodeExpected.to_string());
}

#[tokio::test]
async fn keys_can_be_introduced_and_rotated_node_by_node() {
    for old in [0, OLD] {
        let steps = [&[old][..], &[NEW, old], &[NEW]];
        for pair in steps.windows(2) {
            for (from, to) in [(pair[0], pair[1]), (pair[1], pair[0])] {
                let (from, to) = (node(1, from), node(2, to));
                let result = dial(&from, &to).await;
                assert!(result.is_ok(), "{result:?}");
                let modes = from.modes_for(2).unwrap().len();
                assert!(old == 0 || modes == 1, "nobody is refused meanwhile");
            }
        }
    }
}

#[tokio::test]
async fn invalid_first_bytes_close_the_connection() {
    let bytes: Vec<u8> = (0..=255).cycle().take(5_000).collect();
    for first in [TLS_HANDSHAKE, 0, 0xff] {
        let (mut here, there) = duplex(10_000);
        here.write_all(&[first]).await.unwrap();
        here.write_all(&bytes).await.unwrap();
        assert!(node(2, &[OLD]).accept(there).await.is_err());
    }
}

#[tokio::test]
async fn peer_that_sends_nothing_is_not_reported_as_lacking_the_cluster_key() {
    let (here, there) = duplex(1);
    drop(here);
    let left = node(2, &[OLD]).accept(there).await.err().unwrap();
    assert_eq!(left.kind(), io::ErrorKind::UnexpectedEof);
}
