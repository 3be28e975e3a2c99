//! `zonemq test`: a server for tests, in a container or as a service of a CI job.

use std::path::PathBuf;

use clap::Args;
use zonemq_faults::FaultError;
use zonemq_faults::chaos::Behaviour;

use crate::application::procfile::ProcfileArgs;
use crate::client::chaos;
use crate::failure::Failure;
use crate::local::cluster::{Audience, ShapeArgs};
use crate::operate::up::{self, UpArgs};
use crate::options::other_services::OtherServicesArgs;
use crate::options::service::{GivenNames, ServiceArgs};
use crate::options::{Auth, DataArgs};
use crate::setup::SetupArgs;
use crate::setup::{image, other_emulators, services};

const ABOUT_THE_SERVER: &str = "\
It accepts any access key. Queues can be deleted and created again at once. Everything is in a temporary folder, which is
removed at the end.";

#[derive(Args, Debug)]
#[command(after_help = ABOUT_THE_SERVER)]
#[expect(clippy::struct_excessive_bools, reason = "flags of a command")]
pub(crate) struct TestArgs {
    /// Port for clients. 0 selects a free one
    #[arg(long, default_value_t = 9324)]
    port: u16,
    /// Let other machines and containers connect, as in zonemq's images. They can use all queues, and those in private
    /// networks can reset the server
    #[arg(long, conflicts_with = "local")]
    listen: bool,
    /// Accept requests from this machine only, even in zonemq's images
    #[arg(long)]
    local: bool,
    #[command(flatten)]
    setup: SetupArgs,
    /// Do one thing that AWS is allowed to do, wherever it applies
    #[arg(long, value_name = "NAME", value_parser = chaos::behaviours())]
    chaos: Option<Behaviour>,
    /// File with the KMS keys that queues and topics may name, as for `zonemq node`
    #[arg(long, value_name = "FILE")]
    kms_keys: Option<PathBuf>,
    #[command(flatten)]
    other_services: OtherServicesArgs,
    /// Print the address as one line of JSON when the server is ready
    #[arg(long)]
    json: bool,
    /// Stop when the standard input ends, as the end of a test does
    #[arg(long)]
    stop_with_input: bool,
    // This field must come before `service`, which takes its values out of the parsed arguments.
    #[command(flatten)]
    given: GivenNames,
    #[command(flatten)]
    service: ServiceArgs,
}

/// Runs until it is stopped.
pub(crate) async fn run(args: TestArgs) -> Result<(), Failure> {
    let mut service = ServiceArgs { auth: args.service.auth.or(Some(Auth::Off)), ..args.service };
    if args.chaos.is_some() && service.auth == Some(Auth::On) {
        return Err(Failure::Usage(FaultError::ChaosNotAllowed.to_string()));
    }
    let is_open = args.listen || (image::is_in_any_image() && !args.local);
    if args.other_services.other_services_from_anywhere && !is_open && !args.local {
        return Err(Failure::usage(
            "--other-services-from-anywhere needs --listen, without which no other machine can connect",
        ));
    }
    let setup = image::with_mounted_files(args.setup)?;
    if image::is_in_any_image() {
        other_emulators::warn_of_ignored(args.port, &service, setup.init_scripts.as_deref());
        // Callers from these networks are operators of this server.
        if is_open {
            service.topics.default_to_private_networks();
        }
    }
    if image::replaces_localstack() {
        service.host_names.extend(other_emulators::hosts_of_pages());
    }
    // `MiniStack` checks no signatures.
    let other_services = if image::replaces_localstack() && service.auth != Some(Auth::On) {
        services::with_variable(args.other_services)
    } else {
        args.other_services
    };
    up::run(UpArgs {
        // This path is unused, because the server gets a temporary folder.
        data: DataArgs { data: PathBuf::new() },
        shape: ShapeArgs { zones: Some(vec!["a".to_owned()]), nodes_per_zone: None, port: Some(args.port) },
        regional_port: None,
        fresh: false,
        restore: up::RestoreArgs::default(),
        detach: false,
        setup,
        application: ProcfileArgs::default(),
        given: args.given,
        json: args.json,
        temporary: true,
        measured: false,
        stop_with_input: args.stop_with_input,
        listen: false,
        kms_keys: args.kms_keys,
        other_services,
        listens_on_ipv6: image::replaces_localstack() && other_emulators::asks_for_ipv6(args.port),
        chaos: args.chaos,
        audience: if is_open { Audience::Tests } else { Audience::LocalTests },
        service,
    })
    .await
}
