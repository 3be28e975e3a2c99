//! Reads and creates files with a cluster key.

use std::fmt::Display;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{StatVfsMountFlags, statvfs};
use rustix::process::geteuid;
use tracing::warn;
use zonemq_keys::ClusterKey;
use zonemq_world::real::RealWorld;
use zonemq_world::{Random, World};

use crate::failure::Failure;
use crate::files::text_file;

/// Permissions of the file's group.
const GROUP: u32 = 0o070;
/// Permissions of all users.
const EVERYONE: u32 = 0o007;

/// The word that stands for "no key" in a list of key files.
pub(crate) const NONE: &str = "none";

/// Creates a random key.
pub(crate) fn new_key() -> ClusterKey {
    let world = RealWorld::new();
    let mut random = [0; 32];
    for part in random.as_chunks_mut::<8>().0 {
        *part = world.random().next_u64().to_le_bytes();
    }
    ClusterKey::new(random)
}

/// Splits a list of files at its commas, unless a file with this name exists.
pub(crate) fn files_in(named: &Path) -> Vec<PathBuf> {
    match named.to_str() {
        Some(text) if !named.exists() => text.split(',').map(PathBuf::from).collect(),
        _ => vec![named.to_owned()],
    }
}

/// Reads the first key in a list of files, which is the current one; `None` if the list has none.
pub(crate) fn read_first(named: &Path) -> Result<Option<ClusterKey>, Failure> {
    let mut files = files_in(named).into_iter();
    let file = files.find(|file| file != Path::new(NONE));
    file.map(|file| read_file(&file)).transpose()
}

/// Reads the keys in a list of files. Only the first is required: the others may have been deleted after a rotation.
pub(crate) fn read_available(named: &Path) -> Result<Vec<ClusterKey>, Failure> {
    let mut keys = Vec::new();
    for file in files_in(named).iter().filter(|file| *file != Path::new(NONE)) {
        match read_file(file) {
            Ok(key) => keys.push(key),
            Err(error) if keys.is_empty() => return Err(error),
            Err(error) => warn!("{error}; continuing without this key"),
        }
    }
    Ok(keys)
}

pub(crate) fn read_file(path: &Path) -> Result<ClusterKey, Failure> {
    read_secret(path, "as a cluster key", ClusterKey::parse)
}

/// Reads a file with keys, and warns if other users can read it. `purpose` describes the file's use in error messages.
pub(crate) fn read_secret<T, E: Display>(
    path: &Path,
    purpose: &str,
    parse: fn(&str) -> Result<T, E>,
) -> Result<T, Failure> {
    let shown = path.display();
    let refused = |why: &dyn Display| Failure::Usage(format!("{shown} cannot be used {purpose}: {why}"));
    let text = text_file::read(path).map_err(|error| refused(&error))?;
    let secret = parse(&text).map_err(|error| refused(&error))?;
    warn_if_open(path);
    Ok(secret)
}

/// Logs a warning if more users than necessary can read a file with secrets.
fn warn_if_open(path: &Path) {
    let Ok(file) = fs::metadata(path) else { return };
    let user = geteuid();
    let is_read_only = statvfs(path).is_ok_and(|it| it.f_flag.contains(StatVfsMountFlags::RDONLY));
    let can_change = !is_read_only && (user.is_root() || user.as_raw() == file.uid());
    if let Some(remedy) = remedy(path, file.mode(), can_change) {
        warn!("other users of this machine can read {}: {remedy}", path.display());
    }
}

/// Advice on how to restrict a file with this mode, if it is too open. Kubernetes and systemd hand over secrets in
/// files that the node cannot change, and that it reads through the permissions of the group.
fn remedy(path: &Path, mode: u32, can_change: bool) -> Option<String> {
    if can_change {
        (mode & (GROUP | EVERYONE) != 0).then(|| format!("run `chmod 600 {}`", path.display()))
    } else {
        (mode & EVERYONE != 0).then(|| "provide the file with mode 0440, and with the group of this node".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suggested_file_mode_keeps_the_key_readable_for_the_node() {
        let advice = |mode, can_change| remedy(Path::new("k"), mode, can_change);
        assert_eq!(advice(0o440, false), None);
        assert!(advice(0o644, false).is_some_and(|it| it.contains("mode 0440")));
        assert_eq!(advice(0o600, true), None);
        assert_eq!(advice(0o440, true).as_deref(), Some("run `chmod 600 k`"));
    }

    #[test]
    fn key_file_list_is_split_at_commas_unless_such_a_file_exists() {
        let files = files_in(Path::new("new.key,old.key,none"));
        assert_eq!(files, ["new.key", "old.key", "none"].map(PathBuf::from));
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("a,b.key");
        fs::write(&file, "").expect("written");
        assert_eq!(files_in(&file), [file]);
    }

    #[test]
    fn only_the_first_key_of_a_router_must_exist() {
        let folder = tempfile::tempdir().expect("a folder");
        let [new, old] = ["new", "old"].map(|it| folder.path().join(it).display().to_string());
        fs::write(&new, new_key().to_text()).expect("written");
        let keys = |list: String| read_available(Path::new(&list)).ok().map(|it| it.len());
        assert_eq!(keys(format!("{new},{old}")), Some(1));
        assert_eq!(keys(format!("{old},{new}")), None);
    }
}
