//! `zonemq events`: prints an AsyncAPI document about the running cluster, which a node generates.

use clap::Args;
use serde_json::Value;

use crate::client::status::best_node;
use crate::client::view::View;
use crate::failure::Failure;
use crate::options::ClusterArgs;
use crate::terminal::output::print_line;

#[derive(Args, Debug)]
pub(crate) struct EventsArgs {
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
}

pub(crate) async fn run(args: EventsArgs) -> Result<(), Failure> {
    let view = View::of(&args.cluster).await?;
    let node = best_node(&view).await?;
    let answer = view.get_text(node, "/admin/events").await?;
    let document: Value = serde_json::from_str(&answer)?;
    print_line!("{}", serde_json::to_string_pretty(&document)?);
    Ok(())
}
