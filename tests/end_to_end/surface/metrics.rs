//! The series of `/metrics`, with their labels.

use std::collections::BTreeSet;

use zonemq_tests::cluster::TestCluster;

/// The alerts and the dashboard that are shipped with zonemq.
const MONITORING: [&str; 2] = [
    include_str!("../../../packaging/monitoring/alerts.yaml"),
    include_str!("../../../packaging/monitoring/dashboard.json"),
];

/// One line for each series, and one for each of its labels.
pub(super) async fn series(cluster: &TestCluster) -> BTreeSet<String> {
    let (_, text) = cluster.get(1, "/metrics").await;
    let mut lines = BTreeSet::new();
    for series in text.lines().filter(|line| !line.starts_with('#')) {
        let (name, rest) = series.split_once(['{', ' ']).expect("a value");
        lines.insert(name.to_owned());
        // The last part is the value of a label, or the one of the series.
        let mut parts: Vec<&str> = rest.split("=\"").collect();
        parts.pop();
        let labels = parts.iter().filter_map(|part| part.rsplit(',').next());
        lines.extend(labels.map(|label| format!("{name} {label}")));
    }
    for file in MONITORING {
        let words = file.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
        let is_metric = |word: &&str| word.starts_with("zonemq_") || word.starts_with("process_");
        let watched: BTreeSet<&str> = words.filter(is_metric).collect();
        assert!(watched.len() > 10, "{watched:?}");
        for name in watched {
            assert!(lines.contains(name), "{name} is watched, and not there");
        }
    }
    lines
}
