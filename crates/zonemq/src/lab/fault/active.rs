//! `zonemq fault status`: lists active faults with their remaining time.

use comfy_table::Table;
use serde::Serialize;
use zonemq_admin::prediction::names;

use super::target_cluster::TargetCluster;
use crate::failure::Failure;
use crate::local::stopped_nodes;
use crate::options::ClusterArgs;
use crate::terminal::output::print_line;
use crate::terminal::table;

/// The output of `--json`, which is a stable format.
#[derive(Debug, Serialize)]
struct FaultsOutput {
    faults: Vec<FaultRow>,
}

#[derive(Debug, Serialize)]
struct FaultRow {
    number: u64,
    fault: String,
    /// Nodes that apply the fault, or are stopped by it.
    nodes: Vec<u64>,
    /// `None` if it has no end.
    left_millis: Option<u64>,
}

pub(super) async fn show(cluster: &ClusterArgs, json: bool) -> Result<(), Failure> {
    let target = TargetCluster::of(cluster).await?;
    let state = target.state().await?;
    let injected = state.active.into_values().map(|active| FaultRow {
        number: active.fault.number,
        fault: active.fault.words,
        nodes: active.nodes,
        left_millis: active.fault.left_millis,
    });
    let stopped = target.stopped().into_iter();
    let stopped = stopped.map(|stopped| FaultRow {
        number: stopped.number,
        left_millis: stopped_nodes::left(&stopped).map(|left| u64::try_from(left.as_millis()).unwrap_or(u64::MAX)),
        fault: stopped.words,
        nodes: stopped.nodes,
    });
    let mut faults: Vec<FaultRow> = injected.chain(stopped).collect();
    faults.sort_by_key(|line| line.number);
    if json {
        print_line!("{}", serde_json::to_string_pretty(&FaultsOutput { faults })?);
    } else if faults.is_empty() {
        print_line!("No fault is active.");
    } else {
        print_line!("{}", table(&faults));
        print_line!("`zonemq fault undo NUMBER` undoes one, `zonemq fault heal` undoes all.");
    }
    Ok(())
}

fn table(faults: &[FaultRow]) -> Table {
    let mut table = table::with_header(["number", "fault", "nodes", "left"]);
    for line in faults {
        #[expect(clippy::cast_precision_loss, reason = "shown to a tenth of a second")]
        let left = |millis: u64| format!("{:.1} s", millis as f64 / 1000.0);
        table.add_row([
            line.number.to_string(),
            line.fault.clone(),
            names(&line.nodes),
            line.left_millis.map_or_else(|| "until undone".to_owned(), left),
        ]);
    }
    table
}
