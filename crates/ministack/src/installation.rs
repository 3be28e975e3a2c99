//! Finds the Python with which the user has installed MiniStack, and checks MiniStack's version.

use std::fs;
use std::path::{Path, PathBuf};

use tokio::process::Command;

use crate::{Error, NAME};

/// The only version with which the bridge works. `packaging/localstack/ministack.txt` pins it too.
pub(crate) const VERSION: &str = "1.6.4";
/// The variables that Python and the runtimes of functions need. MiniStack reads many others as its settings.
const KEPT_VARIABLES: [&str; 8] =
    ["HOME", "LANG", "LC_ALL", "LD_LIBRARY_PATH", "PATH", "PYENV_VERSION", "PYTHONPATH", "PYTHONUSERBASE"];

/// The advice for a user whose MiniStack is missing or does not work.
pub fn how_to_install() -> String {
    format!(
        "Install it into an environment of its own, because it pins botocore: `pipx install --force \
         'ministack[full]=={VERSION}'`, or `uv tool install 'ministack[full]=={VERSION}'`"
    )
}

/// The interpreter of MiniStack's program.
#[derive(Debug)]
pub struct Python(PathBuf);

impl Python {
    /// `in_path` looks a program up in `PATH`, and leaves an absolute path as it is.
    pub fn find(in_path: fn(&str) -> Option<PathBuf>) -> Result<Python, Error> {
        let program = in_path(NAME).and_then(|it| it.canonicalize().ok());
        let missing = || Error::Installation(format!("--other-services {NAME} needs the program {NAME} in PATH"));
        program.and_then(|it| interpreter_of(&it, in_path)).map(Python).ok_or_else(missing)
    }

    /// Fails if MiniStack has another version. This takes one start of Python.
    pub async fn check_version(&self) -> Result<(), Error> {
        // `-c` puts the current folder first in the search path, where the user's files would replace modules of Python.
        let script = concat!("import sys; del sys.path[0]\n", include_str!("../bridge/pinned_version.py"));
        let output = self.command().args(["-c", script, VERSION]).output().await.map_err(Error::Process)?;
        if output.status.success() {
            return Ok(());
        }
        Err(Error::Installation(String::from_utf8_lossy(&output.stderr).trim().to_owned()))
    }

    /// A command with only the [`KEPT_VARIABLES`].
    pub(crate) fn command(&self) -> Command {
        let kept = KEPT_VARIABLES.into_iter().filter_map(|name| Some((name, std::env::var_os(name)?)));
        let mut command = Command::new(&self.0);
        command.env_clear().envs(kept);
        command
    }
}

/// The first line of a script names Python. If the path is too long for that, or the script is a shim, Python is beside it.
fn interpreter_of(program: &Path, in_path: fn(&str) -> Option<PathBuf>) -> Option<PathBuf> {
    let script = fs::read_to_string(program).unwrap_or_default();
    let line = script.lines().next().and_then(|it| it.strip_prefix("#!"));
    let mut words = line.unwrap_or_default().split_whitespace();
    let is_python = |word: &&str| word.rsplit('/').next().is_some_and(|it| it.starts_with("python"));
    let named = words.find(is_python).and_then(in_path);
    named.or_else(|| Some(program.with_file_name("python3")).filter(|it| it.exists()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_and_manual_name_the_tested_version() {
        let pin = format!("ministack=={VERSION}");
        let full = format!("ministack[full]=={VERSION}");
        assert!(include_str!("../../../packaging/localstack/ministack.txt").contains(&pin));
        assert!(include_str!("../../../docs/emulators.md").contains(&full));
    }

    #[test]
    fn interpreter_is_named_in_the_first_line_of_the_program_or_stands_beside_it() {
        let folder = tempfile::tempdir().unwrap();
        let [program, beside, named] = ["ministack", "python3", "python3.13"].map(|it| folder.path().join(it));
        let interpreter = |script: String| {
            fs::write(&program, script).unwrap();
            interpreter_of(&program, |it| Some(it.into()))
        };
        assert_eq!(interpreter("#!/bin/sh\n".to_owned()), None);
        for python in [&beside, &named] {
            std::os::unix::fs::symlink("/bin/sh", python).unwrap();
        }
        assert_eq!(interpreter("#!/bin/sh\n".to_owned()), Some(beside));
        assert_eq!(interpreter(format!("#!{} -E\n", named.display())), Some(named));
    }
}
