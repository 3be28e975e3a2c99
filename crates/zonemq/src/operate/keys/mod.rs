//! `zonemq keys`: manages access keys; and `zonemq console`, which prints a login link.

use anyhow::Context;
use clap::{Args, Subcommand};
use zonemq_admin::requests::KeyChange;
use zonemq_admin::responses::KeyInfo;
use zonemq_admin::responses::Status;
use zonemq_keys::{AccessKey, Passes, TokenPurpose};
use zonemq_operator::AdminRequest;

use crate::client::access_keys;
use crate::client::operator_request::{ask, parsed};
use crate::failure::Failure;
use crate::http::{now, url};
use crate::local::cluster::DataFolder;
use crate::local::router;
use crate::options::{ClusterArgs, account};
use crate::terminal::output::{make_private, print_error, print_line};
use crate::terminal::table;

use self::grants::{GrantArgs, summary};

mod credentials;
mod grants;

const LINK_SECONDS: u64 = 60;

/// Subcommands of `zonemq keys`.
#[derive(Args, Debug)]
pub(crate) struct KeysArgs {
    #[command(subcommand)]
    command: KeysCommand,
}

#[derive(Debug, Subcommand)]
enum KeysCommand {
    /// Print the root access key as environment variables. It is derived from the cluster key, and cannot be deleted
    Root(ClusterArgs),
    /// Create an access key, and print it as environment variables. The secret is shown only once
    Create(CreateArgs),
    /// Import an existing AWS access key, so that its clients keep working without a change. It is read from
    /// `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, or from a profile
    Import(ImportArgs),
    /// List the created access keys with their users and permissions
    List {
        /// Print JSON in a stable format
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        operator: ClusterArgs,
    },
    /// Reject requests that are signed with an access key, until it is enabled again
    Disable(NamedArgs),
    /// Accept requests that are signed with a disabled access key again
    Enable(NamedArgs),
    /// Delete an access key permanently
    Delete(NamedArgs),
}

#[derive(Args, Debug)]
struct CreateArgs {
    /// Name of the person or program that gets the key
    user: String,
    /// Account of the queues and topics that the key can use
    #[arg(long, default_value = "000000000000", value_parser = account)]
    account: String,
    #[command(flatten)]
    grants: GrantArgs,
    #[command(flatten)]
    operator: ClusterArgs,
}

#[derive(Args, Debug)]
struct ImportArgs {
    /// Profile in the credentials file of the AWS tools: `~/.aws/credentials`, or `AWS_SHARED_CREDENTIALS_FILE`
    #[arg(long, value_name = "NAME")]
    profile: Option<String>,
    #[command(flatten)]
    create: CreateArgs,
}

#[derive(Args, Debug)]
struct NamedArgs {
    /// Access key id, as `zonemq keys list` shows it
    id: String,
    #[command(flatten)]
    operator: ClusterArgs,
}

pub(crate) async fn run(args: KeysArgs) -> Result<(), Failure> {
    match args.command {
        KeysCommand::Root(operator) => {
            let root = operator.key()?.root_key();
            make_private()?;
            print(&root.id, root.secret.expose());
            Ok(())
        }
        KeysCommand::Create(args) => {
            make_private()?;
            let key = access_keys::new_key();
            add(&args, &key).await?;
            print(&key.id, key.secret.expose());
            warn_if_keys_are_unused(&args.operator).await;
            Ok(())
        }
        KeysCommand::Import(ImportArgs { profile, create }) => {
            let key = credentials::find(profile.as_deref())?;
            add(&create, &key).await?;
            print_line!("Imported {} as the access key of {}", key.id, create.user);
            warn_if_keys_are_unused(&create.operator).await;
            Ok(())
        }
        KeysCommand::List { json, operator } => list(&operator, json).await,
        KeysCommand::Disable(NamedArgs { id, operator }) => change(&operator, &KeyChange::Disable { id }).await,
        KeysCommand::Enable(NamedArgs { id, operator }) => change(&operator, &KeyChange::Enable { id }).await,
        KeysCommand::Delete(NamedArgs { id, operator }) => {
            operator.announce().await?;
            change(&operator, &KeyChange::Delete { id }).await
        }
    }
}

/// Warns if the cluster requires no signatures, because access keys and their permissions have no effect there.
/// Errors are ignored, because the key has already been created.
async fn warn_if_keys_are_unused(operator: &ClusterArgs) {
    let status = ask(operator, &AdminRequest::status()).await.ok();
    let status = status.and_then(|status| serde_json::from_str::<Status>(&status).ok());
    if status.is_some_and(|status| status.must_sign == Some(false)) {
        print_error!(
            "this cluster accepts requests without a signature, so access keys have no effect: start the nodes \
             with --auth on"
        );
    }
}

async fn add(args: &CreateArgs, key: &AccessKey) -> Result<(), Failure> {
    let policy = args.grants.policy(&args.account)?;
    access_keys::add(&args.operator, key, (&args.user, &args.account), policy).await
}

async fn list(operator: &ClusterArgs, json: bool) -> Result<(), Failure> {
    let keys: Vec<KeyInfo> = parsed(&ask(operator, &AdminRequest::keys()).await?)?;
    if json {
        print_line!("{}", serde_json::to_string_pretty(&keys)?);
        return Ok(());
    }
    let mut table = table::with_header(["access key", "user", "account", "status", "may"]);
    for key in keys {
        let may = summary(key.policy.as_deref());
        table.add_row([key.id, key.user, key.account, key.status, may]);
    }
    print_line!("{table}");
    Ok(())
}

/// Prints a login link that expires after a minute.
pub(crate) fn link_to_console(operator: &ClusterArgs) -> Result<(), Failure> {
    let links = Passes::new(&operator.key()?, TokenPurpose::ConsoleLink);
    let pass = links.issue(now().0 + LINK_SECONDS);
    let nodes = operator.nodes()?;
    let regional = DataFolder::named_by(&operator.at).and_then(|(folder, cluster)| router::running(&folder, &cluster));
    let regional = regional.map(|address| url(address, ""));
    let first = regional.or(nodes.first().map(ToString::to_string)).context("the cluster has no node")?;
    print_line!("{first}/console/enter?pass={pass}");
    Ok(())
}

fn print(id: &str, secret: &str) {
    print_line!("export AWS_ACCESS_KEY_ID={id}");
    print_line!("export AWS_SECRET_ACCESS_KEY={secret}");
}

async fn change(operator: &ClusterArgs, change: &KeyChange) -> Result<(), Failure> {
    ask(operator, &AdminRequest::change_key(change)).await.map(drop)
}
