//! The options of `zonemq up` that protect data or clients. Each stays in force until it gets another value, since a plain
//! `up` would otherwise open the cluster. `--listen` and `--auth off` are never remembered.

use std::path::PathBuf;

use anyhow::Context;

use crate::failure::Failure;
use crate::local::cluster::{Cluster, DataFolder};
use crate::options::service::ServiceArgs;
use crate::options::{Auth, word};
use crate::terminal::output::{print_error, print_line};

pub(super) const HELP: &str =
    "It remembers --auth, --tls, --kms-keys and --memory-budget until you give another value, or --fresh.";
/// The value of `--kms-keys` that forgets the file of the last start.
const NONE: &str = "none";

/// The remembered options of this start, which [`Self::complete_from`] fills in.
pub(super) struct Protections<'o> {
    pub(super) service: &'o mut ServiceArgs,
    pub(super) kms_keys: &'o mut Option<PathBuf>,
}

impl Protections<'_> {
    /// Takes each option that is not given from the `last` start. Returns the options so taken, as they would be typed.
    pub(super) fn complete_from(self, last: &Cluster) -> Vec<String> {
        let now = self.service;
        let before = &last.service;
        let auth = before.auth.filter(|it| *it != Auth::Off);
        let tls = before.tls.filter(|_| before.has_tls());
        let kept = [
            fill_if_unset(&mut now.auth, auth).map(|it| format!("--auth {}", word(it))),
            fill_if_unset(&mut now.tls, tls).map(|it| format!("--tls {}", word(it))),
            fill_if_unset(self.kms_keys, last.kms_keys.clone()).map(|it| format!("--kms-keys {}", it.display())),
            fill_if_unset(&mut now.memory_budget, before.memory_budget).map(|it| match it % (1 << 20) {
                0 => format!("--memory-budget {}MiB", it >> 20),
                _ => format!("--memory-budget {it}"),
            }),
        ];
        kept.into_iter().flatten().collect()
    }
}

/// Restores the options of the last start when it is dropped, so that the options of a failed start are not remembered.
pub(super) struct Undo<'f> {
    folder: &'f DataFolder,
    last: Option<Cluster>,
}

impl Undo<'_> {
    pub(super) fn before_start(folder: &DataFolder) -> Result<Undo<'_>, Failure> {
        let last = folder.load()?.filter(|it| it.formed);
        Ok(Undo { folder, last })
    }

    /// Keeps the new options, since the start has succeeded.
    pub(super) fn cancel(mut self) {
        self.last = None;
    }
}

impl Drop for Undo<'_> {
    fn drop(&mut self) {
        if let Some(last) = self.last.take()
            && let Ok(Some(now)) = self.folder.load()
            && now.name == last.name
            && (&now.service, &now.kms_keys) != (&last.service, &last.kms_keys)
        {
            let restored = Cluster { service: last.service, kms_keys: last.kms_keys, ..now };
            if let Err(error) = self.folder.save(&restored) {
                print_error!("the next `up` may take the options of this one: {error:#}");
            }
        }
    }
}

/// Sets an option that is not `given` to its `last` value, and returns that.
fn fill_if_unset<T>(given: &mut Option<T>, last: Option<T>) -> Option<&T> {
    match given {
        Some(_) => None,
        None => Some(given.insert(last?)),
    }
}

/// Says which options were `kept`. Programs expect only the JSON on standard output.
pub(super) fn announce(kept: &[String], is_json: bool) {
    let line = format!("As at the last start: {}. To change one, give another value.", kept.join(" "));
    match (kept.is_empty(), is_json) {
        (true, _) => {}
        (false, true) => print_error!("{line}"),
        (false, false) => print_line!("{line}"),
    }
}

/// The absolute path of the file of `--kms-keys`, since nodes can be restarted from another folder.
pub(super) fn file_of_kms_keys(given: Option<PathBuf>) -> Result<Option<PathBuf>, Failure> {
    let Some(file) = given.filter(|it| it.as_os_str() != NONE || it.exists()) else {
        return Ok(None);
    };
    if file.exists() && !file.is_file() {
        return Err(Failure::usage(
            "--kms-keys must be a regular file, and no pipe: each node reads it at every start",
        ));
    }
    let path = std::path::absolute(file).context("the file of --kms-keys has no valid path")?;
    Ok(Some(path))
}
