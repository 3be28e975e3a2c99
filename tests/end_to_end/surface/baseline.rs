//! Compares the current interface with its baseline in `tests/surface`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// Fails if a line of the list is gone, or if there is a new one. With `REWRITE=1`, new lines are added to the list.
/// Only a person deletes a line.
pub(crate) fn check(list: &str, there: &BTreeSet<String>) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/surface").join(list);
    let text = fs::read_to_string(&path).unwrap_or_default();
    let (head, listed): (Vec<&str>, Vec<&str>) = text.lines().partition(|line| line.starts_with('#'));
    let listed: BTreeSet<String> = listed.into_iter().map(str::to_owned).collect();
    let new: Vec<&str> = there.difference(&listed).map(String::as_str).collect();
    let gone: Vec<&str> = listed.difference(there).map(String::as_str).collect();
    if std::env::var_os("REWRITE").is_some() {
        let all = listed.union(there).map(String::as_str);
        let all: Vec<&str> = head.into_iter().chain(all).collect();
        fs::write(&path, all.join("\n") + "\n").expect("it can be written");
    }
    assert!(
        gone.is_empty(),
        "programs may rely on this, but it is gone or has another type now:\n{}\nBring it back, beside what is new. If \
         nobody can rely on it yet, delete these lines from tests/surface/{list}",
        gone.join("\n")
    );
    assert!(
        new.is_empty() || std::env::var_os("REWRITE").is_some(),
        "tests/surface/{list} does not have these lines yet:\n{}\nRun this test with REWRITE=1, which adds them, and \
         commit the file",
        new.join("\n")
    );
}
