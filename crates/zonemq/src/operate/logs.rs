//! `zonemq logs`: shows the output of the application's copies, and of functions.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use crate::failure::Failure;
use crate::local::cluster::DataFolder;
use crate::local::copies;
use crate::options::DataArgs;
use crate::terminal::output;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A longer line is shown in parts.
const MAX_LINE_BYTES: u64 = 64 << 10;
const FUNCTIONS: &str = "functions";

#[derive(Args, Debug)]
pub(crate) struct LogsArgs {
    /// A process such as `worker`, a copy such as `worker.1`, or `functions` [default: all]
    name: Option<String>,
    /// Go on showing new lines until Ctrl-C
    #[arg(long, short)]
    follow: bool,
    #[command(flatten)]
    data: DataArgs,
}

/// A log, and how much of it has been shown.
struct Log {
    name: String,
    file: PathBuf,
    position: u64,
}

pub(crate) async fn run(args: LogsArgs) -> Result<(), Failure> {
    let (folder, _) = DataFolder::existing(&args.data.data)?;
    let mut logs = of_copies(&folder);
    // MiniStack's log has what its functions print.
    let of_functions = [folder.functions_log(), folder.ministack().log()].into_iter().filter(|it| it.exists());
    logs.extend(of_functions.map(|file| Log { name: FUNCTIONS.to_owned(), file, position: 0 }));
    let mut names: Vec<String> = logs.iter().map(|it| it.name.clone()).collect();
    names.dedup();
    logs.retain(|log| {
        args.name.as_ref().is_none_or(|name| log.name == *name || log.name.split('.').next() == Some(name))
    });
    if logs.is_empty() {
        return Err(Failure::Usage(match args.name.filter(|name| !names.is_empty() && name != FUNCTIONS) {
            Some(name) => format!("there is no log of {name}, but of {}", names.join(", ")),
            None => {
                "there is no such log: processes have one under --procfile, and functions after `zonemq up --detach`. \
                     Otherwise functions print to the terminal of `up` or `with`"
                    .to_owned()
            }
        }));
    }
    if args.follow {
        follow(logs).await;
    } else {
        print_new(&mut logs, true);
    }
    Ok(())
}

fn of_copies(folder: &DataFolder) -> Vec<Log> {
    let names = copies::published(folder).into_iter().map(|it| it.status.name);
    names.map(|name| Log { file: copies::log_file(folder, &name), name, position: 0 }).collect()
}

/// Shows the output of all copies from its beginning. Never returns.
pub(super) async fn follow_copies(folder: &DataFolder) -> ! {
    follow(of_copies(folder)).await;
    std::future::pending().await
}

/// Shows new lines. Returns only if there is no log, or the output is closed.
async fn follow(mut logs: Vec<Log>) {
    while !logs.is_empty() && !output::is_closed() {
        print_new(&mut logs, false);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Prints the new lines of each log. A line without its end waits for the next call, unless this one is the last.
fn print_new(logs: &mut [Log], is_last: bool) {
    let width = logs.iter().map(|it| it.name.len()).max().unwrap_or_default();
    for log in logs {
        // A copy that has not started has no file.
        let _ = print_new_of(log, width, is_last);
    }
}

fn print_new_of(log: &mut Log, width: usize, is_last: bool) -> io::Result<()> {
    let mut file = File::open(&log.file)?;
    let length = file.metadata()?.len();
    if length < log.position {
        // The log was full, and has begun anew.
        log.position = 0;
    }
    file.seek(SeekFrom::Start(log.position))?;
    let mut new = BufReader::new(file.take(length - log.position));
    loop {
        let mut line = Vec::new();
        let read = (&mut new).take(MAX_LINE_BYTES).read_until(b'\n', &mut line)? as u64;
        if read == 0 || !(line.ends_with(b"\n") || is_last || read == MAX_LINE_BYTES) {
            return Ok(());
        }
        log.position += read;
        let text = String::from_utf8_lossy(line.trim_ascii_end());
        output::line(format_args!("{:<width$} | {}", log.name, console::strip_ansi_codes(&text)));
    }
}
