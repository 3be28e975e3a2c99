//! Gives each copy of a Procfile's processes its zone, its port and its access key in one cluster.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use anyhow::Context;
use serde::{Deserialize, Serialize};
use tokio::process::Command;
use zonemq_faults::chaos::SPARED_KEY;
use zonemq_world::World;
use zonemq_world::real::RealWorld;

use super::procfile::Procfile;
use crate::client::access_keys;
use crate::failure::Failure;
use crate::files::durable_file::{self, ignore_missing};
use crate::local::cluster::{ANY_KEY, Cluster, DataFolder, free_ports};
use crate::local::ports::check_free;
use crate::local::stopped_nodes::{self, PlacedCopy};
use crate::options::{ClusterArgs, DataArgs};

/// As in foreman, ports begin here, and each process has its own hundred.
const FIRST_PORT: u16 = 5000;
const PORTS_PER_PROCESS: usize = 100;

/// The copies of an application. It is empty if an observer has no Procfile.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Plan {
    /// The folder in which the copies run.
    pub(super) folder: PathBuf,
    /// The variables of `.env`, and the ports. zonemq's own variables replace them.
    variables: Vec<(String, String)>,
    pub(crate) copies: Vec<CopyPlan>,
    /// The access key of the command of `zonemq with`.
    pub(crate) command_key: String,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct CopyPlan {
    pub(crate) place: PlacedCopy,
    pub(super) command: String,
    pub(super) port: u16,
    pub(super) key: Key,
}

/// The access key by which the requests of a copy are recognized.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Key {
    pub(super) id: String,
    pub(super) secret: String,
}

impl std::fmt::Debug for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.id)
    }
}

impl Plan {
    /// Plans the copies for a running cluster, and makes them known to faults. Keys of an `earlier` plan are used again.
    pub(crate) async fn prepare(
        procfile: &Procfile,
        folder: &DataFolder,
        cluster: &Cluster,
        earlier: &Plan,
    ) -> Result<Plan, Failure> {
        let root = cluster.credentials(folder)?;
        let command_key = root.as_ref().map_or_else(|| SPARED_KEY.to_owned(), |it| it.key.id.clone());
        let variables = procfile.variables.clone();
        let mut plan = Plan { folder: procfile.folder.clone(), variables, copies: Vec::new(), command_key };
        let given_port = given_port(procfile)?;
        for (row, process) in procfile.processes.iter().enumerate() {
            for (column, (name, zone)) in process.copy_names().zip(cluster.zones().into_iter().cycle()).enumerate() {
                let port = plan.choose_port(cluster, given_port, row * PORTS_PER_PROCESS + column)?;
                let variable = |name: &str| format!("ZONEMQ_PORT_{}", name.to_uppercase().replace(['-', '.'], "_"));
                let names = [Some(&name), (column == 0).then_some(&process.name)].into_iter().flatten();
                plan.variables.extend(names.map(|name| (variable(name), port.to_string())));
                let key = match root {
                    None => Key { id: name.clone(), secret: ANY_KEY.to_owned() },
                    Some(_) => earlier.real_key(&name, folder, cluster).await?,
                };
                let command = process.command.clone();
                plan.copies.push(CopyPlan { place: PlacedCopy { name, zone }, command, port, key });
            }
        }
        let placed = plan.copies.iter().map(|it| it.place.clone()).collect();
        stopped_nodes::change(folder, |record| record.copies = placed).await?;
        Ok(plan)
    }

    /// The port at this offset from the given one, where 0 means a free one. Otherwise a temporary cluster takes a free port, so that tests can run in
    /// parallel, and another one takes foreman's if that is free.
    fn choose_port(&self, cluster: &Cluster, given: Option<u16>, offset: usize) -> Result<u16, Failure> {
        let at_offset = |first: u16| u16::try_from(usize::from(first) + offset).ok();
        if let Some(first @ 1..) = given {
            return at_offset(first).ok_or_else(|| Failure::usage("PORT is too high for the ports of all processes"));
        }
        let is_free = |port: &u16| check_free(SocketAddr::from((Ipv4Addr::LOCALHOST, *port))).is_ok();
        let mut port = at_offset(FIRST_PORT).filter(|port| given.is_none() && !cluster.temporary && is_free(port));
        loop {
            match port.filter(|port| self.copies.iter().all(|it| it.port != *port)) {
                Some(port) => return Ok(port),
                None => port = free_ports(1)?.pop(),
            }
        }
    }

    /// The key that the cluster has for a copy of this plan, or else a new one.
    async fn real_key(&self, name: &str, folder: &DataFolder, cluster: &Cluster) -> Result<Key, Failure> {
        if let Some(known) = self.copies.iter().find(|it| it.place.name == name && it.key.id != name) {
            return Ok(known.key.clone());
        }
        let operator = ClusterArgs::local(&DataArgs { data: folder.path().to_owned() });
        let key = access_keys::new_key();
        access_keys::add(&operator, &key, (name, &cluster.service.account), None).await?;
        Ok(Key { secret: key.secret.expose().clone(), id: key.id })
    }

    /// Gives a command the variables of `.env`, and the ports of all copies.
    pub(crate) fn apply(&self, command: &mut Command) {
        command.envs(self.variables.iter().map(|(name, value)| (name, value)));
    }

    /// The plan that was [saved](Self::save) in a data folder.
    pub(crate) fn load(folder: &DataFolder) -> Result<Option<Plan>, Failure> {
        durable_file::read_json(&folder.application_plan(), "is not valid")
    }

    /// Removes the plan, the state and the logs of the last start, and returns that plan.
    pub(crate) fn forget(folder: &DataFolder) -> anyhow::Result<Plan> {
        let earlier = Plan::load(folder).ok().flatten().unwrap_or_default();
        let files = folder.application();
        ignore_missing(fs::remove_dir_all(&files)).with_context(|| format!("{} cannot be removed", files.display()))?;
        Ok(earlier)
    }

    /// Saves the plan for a supervisor in another process. Only the owner can read its secrets.
    pub(crate) fn save(&self, folder: &DataFolder) -> anyhow::Result<()> {
        let files = folder.application();
        fs::create_dir_all(&files).with_context(|| format!("{} cannot be created", files.display()))?;
        durable_file::write(RealWorld::new().disk(), &folder.application_plan(), &serde_json::to_string(self)?)
    }
}

/// `PORT` in `.env`, or else in the environment.
fn given_port(procfile: &Procfile) -> Result<Option<u16>, Failure> {
    let in_file = procfile.variables.iter().rfind(|(name, _)| name == "PORT").map(|(_, value)| value.clone());
    let Some(text) = in_file.or_else(|| std::env::var("PORT").ok()).filter(|it| !it.is_empty()) else {
        return Ok(None);
    };
    let port: u16 =
        text.parse().map_err(|_| Failure::Usage(format!("PORT is {text:?}, and not a port such as 5000")))?;
    Ok(Some(port))
}
