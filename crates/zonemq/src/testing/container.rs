//! The default command of the container image: a server for tests, unless settings or data require a node.
//!
//! The server for tests is the image's single node with looser settings: private networks may reset it and inject
//! faults, unless `ZONEMQ_ENABLE_FAULTS` is `false`. It stores its data in the volume, where `zonemq node` can open it.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr};
use std::num::NonZero;
use std::path::Path;

use anyhow::Context;
use clap::{Args, Command, FromArgMatches};
use serde::{Deserialize, Serialize};
use zonemq_world::World;
use zonemq_world::real::RealWorld;

use crate::failure::Failure;
use crate::files::durable_file;
use crate::files::identity::identity_file;
use crate::files::node_folder::{joined_file, store_folder, test_server_file};
use crate::http::{self, Client};
use crate::operate::trigger::running::{Triggers, connection};
use crate::operate::up::READY_LINE;
use crate::options::service::GivenNames;
use crate::options::topics::PRIVATE_NETWORKS;
use crate::options::{Switch, environment};
use crate::server::{self, args::NodeArgs};
use crate::setup::{SetupArgs, SetupPlan, WaitingNodes, until_available};
use crate::setup::{image, other_emulators};
use crate::terminal::output::{print_error, print_line};

const ENABLE_FAULTS: &str = "ZONEMQ_ENABLE_FAULTS";

/// The settings of a node that say nothing about data, keys, authentication, TLS or membership. Any other setting
/// starts a regular node, because a server for tests admits private networks as operators.
const SETTINGS_FOR_TESTS: [&str; 21] = [
    "ZONEMQ_ACCOUNT",
    "ZONEMQ_AWS_COOLDOWNS",
    "ZONEMQ_CA",
    ENABLE_FAULTS,
    "ZONEMQ_HINTS",
    "ZONEMQ_HOST_NAMES",
    "ZONEMQ_LEAVE_SLOW_ZONES",
    "ZONEMQ_LISTEN",
    "ZONEMQ_LOG_FORMAT",
    "ZONEMQ_MEMORY_BUDGET",
    "ZONEMQ_METRICS_ALL_QUEUES",
    "ZONEMQ_PUBLIC_URL",
    "ZONEMQ_REGION",
    "ZONEMQ_REQUEST_TIMEOUT",
    "ZONEMQ_SCRUB_PAUSE",
    "ZONEMQ_SHUTDOWN_DELAY",
    "ZONEMQ_SNS_CERTIFICATE_HOST",
    "ZONEMQ_SNS_SIGNATURES",
    "ZONEMQ_THREADS",
    "ZONEMQ_WEBHOOKS_CA",
    "ZONEMQ_WEBHOOKS_TO",
];

/// The options that are needed before the settings of the node are read.
#[derive(Args, Debug)]
pub(crate) struct ContainerArgs {
    #[arg(long, hide = true, env = "ZONEMQ_THREADS")]
    pub(crate) threads: Option<NonZero<usize>>,
    /// Properties of Java, as compose files pass them to ElasticMQ
    #[arg(short = 'D', hide = true)]
    properties: Vec<String>,
}

/// The contents of the file that marks the data of a server for tests.
#[derive(Debug, Serialize, Deserialize)]
struct TestData {
    region: String,
    account: String,
}

/// The arguments of this process. Compose files for ElasticMQ have options of Java as their command, which takes the
/// place of the image's default command.
pub(crate) fn with_default_command(mut words: Vec<OsString>) -> Vec<OsString> {
    let is_java_property = |word: &OsString| word.as_encoded_bytes().starts_with(b"-D");
    if words.get(1).is_some_and(is_java_property) && image::is_in_image() {
        words.insert(1, "container".into());
    }
    words
}

pub(crate) async fn run(container: ContainerArgs) -> Result<(), Failure> {
    let (args, _) = node_args(&[])?;
    let variables = std::env::vars_os().map(|(name, value)| {
        let text = |it: OsString| it.to_string_lossy().into_owned();
        (text(name), text(value))
    });
    let reason_from_setting = node_setting(&variables.collect()).map(|name| format!("{name} is set"));
    let reason_from_data = || has_node_data(&args.data).then(|| format!("{} has the data of one", args.data.display()));
    let mut mounted = image::mounted_files();
    let named = image::file_of_properties(&container.properties);
    let remedy = match &named {
        Some(file) => format!("use the command `test --queues {}`", file.display()),
        None => "add the command `test`".to_owned(),
    };
    mounted.queues = named.or(mounted.queues);
    let Some(reason) = reason_from_setting.or_else(reason_from_data) else {
        return Box::pin(serve_tests(&mounted, &args)).await;
    };
    for unused in [mounted.queues, mounted.init_scripts].into_iter().flatten() {
        print_error!(
            "{} is not used, because this is a node: {reason}. For a server for tests, {remedy}",
            unused.display()
        );
    }
    Box::pin(server::run(args)).await
}

/// Runs the server for tests. `node_settings` has the settings that a node would get from the variables alone.
async fn serve_tests(mounted: &SetupArgs, node_settings: &NodeArgs) -> Result<(), Failure> {
    if let Some(scripts) = &mounted.init_scripts {
        return Err(image::cannot_run(scripts));
    }
    let plan = SetupPlan::read(mounted)?;
    let mut address = node_settings.listen.context("ZONEMQ_LISTEN is not set")?;
    if address.ip().is_unspecified() {
        address = SocketAddr::from((Ipv4Addr::LOCALHOST, address.port()));
    }
    let allows_faults = node_settings.enable_faults || std::env::var_os(ENABLE_FAULTS).is_none();
    // This process applies the file, from the address on which it listens.
    let own_ip = address.ip().to_string();
    let mut options = vec!["--auth=off", "--raise-rules=now"];
    if allows_faults {
        options.extend(["--enable-faults", "--admin-from", PRIVATE_NETWORKS]);
    } else if !address.ip().is_loopback() {
        options.extend(["--admin-from", &own_ip]);
    }
    let (mut args, given) = node_args(&options)?;
    args.service.aws_cooldowns.get_or_insert(Switch::Off);
    args.service.hints.get_or_insert(Switch::On);
    args.is_quiet = true;
    if allows_faults {
        args.service.topics.default_to_private_networks();
    }
    let file = test_server_file(&args.data);
    let stored = std::fs::read(&file).ok();
    let stored: Option<TestData> = stored.and_then(|text| serde_json::from_slice(&text).ok());
    let stored = stored.as_ref().map(|it| [&it.region, &it.account]);
    plan.choose_names(&mut args.service, given, stored);
    if args.service.hints == Some(Switch::On) {
        plan.check_region(&args.service.region, given);
    }
    image::warn_of_unread_file(mounted);
    other_emulators::warn_of_ignored(address.port(), &args.service, None);
    mark_as_test_data(&file, &args)?;
    args.setup = Some(plan.for_nodes(true));
    let reset = if allows_faults {
        format!(
            "and callers from this machine and from private networks can delete them with POST /admin/reset. To forbid \
             that, set {ENABLE_FAULTS}=false. For a node that cannot be reset, add the command `node`, which opens the \
             same data"
        )
    } else {
        format!("but not reset them or inject faults, because {ENABLE_FAULTS} is false")
    };
    print_line!(
        "This is a server for tests, which keeps its messages in {}. Anybody who reaches it can use all queues, {reset}.",
        args.data.display()
    );
    let region = args.service.region.clone();
    let setting_up = async {
        until_available(address).await;
        let nodes = WaitingNodes { client: Client::default(), addresses: vec![address] };
        plan.apply_file(&nodes).await?;
        let connection = connection(&nodes.client, vec![http::url(address, "")], &region)?;
        let _triggers = Triggers::check(plan.functions().mappings(), &connection).await?.start();
        print_line!("{READY_LINE}");
        std::future::pending().await
    };
    tokio::select! {
        ended = server::run(args) => ended,
        failed = setting_up => failed,
    }
}

/// The mark comes before the first data, so that a crash never turns a server for tests into a node.
fn mark_as_test_data(file: &Path, args: &NodeArgs) -> anyhow::Result<()> {
    let text = serde_json::to_string(&TestData {
        region: args.service.region.clone(),
        account: args.service.account.clone(),
    })?;
    let world = RealWorld::new();
    let shown = args.data.display();
    let written = world.disk().create_folder(&args.data);
    let written = written.and_then(|()| durable_file::replace(world.disk(), file, &text));
    written.with_context(|| format!("{shown} cannot be written (the command `test` needs no data folder)"))
}

fn node_command() -> Command {
    NodeArgs::augment_args(Command::new("node").no_binary_name(true))
}

/// The settings of `zonemq node` with these options.
fn node_args(options: &[&str]) -> Result<(NodeArgs, GivenNames), Failure> {
    let invalid = |error: clap::Error| {
        let text = error.to_string();
        let first = text.split("\n\n").next().unwrap_or_default();
        let first = || first.trim_start_matches("error: ").to_owned();
        Failure::Usage(environment::cause_of(&text).unwrap_or_else(first))
    };
    let mut command = environment::lenient(node_command());
    let matches = command.try_get_matches_from_mut(options).map_err(invalid)?;
    environment::check_comments(&command, &matches)?;
    let given = GivenNames::from_arg_matches(&matches).map_err(invalid)?;
    Ok((NodeArgs::from_arg_matches(&matches).map_err(invalid)?, given))
}

/// A variable that asks for a node. Variables that no node reads, such as the addresses that Kubernetes adds, never do.
fn node_setting(variables: &BTreeMap<String, String>) -> Option<String> {
    let command = node_command();
    let names = command.get_arguments().filter_map(|it| it.get_env()?.to_str());
    let mut names = names.filter(|name| !SETTINGS_FOR_TESTS.contains(name));
    let image_settings = BTreeMap::from(image::SETTINGS);
    let is_changed = |name: &&str| variables.get(*name).map(String::as_str) != image_settings.get(name).copied();
    names.find(is_changed).map(str::to_owned)
}

/// Whether a node has stored something here. If the folder cannot be read, the node says why.
fn has_node_data(folder: &Path) -> bool {
    let node_files = [identity_file(folder), store_folder(folder), joined_file(folder)];
    !test_server_file(folder).exists() && node_files.iter().any(|it| it.try_exists().unwrap_or(true))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn container_runs_a_test_server_unless_production_settings_are_set() {
        let with = |name: &str| {
            let all = image::SETTINGS.into_iter().chain([(name, "x")]);
            node_setting(&all.map(|(name, it)| (name.to_owned(), it.to_owned())).collect())
        };
        for name in ["PATH", "ZONEMQ_REGION", "ZONEMQ_LOG", "ZONEMQ_PORT", "ZONEMQ_ENDPOINT"] {
            assert_eq!(with(name), None);
        }
        for name in ["DATA", "CLUSTER_KEY", "AUTH", "ADMIN_FROM", "TLS", "ID", "JOIN"] {
            let name = format!("ZONEMQ_{name}");
            assert_eq!(with(&name).as_ref(), Some(&name));
        }
    }
}
