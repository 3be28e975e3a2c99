//! Every suite of `scripts/test` runs somewhere, and each release has its data in the tests.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use crate::root;

fn read(file: &str) -> String {
    fs::read_to_string(root().join(file)).expect("readable")
}

/// The suites for which these names stand.
fn expanded<'n>(names: impl IntoIterator<Item = &'n str>) -> BTreeSet<String> {
    let mut script = Command::new(root().join("scripts/test"));
    let output = script.arg("--list").args(names).output().expect("it runs");
    assert!(output.status.success(), "{output:?}");
    let suites = String::from_utf8(output.stdout).expect("UTF-8");
    suites.lines().map(str::to_owned).collect()
}

fn defined() -> BTreeSet<String> {
    let script = read("scripts/test");
    let name = |line: &str| Some(line.strip_prefix("suite_")?.split_once('(')?.0.to_owned());
    let suites: BTreeSet<String> = script.lines().filter_map(name).collect();
    assert!(suites.contains("unit"), "{suites:?}");
    suites
}

#[test]
fn every_suite_is_in_the_tier_full_and_in_its_workflow() {
    assert_eq!(expanded(["full"]), defined());
    let workflow = read(".github/workflows/full.yml");
    let lists = workflow.split(", suites: ").skip(1);
    let lists = lists.filter_map(|rest| rest.split([',', '}']).next());
    assert_eq!(expanded(lists.flat_map(str::split_whitespace)), defined());
}

#[test]
fn every_suite_is_described() {
    let guide = read("tests/README.md");
    let mut suites = defined();
    suites.retain(|suite| !guide.contains(&format!("| `{suite}` |")));
    assert!(suites.is_empty(), "tests/README.md has no row for {suites:?}");
}

#[test]
fn missing_prerequisites_are_named_before_any_suite_starts() {
    let mut shell = Command::new("bash");
    // A function hides the program of its name.
    let script = "python3() { return 1; }; node() { return 1; }; export -f python3 node; scripts/test unit boto3 node";
    let output = shell.args(["-c", script]).current_dir(root()).output();
    let output = output.expect("it runs");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!((output.status.code(), &*output.stdout), (Some(2), &[][..]));
    assert!(errors.contains("boto3 needs Python"), "{errors}");
    assert!(errors.contains("node needs Node"), "{errors}");
}

#[test]
fn last_format_of_each_release_has_a_data_folder_that_a_test_opens() {
    let formats = read("crates/formats.md");
    let tests = read("tests/end_to_end/earlier_data.rs");
    let rows = formats.lines().filter_map(|row| {
        let mut cells = row.strip_prefix("| `")?.split('|').skip(2);
        cells.next()?.trim().parse::<u32>().ok()
    });
    let released: Vec<u32> = rows.collect();
    assert!(released.starts_with(&[1, 9, 11, 14]), "{released:?}");
    for format in released {
        assert!(tests.contains(&format!("check({format})")), "{format}");
    }
}
