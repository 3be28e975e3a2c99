//! The options `--procfile` and `--scale`, and the file of foreman and honcho that they refer to.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::Args;

use super::env_file;
use crate::failure::Failure;
use crate::files::text_file;

/// The maximum number of copies of all processes. Each process has 100 ports.
const MAX_COPIES: usize = 100;
const MAX_NAME_BYTES: usize = 64;

#[derive(Args, Debug, Default)]
pub(crate) struct ProcfileArgs {
    /// Run your application beside the cluster, so that faults can hit it: a file with a line `name: command` for each process
    #[arg(long, value_name = "FILE")]
    pub(crate) procfile: Option<PathBuf>,
    /// Run this many copies of a process, for example `worker=2` [default: one of each]
    #[arg(long, value_name = "NAME=COUNT", requires = "procfile", value_delimiter = ',', value_parser = scale)]
    scale: Vec<(String, usize)>,
}

fn scale(text: &str) -> Result<(String, usize), String> {
    let parsed =
        text.split_once('=').and_then(|(name, count)| Some((name.trim().to_owned(), count.trim().parse().ok()?)));
    let parsed = parsed.filter(|(_, count)| *count <= MAX_COPIES);
    parsed.ok_or_else(|| format!("expected a process and its copies, such as worker=2, with at most {MAX_COPIES}"))
}

/// The processes of an application, and their settings.
#[derive(Clone, Debug)]
pub(crate) struct Procfile {
    /// The folder of the file, in which the processes run.
    pub(super) folder: PathBuf,
    /// The variables of `.env`.
    pub(crate) variables: Vec<(String, String)>,
    pub(super) processes: Vec<Process>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Process {
    pub(super) name: String,
    pub(super) command: String,
    pub(super) copies: usize,
}

impl Process {
    pub(super) fn copy_names(&self) -> impl Iterator<Item = String> {
        (1..=self.copies).map(|number| format!("{}.{number}", self.name))
    }
}

impl ProcfileArgs {
    /// Reads the file, if there is one, and `.env` beside it.
    pub(crate) fn read(&self) -> Result<Option<Procfile>, Failure> {
        let Some(file) = &self.procfile else {
            return Ok(None);
        };
        let unreadable = |path: &Path, error| Failure::Usage(format!("{} cannot be read: {error}", path.display()));
        let wrong =
            |path: &Path, (line, why): (usize, &str)| Failure::Usage(format!("{}, line {line}: {why}", path.display()));
        let text = text_file::read_lossy(file, text_file::MAX_BYTES).map_err(|error| unreadable(file, error))?;
        let mut processes = parse(&text).map_err(|why| wrong(file, why))?;
        set_counts(&mut processes, &self.scale).map_err(|why| Failure::Usage(format!("{} {why}", file.display())))?;
        let env_file = file.with_file_name(".env");
        let variables = match text_file::read_lossy(&env_file, text_file::MAX_BYTES) {
            // Python's virtual environments often have this name.
            Err(error) if error.kind() == ErrorKind::NotFound || env_file.is_dir() => Vec::new(),
            Err(error) => return Err(unreadable(&env_file, error)),
            Ok(text) => env_file::parse(&text).map_err(|why| wrong(&env_file, why))?,
        };
        let mut folder = std::path::absolute(file).map_err(|error| unreadable(file, error))?;
        folder.pop();
        Ok(Some(Procfile { folder, variables, processes }))
    }
}

impl Procfile {
    pub(crate) fn has_process(&self, name: &str) -> bool {
        self.processes.iter().any(|it| it.name == name)
    }

    /// The names of all processes that have copies, and of these.
    pub(crate) fn names(&self) -> Vec<String> {
        let processes = self.processes.iter().filter(|it| it.copies > 0);
        processes.flat_map(|it| [it.name.clone()].into_iter().chain(it.copy_names())).collect()
    }
}

/// The processes, or the number of a wrong line with the reason.
fn parse(text: &str) -> Result<Vec<Process>, (usize, &'static str)> {
    let mut processes: Vec<Process> = Vec::new();
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let (name, command) = line.split_once(':').map_or_default(|(name, command)| (name.trim(), command.trim()));
        let is_name = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        let why = if !is_name || !(1..=MAX_NAME_BYTES).contains(&name.len()) || command.is_empty() {
            "expected `name: command`, with a name of up to 64 letters, digits, hyphens and underscores"
        } else if command.contains(['\0', char::REPLACEMENT_CHARACTER]) {
            "the command is not UTF-8: save the file as UTF-8"
        } else if command.ends_with('\\') {
            "a command cannot continue in the next line: join the lines, or move it into a script"
        } else if processes.iter().any(|it| it.name == name) {
            "an earlier process has the same name"
        } else if processes.len() == MAX_COPIES {
            "a file has at most 100 processes"
        } else {
            processes.push(Process { name: name.to_owned(), command: command.to_owned(), copies: 1 });
            continue;
        };
        return Err((number, why));
    }
    Ok(processes)
}

/// Applies `--scale` in its order. As in foreman, `all` means every process. The error follows the name of the file.
fn set_counts(processes: &mut [Process], scale: &[(String, usize)]) -> Result<(), String> {
    let names: Vec<String> = processes.iter().map(|it| it.name.clone()).collect();
    for (name, count) in scale {
        let is_known = names.contains(name);
        if !is_known && name != "all" {
            return Err(format!("has no process {name} for --scale, but {}", names.join(", ")));
        }
        processes.iter_mut().filter(|it| !is_known || it.name == *name).for_each(|it| it.copies = *count);
    }
    match processes.iter().map(|it| it.copies).sum() {
        0 => Err("has no process that runs: it needs a line such as `worker: python worker.py`".to_owned()),
        1..=MAX_COPIES => Ok(()),
        more => Err(format!("would run {more} copies, and the limit is {MAX_COPIES}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8], scale: &[(&str, usize)]) -> Result<Vec<Process>, String> {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("Procfile");
        std::fs::write(&file, bytes).unwrap();
        let scale = scale.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect();
        let read = ProcfileArgs { procfile: Some(file), scale }.read();
        read.map(|it| it.unwrap().processes).map_err(|why| why.to_string())
    }

    #[test]
    fn file_as_editors_save_it_has_the_processes_of_the_clean_one() {
        let clean = "web: serve --at :$PORT\nmail-worker: work # fast\n";
        let expected = read(clean.as_bytes(), &[]).unwrap();
        assert_eq!((&*expected[0].command, &*expected[1].name), ("serve --at :$PORT", "mail-worker"));
        let utf_16: Vec<u8> = format!("\u{feff}{clean}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in [
            format!("\u{feff}{}", clean.replace('\n', "\r\n")).as_bytes(),
            clean.replace('\n', "\r").as_bytes(),
            b"# caf\xe9\n\n  web :\tserve --at :$PORT  \n  # note\nmail-worker:work # fast",
            &utf_16,
        ] {
            assert_eq!(read(saved, &[]).unwrap(), expected);
        }
    }

    #[test]
    fn mistake_in_the_file_or_the_scale_is_named() {
        for (text, scale, cause) in [
            ("web: a\npython worker.py", &[][..], "line 2: expected `name: command`"),
            ("web: a\nweb: b", &[], "line 2: an earlier process"),
            ("web: a \\\n b", &[], "line 1: a command cannot continue"),
            ("# nothing", &[], "has no process that runs"),
            ("web: a", &[("worker", 2)], "has no process worker for --scale, but web"),
            ("web: a\nworker: b", &[("all", 60)], "would run 120 copies"),
        ] {
            let why = read(text.as_bytes(), scale).unwrap_err();
            assert!(why.contains(cause), "{why}");
        }
    }
}
