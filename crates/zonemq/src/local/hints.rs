//! Copies the lines about mistakes of clients from the logs of a local cluster to standard error. Reading the logs also
//! covers nodes that another command has restarted or added.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use zonemq_node::HINT_TARGET;

use crate::local::cluster::DataFolder;
use crate::local::launch::log_file;
use crate::terminal::output::print_error;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The maximum number of lines that are remembered, because several nodes can see the same mistake.
const MAX_REMEMBERED: usize = 10_000;

/// Prints hints in a background thread. When it is dropped, it prints the remaining ones.
pub(crate) struct HintPrinter(Option<(mpsc::Sender<()>, JoinHandle<()>)>);

impl HintPrinter {
    /// Starts to print new hints, and skips those that the logs have already.
    pub(crate) fn start(folder: DataFolder) -> HintPrinter {
        let ends = logs(&folder).into_iter().filter_map(|log| Some((log.clone(), log.metadata().ok()?.len())));
        let (mut positions, mut printed): (BTreeMap<_, _>, _) = (ends.collect(), BTreeSet::new());
        let (stop, stopped) = mpsc::channel();
        let thread = thread::spawn(move || {
            loop {
                let is_last = stopped.recv_timeout(POLL_INTERVAL) != Err(RecvTimeoutError::Timeout);
                for log in logs(&folder) {
                    // The node may not have started yet.
                    let _ = print_new(&log, positions.entry(log.clone()).or_default(), &mut printed);
                }
                if is_last {
                    return;
                }
            }
        });
        HintPrinter(Some((stop, thread)))
    }
}

impl Drop for HintPrinter {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            // A panic has been printed already.
            let _ = thread.join();
        }
    }
}

fn logs(folder: &DataFolder) -> Vec<PathBuf> {
    let nodes = folder.load().into_iter().flatten().flat_map(|it| it.nodes);
    nodes.map(|node| log_file(folder, &node)).collect()
}

/// Reads the whole lines after this position.
fn print_new(log: &Path, position: &mut u64, printed: &mut BTreeSet<String>) -> io::Result<()> {
    let mut file = BufReader::new(File::open(log)?);
    if file.get_ref().metadata()?.len() < *position {
        *position = 0;
    }
    file.seek(SeekFrom::Start(*position))?;
    let mut line = Vec::new();
    let marker = format!(" WARN {HINT_TARGET}: ");
    while file.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
        *position += line.len() as u64;
        if printed.len() == MAX_REMEMBERED {
            printed.clear();
        }
        if let Some((_, hint)) = String::from_utf8_lossy(&line).trim_end().split_once(&marker)
            && printed.insert(hint.to_owned())
        {
            print_error!("{hint}");
        }
        line.clear();
    }
    Ok(())
}
