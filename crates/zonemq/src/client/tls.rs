//! HTTP and HTTPS requests to nodes.

use std::path::Path;
use std::time::Duration;

use ::http::{Request, StatusCode};
use anyhow::Context;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use zonemq_bench::{Endpoint, Trust, dial};

use crate::failure::Failure;
use crate::files::text_file;

/// The trusted CA certificates: those in the given file, or those of this machine.
pub(crate) fn trust(endpoints: &[Endpoint], ca: Option<&Path>) -> Result<Trust, Failure> {
    if !endpoints.iter().any(Endpoint::speaks_tls) {
        return Ok(Trust::default());
    }
    let Some(file) = ca else {
        return Trust::of_this_machine().map_err(|_| {
            Failure::Usage("this machine has no CA certificates: name a file with --ca".to_owned())
        });
    };
    let shown = file.display();
    let text = text_file::read_pem(file, text_file::MAX_BYTES).map_err(|error| error.to_string());
    let trust = text.and_then(|text| Trust::in_pem(&text).map_err(|error| error.to_string()));
    trust.map_err(|why| Failure::Usage(format!("--ca {shown} cannot be used: {why}")))
}

/// Sends a request on its own connection, and returns the status and body of the response.
pub(crate) async fn exchange(
    node: &Endpoint,
    trust: &Trust,
    request: Request<Bytes>,
    within: Duration,
) -> anyhow::Result<(StatusCode, String)> {
    let asked = async {
        let stream = dial(node, trust).await?;
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        // The connection ends with the sender.
        tokio::spawn(connection);
        let answer = sender.send_request(request.map(Full::new)).await?;
        let status = answer.status();
        let text = answer.into_body().collect().await?.to_bytes();
        anyhow::Ok((status, String::from_utf8_lossy(&text).into_owned()))
    };
    let answer = tokio::time::timeout(within, asked).await;
    answer.context("it does not respond")?
}
