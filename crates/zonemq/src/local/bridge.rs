//! The requests of this program to the bridge's own paths in the process of `MiniStack`.

use std::time::Duration;

use ::http::{HeaderMap, HeaderValue};
use anyhow::Context;
use serde::Serialize;
use serde::de::DeserializeOwned;
use zonemq_edge::emulator::bridge::{HEADER_OF_OWN_PATHS, OWN_PATHS};

use super::cluster::{Cluster, DataFolder};
use crate::failure::Failure;
use crate::files::key_file;
use crate::http::{self, Client};

/// The time limit of a request. `MiniStack` starts within seconds, unless it has much data to load.
const TIMEOUT: Duration = Duration::from_mins(5);

#[derive(Clone, Debug)]
pub(crate) struct Bridge {
    address: String,
    /// Adds the secret to each request, so it must be used only with [`Bridge::url`].
    pub(crate) http: reqwest::Client,
}

impl Bridge {
    /// `None` for a cluster without `MiniStack`.
    pub(crate) fn of(folder: &DataFolder, cluster: &Cluster) -> Result<Option<Bridge>, Failure> {
        let others = &cluster.other_services;
        let Some(address) = others.other_services.clone().filter(|_| others.other_services_bridged) else {
            return Ok(None);
        };
        let secret = key_file::read_file(&folder.key_file())?.bridge_secret();
        let mut secret = HeaderValue::from_str(secret.expose()).context("the secret is not valid")?;
        secret.set_sensitive(true);
        let mut headers = HeaderMap::new();
        headers.insert(HEADER_OF_OWN_PATHS, secret);
        // Without idle connections, the end of the process shows as a refused connection.
        let http = Client::default().builder()?.default_headers(headers).pool_max_idle_per_host(0);
        let http = http.build().context("there is no client for MiniStack")?;
        Ok(Some(Bridge { address, http }))
    }

    pub(crate) fn url(&self, path: &str) -> String {
        http::url(&self.address, &format!("{OWN_PATHS}{path}"))
    }

    /// Posts JSON, and reads the JSON of the response.
    pub(crate) async fn call<T: DeserializeOwned>(&self, path: &str, input: &impl Serialize) -> anyhow::Result<T> {
        let request = self.http.post(self.url(path)).timeout(TIMEOUT);
        let response = request.body(serde_json::to_vec(input)?).send().await?;
        Ok(serde_json::from_slice(&response.error_for_status()?.bytes().await?)?)
    }
}

/// Whether this error of a [call](Bridge::call) shows that the process has ended.
pub(crate) fn has_ended(error: &anyhow::Error) -> bool {
    error.downcast_ref().is_some_and(reqwest::Error::is_connect)
}
