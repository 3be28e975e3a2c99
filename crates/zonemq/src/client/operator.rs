//! Finds the root access key, with which requests of the operator are signed. Without it, requests are sent unsigned,
//! which nodes accept if they require no signatures.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use zonemq_keys::AccessKey;

use crate::files::key_file;
use crate::http::Client;
use crate::local::cluster::DataFolder;

/// A client for a local cluster, whose key is in its data folder.
pub(crate) fn local_client(folder: &DataFolder) -> Client {
    Client::default().signing(root_key(&folder.key_file()))
}

/// The key for a node at `--endpoint`: from the given file, or else from the one with which the node was started, if it
/// runs on this machine and this user can read the file.
pub(crate) fn key_for_node(process: u32, key_file: Option<&Path>) -> Option<AccessKey> {
    root_key(&key_file.map(Path::to_owned).or_else(|| key_of(process))?)
}

/// The key file of a running node, according to its command line and environment.
fn key_of(process: u32) -> Option<PathBuf> {
    let process = Path::new("/proc").join(process.to_string());
    let read = |name| fs::read(process.join(name)).ok();
    let words = read("cmdline")?;
    let variables = read("environ")?;
    let mut words = words.split(|byte| *byte == 0);
    let is_node = words.next()?.ends_with(b"zonemq") && words.next()? == b"node";
    let named = cluster_key_option(words).or_else(|| {
        let mut variables = variables.split(|byte| *byte == 0);
        variables.find_map(|it| it.strip_prefix(b"ZONEMQ_CLUSTER_KEY="))
    });
    let named = named.filter(|_| is_node)?;
    let folder = fs::read_link(process.join("cwd")).ok()?;
    Some(folder.join(OsStr::from_bytes(named)))
}

/// The value of `--cluster-key` in a command line.
fn cluster_key_option<'w>(mut words: impl Iterator<Item = &'w [u8]>) -> Option<&'w [u8]> {
    while let Some(word) = words.next() {
        match word.strip_prefix(b"--cluster-key") {
            Some(b"") => return words.next(),
            Some([b'=', value @ ..]) => return Some(value),
            _ => {}
        }
    }
    None
}

/// An unreadable key counts as missing: if the node requires a signature, its response says so.
fn root_key(file: &Path) -> Option<AccessKey> {
    let key = key_file::read_first(file).ok().flatten();
    key.map(|key| key.root_key())
}
