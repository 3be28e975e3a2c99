//! `zonemq top`: shows the cluster in the terminal, and updates it whenever something changes. If the output is not a
//! terminal, it is printed once.

mod drawing;
mod events;
mod queues;
mod screen;

use std::io::IsTerminal;
use std::time::{Duration, Instant};

use clap::Args;
use tokio::time::sleep;

use crate::client::view::View;
use crate::failure::Failure;
use crate::local::cluster::DataFolder;
use crate::local::copies;
use crate::options::ClusterArgs;
use crate::terminal::output;
use crate::terminal::stop_signal::StopSignal;
use crate::terminal::style::styled;
use events::Events;
use queues::{QueuePage, queues_at};
use screen::Screen;

#[derive(Args, Debug)]
pub(crate) struct TopArgs {
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
    /// Print the state once, and exit. This is the default if the output is not a terminal
    #[arg(long)]
    pub(crate) once: bool,
}

/// Pause before another attempt if no node responds.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// Pause between two lists of queues.
const QUEUES_PAUSE: Duration = Duration::from_secs(1);

pub(crate) async fn run(args: TopArgs) -> Result<(), Failure> {
    let view = View::of(&args.cluster).await?;
    let folder = DataFolder::named_by(&args.cluster.at).map(|(folder, _)| folder);
    if std::io::stdout().is_terminal() && !args.once {
        watch(&view, folder.as_ref()).await
    } else {
        print_once(&view, folder.as_ref()).await
    }
}

/// The table of the application's copies after an empty line, if the cluster is a local one with a Procfile.
fn copies_table(folder: Option<&DataFolder>) -> String {
    copies::table(&folder.map_or_default(copies::read)).map_or_default(|table| format!("\n{table}\n"))
}

async fn print_once(view: &View, folder: Option<&DataFolder>) -> Result<(), Failure> {
    let no_response = || {
        anyhow::anyhow!(
            "no node of the cluster responds: `zonemq status` shows which nodes are \
                                   running"
        )
    };
    let mut events = Events::of_any(view).await?.ok_or_else(no_response)?;
    let cluster = events.next().await.ok_or_else(no_response)?;
    let queues = queues_at(view, &events.node).await?;
    let drawn = drawing::drawn(&cluster, &queues) + &copies_table(folder);
    output::styled_text(&drawn);
    Ok(())
}

async fn watch(view: &View, folder: Option<&DataFolder>) -> Result<(), Failure> {
    let mut stop = StopSignal::catch().map_err(anyhow::Error::from)?;
    let screen = Screen::take()?;
    let watching = async {
        loop {
            // Use any node that responds, and another one when it fails.
            if let Some(mut events) = Events::of_any(view).await? {
                let mut queues = QueuePage::default();
                let mut fetched_at: Option<Instant> = None;
                while let Some(cluster) = events.next().await {
                    if fetched_at.is_none_or(|fetched_at| fetched_at.elapsed() >= QUEUES_PAUSE) {
                        fetched_at = Some(Instant::now());
                        // While no node leads, the last list stays.
                        queues = queues_at(view, &events.node).await.unwrap_or(queues);
                    }
                    let text = styled(&(drawing::drawn(&cluster, &queues) + &copies_table(folder)));
                    screen.draw(&format!("{text}q quits\n"))?;
                }
            }
            screen.draw("No node of the cluster responds. Press q to quit\n")?;
            sleep(RETRY_PAUSE).await;
        }
    };
    let quit = screen::quit(&mut stop);
    tokio::select! {
        ended = watching => ended,
        () = quit => Ok(()),
    }
}
