//! Limits import cycles, because files that import each other can only be understood together, and checks the layers of
//! the server's crates.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// Each crate, and the maximum number of files in one of its cycles.
const CRATES: [(&str, usize); 6] =
    [("edge", 1), ("node", 1), ("queue", 4), ("raft", 4), ("regional", 1), ("zonemq", 4)];
/// The maximum length of a chain of re-exports.
const MAX_REEXPORTS: usize = 8;

/// The path of a module in its crate, such as `["members", "plan"]`. It is empty for the root.
type ModulePath = Vec<String>;

/// The imports and re-exports of a file.
#[derive(Default)]
struct Module {
    /// Paths that the file names, from the crate's root on.
    named: BTreeSet<ModulePath>,
    /// Names that the file re-exports, and the paths behind them.
    exported: BTreeMap<String, ModulePath>,
}

type Modules = BTreeMap<ModulePath, Module>;

/// Splits code into names and the signs that matter in paths: `::`, `{`, `}`, `,`, `;`.
fn words(code: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let mut rest = code;
    while let Some(first) = rest.chars().next() {
        let is_name = |sign: char| sign.is_alphanumeric() || sign == '_';
        let end = if is_name(first) {
            rest.find(|sign| !is_name(sign)).unwrap_or(rest.len())
        } else if rest.starts_with("::") {
            2
        } else {
            first.len_utf8()
        };
        if !first.is_whitespace() {
            words.push(&rest[..end]);
        }
        rest = &rest[end..];
    }
    words
}

/// Reads a path, or a tree of paths such as `a::{b, c::D}`, and adds each to `found` with the name that it
/// gets. Returns how many words were read.
fn read_paths(words: &[&str], before: &[String], found: &mut Vec<(String, ModulePath)>) -> usize {
    let mut path = before.to_vec();
    let mut at = 0;
    while let Some(word) = words.get(at) {
        if *word == "{" {
            at += 1;
            while words.get(at).is_some_and(|word| *word != "}") {
                at += read_paths(&words[at..], &path, found);
                at += usize::from(words.get(at) == Some(&","));
            }
            return at + 1;
        }
        path.push((*word).to_owned());
        at += 1;
        if words.get(at) != Some(&"::") {
            break;
        }
        at += 1;
    }
    let mut name = path.last().cloned().unwrap_or_default();
    if words.get(at) == Some(&"as") {
        name = words.get(at + 1).map_or_else(String::new, ToString::to_string);
        at += 2;
    }
    found.push((name, path));
    at.max(1)
}

/// The same path from the crate's root on. Nothing if it leads to another crate.
fn from_root(path: &[String], module: &[String], children: &BTreeSet<String>) -> Option<ModulePath> {
    let mut base = match path.first()?.as_str() {
        "crate" => Vec::new(),
        "self" | "super" => module.to_vec(),
        child if children.contains(child) => {
            return Some([module, path].concat());
        }
        _ => return None,
    };
    let is_up = |name: &&String| *name == "super";
    for _ in path.iter().filter(is_up) {
        base.pop();
    }
    let is_name = |name: &&String| !["crate", "self", "super", "*"].contains(&name.as_str());
    base.extend(path.iter().filter(is_name).cloned());
    Some(base)
}

fn read_module(text: &str, module: &[String], children: &BTreeSet<String>) -> Module {
    // Inline unit tests stand at the end of a file. The declaration of a file of tests can stand anywhere.
    let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or(text);
    let without_comment = |line: &str| line.split("//").next().unwrap_or(line).to_owned();
    let code: Vec<String> = code.lines().map(without_comment).collect();
    let code = code.join("\n");
    let words = words(&code);
    let mut read = Module::default();
    let mut at = 0;
    while at < words.len() {
        let is_use = words[at] == "use";
        let is_path = ["crate", "self", "super"].contains(&words[at]) && words.get(at + 1) == Some(&"::");
        // `pub(in crate::a)` imports nothing.
        let is_visibility = words[..at].ends_with(&["(", "in"]);
        if is_visibility || (!is_use && !is_path) {
            at += 1;
            continue;
        }
        let is_exported = is_use && at > 0 && ["pub", ")"].contains(&words[at - 1]);
        let mut found = Vec::new();
        at += usize::from(is_use);
        at += read_paths(&words[at..], &[], &mut found);
        for (name, path) in found {
            if let Some(path) = from_root(&path, module, children) {
                if is_exported {
                    read.exported.insert(name, path.clone());
                } else {
                    read.named.insert(path);
                }
            }
        }
    }
    read
}

fn modules_of(source: &Path) -> Modules {
    let mut found = BTreeMap::new();
    for file in crate::files(source, "rs") {
        let inside = file.strip_prefix(source).expect("a path below the sources").with_extension("");
        let names = inside.iter().map(|name| name.to_string_lossy().into_owned());
        let mut module: ModulePath = names.collect();
        if !module.iter().any(|name| name == "tests") {
            module.pop_if(|name| ["lib", "main", "mod"].contains(&name.as_str()));
            found.insert(module, fs::read_to_string(&file).expect("a readable file"));
        }
    }
    let children = |of: &ModulePath| -> BTreeSet<String> {
        let is_child = |path: &&ModulePath| path.split_last().is_some_and(|(_, parent)| parent == of);
        found.keys().filter(is_child).filter_map(|path| path.last().cloned()).collect()
    };
    let read = |(path, text): (&ModulePath, &String)| (path.clone(), read_module(text, path, &children(path)));
    found.iter().map(read).collect()
}

/// The module that defines the item of a path, after following all re-exports.
fn owner<'a>(modules: &'a Modules, path: &[String], chain: usize) -> Option<&'a ModulePath> {
    let mut ends = (0..=path.len()).rev();
    let (end, (module, read)) = ends.find_map(|end| Some((end, modules.get_key_value(&path[..end])?)))?;
    match path.get(end).and_then(|name| read.exported.get(name)) {
        Some(behind) if chain < MAX_REEXPORTS => owner(modules, behind, chain + 1),
        _ => Some(module),
    }
}

/// All modules that can be reached from one by its imports.
fn reached<'a>(
    imports: &BTreeMap<&'a ModulePath, BTreeSet<&'a ModulePath>>,
    from: &'a ModulePath,
) -> BTreeSet<&'a ModulePath> {
    let mut reached = BTreeSet::new();
    let mut open = vec![from];
    while let Some(module) = open.pop() {
        for next in &imports[module] {
            if reached.insert(*next) {
                open.push(next);
            }
        }
    }
    reached
}

#[test]
fn import_cycles_stay_within_their_limit() {
    let root = crate::root();
    let mut too_large = BTreeSet::new();
    for (name, max_cycle_files) in CRATES {
        let modules = modules_of(&root.join("crates").join(name).join("src"));
        assert!(modules.len() > 15, "{name}: the files were not found");
        let imports: BTreeMap<&ModulePath, BTreeSet<&ModulePath>> = modules
            .iter()
            .map(|(path, module)| {
                let owners = module.named.iter().filter_map(|named| owner(&modules, named, 0));
                (path, owners.filter(|owner| *owner != path).collect())
            })
            .collect();
        let all_reached: BTreeMap<_, _> = modules.keys().map(|path| (path, reached(&imports, path))).collect();
        for (path, reaches) in &all_reached {
            let cycle: Vec<String> = reaches
                .iter()
                .filter(|other| all_reached[*other].contains(path))
                .map(|module| if module.is_empty() { "(root)".to_owned() } else { module.join("::") })
                .collect();
            if cycle.len() > max_cycle_files {
                too_large.insert(format!("{name}, {} files: {}", cycle.len(), cycle.join(", ")));
            }
        }
    }
    let too_large: Vec<String> = too_large.into_iter().collect();
    assert!(too_large.is_empty(), "files that import each other in a cycle:\n  {}", too_large.join("\n  "));
}

#[test]
fn modules_import_only_from_lower_layers() {
    for (name, least_imports) in [("edge", 20), ("node", 100), ("raft", 100), ("regional", 20)] {
        assert_layers(name, least_imports);
    }
}

/// Each paragraph of modules in the crate's `lib.rs` is a layer, the highest first.
fn assert_layers(name: &str, least_imports: usize) {
    let source = crate::root().join("crates").join(name).join("src");
    let root = fs::read_to_string(source.join("lib.rs")).expect("a readable file");
    let mut layers = BTreeMap::new();
    for (layer, paragraph) in root.split("\n\n").enumerate() {
        let declared = paragraph.lines().filter_map(|line| line.split_once("mod ")?.1.strip_suffix(';'));
        layers.extend(declared.map(|name| (name, layer)));
    }
    let modules = modules_of(&source);
    let mut downwards = 0;
    let mut wrong = BTreeSet::new();
    for (path, module) in modules.iter().filter(|(path, _)| !path.is_empty()) {
        let named = module.named.iter().chain(module.exported.values());
        for used in named.filter_map(|named| owner(&modules, named, 0)?.first()) {
            if layers[used.as_str()] > layers[path[0].as_str()] {
                downwards += 1;
            } else if *used != path[0] {
                wrong.insert(format!("{} -> {used}", path.join("::")));
            }
        }
    }
    assert!(downwards > least_imports, "{name}: the imports were not found");
    assert!(wrong.is_empty(), "imports against the order in crates/{name}/src/lib.rs: {wrong:#?}");
}
