//! Inside an image, commands such as `docker exec C zonemq peek` and the health check ask the server of their container.
//!
//! Its address is read from the command lines in `/proc`, which every user of the container can see. A file would need a
//! writable folder, and could outlast its server.

use std::ffi::OsString;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use clap::Command;

use crate::http;
use crate::local::cluster::DataFolder;
use crate::options::DEFAULT_DATA;
use crate::setup::image;

const DEFAULT_PORT: u16 = 9324;

/// Makes that server the default of each option `--endpoint`, unless the words or the variables name a data folder with
/// a cluster. Without a running server, commands go on to read the folder of a stopped node.
pub(crate) fn as_default_endpoint(command: Command, words: &[OsString]) -> Command {
    let names_folder = |word: &OsString| word == "--data" || word.as_encoded_bytes().starts_with(b"--data=");
    if !image::is_in_any_image() || words.iter().any(names_folder) {
        return command;
    }
    let data = std::env::var_os("ZONEMQ_DATA").map_or(DEFAULT_DATA.into(), PathBuf::from);
    let listen = std::env::var("ZONEMQ_LISTEN").ok();
    match address(&command_lines(), listen.as_deref()) {
        Some(address) if DataFolder::existing(&data).is_err() => with_default(command, http::url(address, "").leak()),
        _ => command,
    }
}

fn with_default(command: Command, url: &'static str) -> Command {
    let command = command.mut_args(|arg| match arg.get_long() {
        Some("endpoint") => arg.default_value(url),
        _ => arg,
    });
    command.mut_subcommands(|it| with_default(it, url))
}

/// The words of the other processes in this network namespace, in the order of their ids.
fn command_lines() -> Vec<Vec<String>> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let mut ids: Vec<u32> = entries.filter_map(|it| it.file_name().to_str()?.parse().ok()).collect();
    ids.retain(|id| *id != std::process::id() && shares_network(*id));
    ids.sort_unstable();
    let lines = ids.iter().filter_map(|id| fs::read_to_string(format!("/proc/{id}/cmdline")).ok());
    lines.map(|it| it.split('\0').map(str::to_owned).collect()).collect()
}

/// Whether a process is in the network namespace of this one. With `pid: host`, a container also sees those of others.
fn shares_network(id: u32) -> bool {
    let inode = |process: &str, file: &str| {
        let found = fs::metadata(format!("/proc/{process}/{file}"));
        found.map(|it| it.ino()).ok()
    };
    // Only its own user may inspect the namespace of a process. The files in `net` are public, and exist once per namespace.
    let compared =
        ["ns/net", "net/dev"].into_iter().find_map(|file| Some(inode(&id.to_string(), file)? == inode("self", file)?));
    compared.unwrap_or(false)
}

/// The address of the first server among these processes. `listen` is the value of `ZONEMQ_LISTEN`.
fn address(processes: &[Vec<String>], listen: Option<&str>) -> Option<SocketAddr> {
    let mut address = processes.iter().find_map(|words| {
        // An emulator of another processor puts itself before the program, and may name that twice.
        let is_emulator = |it: &String| it.contains("qemu-") || it.ends_with("rosetta");
        let words_to_search = if words.first().is_some_and(is_emulator) { 3 } else { 1 };
        let program = words.iter().take(words_to_search).rposition(|it| it.ends_with("zonemq"))?;
        let [command, options @ ..] = &words[program + 1..] else {
            return None;
        };
        match command.as_str() {
            "test" => {
                let port = value_of("--port", options).map_or(Some(DEFAULT_PORT), |it| it.parse().ok());
                // With port 0, the node that it starts tells the port.
                Some(SocketAddr::from((Ipv4Addr::LOCALHOST, port.filter(|it| *it != 0)?)))
            }
            "node" | "router" | "container" => value_of("--listen", options).or(listen)?.parse().ok(),
            java_property if java_property.starts_with("-D") => listen?.parse().ok(),
            _ => None,
        }
    })?;
    if address.ip().is_unspecified() {
        address.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    Some(address)
}

fn value_of<'w>(option: &str, words: &'w [String]) -> Option<&'w str> {
    words.iter().enumerate().find_map(|(at, word)| match word.strip_prefix(option)? {
        "" => words.get(at + 1).map(String::as_str),
        rest => rest.strip_prefix('='),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_of_a_container_is_found_at_the_port_of_its_options_or_its_variable() {
        for (lines, expected) in [
            ("/usr/bin/zonemq container", Some("127.0.0.1:9000")),
            ("/usr/bin/zonemq -Dconfig.file=/q.conf", Some("127.0.0.1:9000")),
            ("zonemq node --listen-peers 0.0.0.0:1 --listen=10.0.0.2:2", Some("10.0.0.2:2")),
            ("tini -- zonemq test;zonemq test --port 4566", Some("127.0.0.1:4566")),
            ("qemu-x86_64 /bin/zonemq zonemq test", Some("127.0.0.1:9324")),
            ("zonemq test", Some("127.0.0.1:9324")),
            ("zonemq test --port=0;zonemq node --listen 0.0.0.0:3", Some("127.0.0.1:3")),
            ("zonemq backup file;node test;sh", None),
        ] {
            let words = |line: &str| line.split(' ').map(str::to_owned).collect();
            let processes: Vec<Vec<String>> = lines.split(';').map(words).collect();
            let found = address(&processes, Some("0.0.0.0:9000")).map(|it| it.to_string());
            assert_eq!(found.as_deref(), expected, "{lines}");
        }
    }
}
