//! Embeds the commit and the build profile, for `zonemq --version`.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}

fn main() {
    // A new commit changes this file. Sources without a repository have no commit.
    let commits = git(&["rev-parse", "--git-path", "logs/HEAD"]).map(PathBuf::from);
    match commits.filter(|path| path.exists()) {
        Some(path) => println!("cargo::rerun-if-changed={}", path.display()),
        None => println!("cargo::rerun-if-changed=build.rs"),
    }
    let commit = git(&["rev-parse", "--short=9", "HEAD"]);
    // `OUT_DIR` is below PROFILE/build, at a depth that depends on the version of cargo.
    let folder = env::var("OUT_DIR").unwrap_or_default();
    let profile = Path::new(&folder).ancestors().find(|it| it.ends_with("build")).and_then(Path::parent);
    let profile = profile.and_then(Path::file_name).unwrap_or_default();
    let profile = profile.display();
    let commit = commit.as_deref().unwrap_or("unknown");
    let version = env::var("CARGO_PKG_VERSION").unwrap_or_default();
    println!("cargo::rustc-env=ZONEMQ_BUILD=commit {commit}, {profile} build");
    // In a semantic version, the build follows after `+`.
    println!("cargo::rustc-env=ZONEMQ_RELEASE={version}+{commit}.{profile}");
}
