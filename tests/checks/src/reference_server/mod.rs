//! The reference server: the upper limit for three nodes on this machine if a 200 means that a majority has synced.
//!
//! It does HTTP, JSON, MD5, group commit and `fdatasync` on each node. It has neither Raft nor queues, so nothing can
//! be received. Machines differ and are noisy, so results are given as ratios to this server in the same run.

mod cluster;
mod commit;
mod http;
mod journal;

use std::io::Read;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::Context;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

pub use cluster::ReferenceCluster;
use commit::Commits;
use journal::Journal;

/// One node of the reference server.
#[derive(Debug, clap::Args)]
pub struct NodeArgs {
    /// The journal of this node
    file: PathBuf,
    /// The addresses of the followers. Without any, this node is a follower
    followers: Vec<String>,
}

/// Prints `ready ADDRESS`, and serves until standard input is closed.
pub fn run(args: &NodeArgs) -> anyhow::Result<()> {
    end_with_standard_input();
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    if args.followers.is_empty() {
        // A follower serves one connection, and one record at a time.
        let runtime = runtime.worker_threads(1).enable_all().build()?;
        runtime.block_on(follow(&args.file))
    } else {
        let runtime = runtime.enable_all().build()?;
        runtime.block_on(lead(&args.file, &args.followers))
    }
}

/// The benchmark holds the other end of the pipe, so no node outlives it.
fn end_with_standard_input() {
    std::thread::spawn(|| {
        let _ = std::io::stdin().read_to_end(&mut Vec::new());
        std::process::exit(0);
    });
}

async fn listen() -> anyhow::Result<TcpListener> {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
    let listener = TcpListener::bind(address).await?;
    println!("ready {}", listener.local_addr()?);
    Ok(listener)
}

/// Reads length-prefixed records from the leader, and acknowledges each with one byte once it is synced.
async fn follow(file: &Path) -> anyhow::Result<()> {
    let mut journal = Journal::create(file)?;
    let (mut leader, _) = listen().await?.accept().await?;
    leader.set_nodelay(true)?;
    let mut record = Vec::new();
    loop {
        let length = leader.read_u32().await?;
        record.resize(length as usize, 0);
        leader.read_exact(&mut record).await?;
        tokio::task::block_in_place(|| journal.append(&record))?;
        leader.write_u8(1).await?;
    }
}

async fn lead(file: &Path, followers: &[String]) -> anyhow::Result<()> {
    let mut peers = Vec::new();
    for follower in followers {
        let peer = TcpStream::connect(follower).await;
        let peer = peer.with_context(|| format!("{follower} does not follow"))?;
        peer.set_nodelay(true)?;
        peers.push(peer);
    }
    let commits = Commits::start(Journal::create(file)?, peers);
    http::serve(listen().await?, commits).await
}
