//! Names of nodes in messages.

/// Lists the names of nodes: `n1, n2`.
pub fn names<'a>(ids: impl IntoIterator<Item = &'a u64>) -> String {
    let names: Vec<String> = ids.into_iter().map(|id| format!("n{id}")).collect();
    names.join(", ")
}
