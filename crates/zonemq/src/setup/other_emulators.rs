//! Settings and folders of other emulators in the images. After a swap of the image, an application would look for its
//! queues at another port or in another region, or find none, so each setting that is not obeyed gets a warning.

use std::net::{Ipv6Addr, TcpListener};
use std::path::Path;

use ::http::Uri;

use super::image::has_files;
use crate::options::service::ServiceArgs;
use crate::terminal::output::print_error;

/// The variables that set the port of another emulator. Each holds a port, or a list of addresses.
const PORT_VARIABLES: [&str; 7] = [
    "GATEWAY_LISTEN",
    "EDGE_PORT",
    "LOCALSTACK_GATEWAY_LISTEN",
    "LOCALSTACK_EDGE_PORT",
    "GATEWAY_PORT",
    "FLOCI_PORT",
    "QUARKUS_HTTP_PORT",
];
const REGION_VARIABLES: [&str; 3] = ["LOCALSTACK_DEFAULT_REGION", "MINISTACK_REGION", "FLOCI_DEFAULT_REGION"];
const ACCOUNT_VARIABLES: [&str; 2] = ["MINISTACK_ACCOUNT_ID", "FLOCI_DEFAULT_ACCOUNT_ID"];
const SCRIPT_FOLDERS: [&str; 5] = [
    "/etc/localstack/init/boot.d",
    "/etc/localstack/init/start.d",
    "/etc/localstack/init/ready.d",
    "/docker-entrypoint-initaws.d",
    "/etc/floci/init",
];
const GOAWS_FILES: [&str; 2] = ["/conf/goaws.yaml", "/app/conf/goaws.yaml"];

/// The value of a variable of LocalStack, with or without the prefix `LOCALSTACK_`.
fn localstack_variable(name: &str) -> String {
    let value = std::env::var(name).or_else(|_| std::env::var(format!("LOCALSTACK_{name}")));
    value.unwrap_or_default()
}

/// Whether `GATEWAY_LISTEN` has an IPv6 address for this port, and this machine has IPv6.
pub(crate) fn asks_for_ipv6(port: u16) -> bool {
    if !names_ipv6(&localstack_variable("GATEWAY_LISTEN"), port) {
        return false;
    }
    let bound = TcpListener::bind((Ipv6Addr::UNSPECIFIED, 0));
    let warn = |why: &_| print_error!("warning: GATEWAY_LISTEN asks for IPv6, which fails: {why}");
    bound.inspect_err(warn).is_ok()
}

fn names_ipv6(addresses: &str, port: u16) -> bool {
    let mut ports = addresses.split(',').filter_map(|it| it.split_once(']'));
    ports.any(|(_, it)| it.trim().is_empty() || it.trim() == format!(":{port}"))
}

/// The hosts of the web pages that `EXTRA_CORS_ALLOWED_ORIGINS` allows.
pub(crate) fn hosts_of_pages() -> Vec<String> {
    let origins = localstack_variable("EXTRA_CORS_ALLOWED_ORIGINS");
    let origins = origins.split(',').map(str::trim).filter(|it| !it.is_empty());
    let hosts = origins.filter_map(|origin| {
        let host = host_of_origin(origin);
        if host.is_none() {
            print_error!(
                "warning: `{origin}` in EXTRA_CORS_ALLOWED_ORIGINS is ignored: name each page, as in http://app.test:3000"
            );
        }
        host
    });
    hosts.collect()
}

/// The host of an origin. `None` for a wildcard, with which any site that a developer visits could use the queues.
fn host_of_origin(origin: &str) -> Option<String> {
    let uri: Uri = origin.parse().ok().filter(|_| !origin.contains('*'))?;
    Some(uri.host()?.trim_matches(['[', ']']).to_owned())
}

/// Warns of settings and files of other emulators that this server ignores. It runs the init scripts in `scripts`.
pub(crate) fn warn_of_ignored(port: u16, service: &ServiceArgs, scripts: Option<&Path>) {
    let variable = |name: &str| std::env::var(name).ok().filter(|it| !it.is_empty());
    let mut warnings = variable_warnings(variable, port, [&service.region, &service.account]);
    let is_run = |folder: &Path| scripts.is_some_and(|it| folder.starts_with(it) || it.starts_with(folder));
    let legacy_folder = variable("INIT_SCRIPTS_PATH").filter(|it| !SCRIPT_FOLDERS.contains(&it.trim_end_matches('/')));
    let folders = SCRIPT_FOLDERS.into_iter().chain(legacy_folder.as_deref()).map(Path::new);
    warnings.extend(folders.filter(|it| has_files(it) && !is_run(it)).map(|folder| {
        // floci's folder already has a subfolder for each stage.
        let stage = if folder.starts_with("/etc/floci") { "" } else { "/ready.d" };
        let place = scripts.map_or(format!("/etc/localstack/init{stage} of the image zonemq-localstack"), |it| {
            it.display().to_string()
        });
        format!("the scripts in {} are not run: mount them in {place}", folder.display())
    }));
    let files = GOAWS_FILES.into_iter().filter(|it| Path::new(it).exists());
    warnings.extend(
        files.map(|it| format!("{it} is not read: describe its queues and topics in a file for `test --queues`")),
    );
    for warning in warnings {
        print_error!("warning: {warning}");
    }
}

/// A warning for each variable whose value differs from the server's setting.
fn variable_warnings(
    variable: impl Fn(&str) -> Option<String>,
    port: u16,
    [region, account]: [&str; 2],
) -> Vec<String> {
    let ports = PORT_VARIABLES.into_iter().filter_map(|name| {
        let value = variable(name)?;
        let mut ports = value.split(',').filter_map(|it| it.rsplit(':').next()?.trim().parse::<u16>().ok());
        let other = ports.find(|it| *it != port)?;
        Some(format!("the port {other} of {name} is not opened: this server listens only on port {port}"))
    });
    let regions = REGION_VARIABLES.map(|name| (name, "region", region, "ZONEMQ_REGION"));
    let accounts = ACCOUNT_VARIABLES.map(|name| (name, "account", account, "ZONEMQ_ACCOUNT"));
    let names = regions.into_iter().chain(accounts).filter_map(|(name, setting, actual, replacement)| {
        let other = variable(name).filter(|it| it != actual)?;
        Some(format!("{name} is ignored, so the {setting} is {actual}: set {replacement} to {other}"))
    });
    ports.chain(names).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ipv6_is_opened_only_for_the_port_of_the_server() {
        for (addresses, is_named) in [
            ("[::]:4566", true),
            ("0.0.0.0:4566, [::]:4566", true),
            ("[::]", true),
            (":4566,[::]:443", false),
            ("", false),
        ] {
            assert_eq!(names_ipv6(addresses, 4566), is_named, "{addresses}");
        }
    }

    #[test]
    fn allowed_origin_names_its_host_unless_it_is_a_wildcard() {
        for (origin, host) in [
            ("http://shop.test:3000", Some("shop.test")),
            ("https://app.example/", Some("app.example")),
            ("http://[fd00::1]:80", Some("fd00::1")),
            ("*", None),
            ("http://*.example", None),
        ] {
            assert_eq!(host_of_origin(origin).as_deref(), host, "{origin}");
        }
    }

    #[test]
    fn a_variable_gets_a_warning_only_if_it_would_have_changed_something() {
        for (name, value, warnings) in [
            ("GATEWAY_PORT", "4566", 0),
            ("GATEWAY_PORT", "4567", 1),
            ("GATEWAY_LISTEN", "0.0.0.0", 0),
            ("GATEWAY_LISTEN", "[::]:4566", 0),
            ("GATEWAY_LISTEN", ":4566,0.0.0.0:443,:80", 1),
            ("MINISTACK_REGION", "us-east-1", 0),
            ("FLOCI_DEFAULT_REGION", "eu-west-1", 1),
            ("MINISTACK_ACCOUNT_ID", "123456789012", 1),
        ] {
            let variable = |it: &str| (it == name).then(|| value.to_owned());
            let found = variable_warnings(variable, 4566, ["us-east-1", "000000000000"]);
            assert_eq!(found.len(), warnings, "{name}={value}: {found:?}");
        }
    }
}
