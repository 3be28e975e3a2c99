//! Settings and folders of other emulators that the images ignore. After a swap of the image, an application would look for
//! its queues at another port or in another region, or find none, so each of them gets a warning.

use std::path::Path;

use super::image::has_files;
use crate::options::service::ServiceArgs;
use crate::terminal::output::print_error;

/// Each has a port, or a list of addresses.
const PORT_VARIABLES: [&str; 7] = [
    "GATEWAY_LISTEN",
    "EDGE_PORT",
    "LOCALSTACK_GATEWAY_LISTEN",
    "LOCALSTACK_EDGE_PORT",
    "GATEWAY_PORT",
    "FLOCI_PORT",
    "QUARKUS_HTTP_PORT",
];
const REGION_VARIABLES: [&str; 3] = [
    "LOCALSTACK_DEFAULT_REGION",
    "MINISTACK_REGION",
    "FLOCI_DEFAULT_REGION",
];
const ACCOUNT_VARIABLES: [&str; 2] = ["MINISTACK_ACCOUNT_ID", "FLOCI_DEFAULT_ACCOUNT_ID"];
const SCRIPT_FOLDERS: [&str; 5] = [
    "/etc/localstack/init/boot.d",
    "/etc/localstack/init/start.d",
    "/etc/localstack/init/ready.d",
    "/docker-entrypoint-initaws.d",
    "/etc/floci/init",
];
const GOAWS_FILES: [&str; 2] = ["/conf/goaws.yaml", "/app/conf/goaws.yaml"];

/// Warns for a server with this port and these settings, which runs the init scripts at this path.
pub(crate) fn warn_of_ignored(port: u16, service: &ServiceArgs, scripts: Option<&Path>) {
    let variable = |name: &str| std::env::var(name).ok().filter(|it| !it.is_empty());
    let mut warnings = of_variables(variable, port, [&service.region, &service.account]);
    let is_run =
        |folder: &Path| scripts.is_some_and(|it| folder.starts_with(it) || it.starts_with(folder));
    let of_old_localstack = variable("INIT_SCRIPTS_PATH")
        .filter(|it| !SCRIPT_FOLDERS.contains(&it.trim_end_matches('/')));
    let folders = SCRIPT_FOLDERS
        .into_iter()
        .chain(of_old_localstack.as_deref())
        .map(Path::new);
    warnings.extend(
        folders
            .filter(|it| has_files(it) && !is_run(it))
            .map(|folder| {
                // The folder of floci has one for each stage.
                let stage = if folder.starts_with("/etc/floci") {
                    ""
                } else {
                    "/ready.d"
                };
                let place = scripts.map_or(
                    format!("/etc/localstack/init{stage} of the image zonemq-localstack"),
                    |it| it.display().to_string(),
                );
                format!(
                    "the scripts in {} are not run: mount them in {place}",
                    folder.display()
                )
            }),
    );
    let files = GOAWS_FILES.into_iter().filter(|it| Path::new(it).exists());
    warnings.extend(files.map(|it| {
        format!("{it} is not read: describe its queues and topics in a file for `test --queues`")
    }));
    for warning in warnings {
        print_error!("warning: {warning}");
    }
}

/// A warning for each variable whose value differs from that of the server.
fn of_variables(
    variable: impl Fn(&str) -> Option<String>,
    port: u16,
    [region, account]: [&str; 2],
) -> Vec<String> {
    let ports = PORT_VARIABLES.into_iter().filter_map(|name| {
        let value = variable(name)?;
        let mut ports = value
            .split(',')
            .filter_map(|it| it.rsplit(':').next()?.trim().parse::<u16>().ok());
        let other = ports.find(|it| *it != port)?;
        Some(format!(
            "the port {other} of {name} is not opened: this server listens only on port {port}"
        ))
    });
    let regions = REGION_VARIABLES.map(|name| (name, "region", region, "ZONEMQ_REGION"));
    let accounts = ACCOUNT_VARIABLES.map(|name| (name, "account", account, "ZONEMQ_ACCOUNT"));
    let names = regions
        .into_iter()
        .chain(accounts)
        .filter_map(|(name, what, own, instead)| {
            let other = variable(name).filter(|it| it != own)?;
            Some(format!(
                "{name} is ignored, so the {what} is {own}: set {instead} to {other}"
            ))
        });
    ports.chain(names).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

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
            let found = of_variables(variable, 4566, ["us-east-1", "000000000000"]);
            assert_eq!(found.len(), warnings, "{name}={value}: {found:?}");
        }
    }
}
