//! Requests for `zonemq keys`, `member`, `policy` and `console`: signed with the root access key, over HTTP or HTTPS.

use std::fmt::Write;
use std::path::PathBuf;
use std::time::Duration;

use ::http::{Method, StatusCode};
use anyhow::{Context, anyhow};
use serde::de::DeserializeOwned;
use zonemq_admin::responses::Status;
use zonemq_bench::Endpoint;
use zonemq_keys::{AccessKey, ClusterKey};
use zonemq_operator::{AdminRequest, Answer, CallError, JoinError, Transport, answer};

use crate::failure::Failure;
use crate::files::key_file;
use crate::http::{Client, url};
use crate::local::cluster::DataFolder;
use crate::options::ClusterArgs;
use crate::terminal::confirmation::name_cluster;

/// The time limit of a request, which is long enough for an election.
const TIMEOUT: Duration = Duration::from_secs(15);
/// A node answers reads immediately. If it does not, the next one is asked.
const READ_TIMEOUT: Duration = Duration::from_secs(3);

impl ClusterArgs {
    /// The data folder, if the cluster is a local one.
    pub(crate) fn local_folder(&self) -> Result<Option<DataFolder>, Failure> {
        match self.at.endpoint {
            Some(_) => Ok(None),
            None => DataFolder::at(&self.at.data.data).map(Some),
        }
    }

    /// Says which cluster a command is about to change for good. A variable may have chosen it.
    pub(crate) async fn announce(&self) -> Result<(), Failure> {
        let Some(endpoint) = &self.at.endpoint else {
            let (folder, cluster) = DataFolder::existing(&self.at.data.data)?;
            name_cluster(&cluster.name, format_args!("in {}", folder.path().display()));
            return Ok(());
        };
        let endpoint = endpoint.trim_end_matches('/');
        let client = Client::of_endpoint(endpoint, self.at.tls.ca.as_deref())?;
        let status = client.get(&format!("{endpoint}/admin/status")).await;
        // If the node does not say, the command itself reports why.
        let status = status.and_then(|response| response.json::<Status>());
        let name = status.map_or_else(|_| "of unknown name".to_owned(), |it| it.cluster);
        name_cluster(&name, format_args!("at {endpoint}"));
        Ok(())
    }

    pub(crate) fn key(&self) -> Result<ClusterKey, Failure> {
        let file = match &self.key.cluster_key {
            Some(file) if file.as_os_str() == "none" && !file.exists() => {
                return Err(Failure::usage(
                    "this command needs a cluster key, and this cluster has none. To open the console without a key, \
                     start the nodes with ZONEMQ_ADMIN_FROM and the network of your browser",
                ));
            }
            Some(file) => file.clone(),
            None if self.at.endpoint.is_some() => {
                let missing = "this command needs the cluster key: name its file with --cluster-key. A node without a \
                     key opens its console to the networks in ZONEMQ_ADMIN_FROM";
                return Err(Failure::usage(missing));
            }
            None => {
                let file = DataFolder::existing(&self.at.data.data)?.0.key_file();
                if file.try_exists().is_ok_and(|exists| !exists) {
                    return Err(Failure::Usage(format!(
                        "this command needs the cluster key, but there is no {}. If the cluster was created without \
                         one, `zonemq down` and `zonemq up` add it",
                        file.display()
                    )));
                }
                file
            }
        };
        key_file::read_file(&file)
    }

    pub(crate) fn transport(&self) -> Result<SignedHttp, Failure> {
        Ok(SignedHttp { root: self.key()?.root_key(), nodes: self.nodes()?, ca: self.at.tls.ca.clone() })
    }

    pub(crate) fn nodes(&self) -> Result<Vec<Endpoint>, Failure> {
        let urls: Vec<String> = if let Some(endpoint) = &self.at.endpoint {
            vec![endpoint.trim_end_matches('/').to_owned()]
        } else {
            let (_, cluster) = DataFolder::existing(&self.at.data.data)?;
            let nodes = cluster.nodes.iter();
            nodes.map(|node| url(node.api, "")).collect()
        };
        let parsed = urls.iter().map(|url| url.parse::<Endpoint>());
        let parsed: Result<_, _> = parsed.collect();
        parsed.map_err(|error| Failure::Usage(format!("--endpoint: {error}")))
    }
}

/// Sends a request to the first node of a cluster that responds, and returns the body of its response.
pub(crate) async fn ask(operator: &ClusterArgs, request: &AdminRequest) -> Result<String, Failure> {
    let answer = operator.transport()?.send(request).await?;
    Ok(answer.map_err(CallError::<Failure>::Refused)?)
}

/// Nodes of one cluster. Requests are signed with the root access key, and go to the first node that responds.
pub(crate) struct SignedHttp {
    pub(crate) root: AccessKey,
    pub(crate) nodes: Vec<Endpoint>,
    pub(crate) ca: Option<PathBuf>,
}

impl Transport for SignedHttp {
    type Error = Failure;

    async fn send(&mut self, request: &AdminRequest) -> Result<Answer, Failure> {
        let timeout = if request.method == Method::GET && self.nodes.len() > 1 { READ_TIMEOUT } else { TIMEOUT };
        let mut errors = String::new();
        for node in &self.nodes {
            let client = Client::trusting(&node.to_string(), self.ca.as_deref())?
                .signing(Some(self.root.clone()))
                .with_timeout(timeout);
            let url = format!("{node}{}", request.path);
            match client.send(request.method.clone(), &url, request.body()).await {
                Ok(response) => {
                    return Ok(answer(response.status, &response.headers, response.text));
                }
                Err(error) => {
                    let _ = write!(errors, "; {node}: {error:#}");
                }
            }
        }
        Err(anyhow!("no node responds{errors}").into())
    }
}

impl From<CallError<Failure>> for Failure {
    fn from(error: CallError<Failure>) -> Failure {
        match error {
            CallError::Unanswered(failure) => failure,
            CallError::Refused(refused) => match refused.status {
                StatusCode::FORBIDDEN | StatusCode::CONFLICT | StatusCode::BAD_REQUEST | StatusCode::NOT_FOUND => {
                    Failure::Usage(refused.sentence)
                }
                _ => anyhow!(refused).into(),
            },
            CallError::Unreadable(_) => anyhow!("{error}").into(),
        }
    }
}

impl From<JoinError<Failure>> for Failure {
    fn from(error: JoinError<Failure>) -> Failure {
        match error {
            JoinError::Call(error) => error.into(),
            JoinError::OtherCluster { .. } => Failure::usage(error),
        }
    }
}

/// The JSON in the response of a node.
pub(crate) fn parsed<T: DeserializeOwned>(answer: &str) -> Result<T, Failure> {
    Ok(serde_json::from_str(answer).context("a node sent an unexpected response")?)
}
