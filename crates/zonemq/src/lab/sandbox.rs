//! `zonemq sandbox`: serves a page in which the user writes a script by clicking.
//!
//! The server keeps nothing. For each action, the page posts the whole script, and the simulator runs it from its
//! seed. The server listens on this machine only, and answers only its own page.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use anyhow::Context;
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{RawQuery, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::{Next, from_fn};
use axum::response::{Html, IntoResponse, Response};
use axum::routing::{get, post};
use clap::Args;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use zonemq_lessons::{FileError, MAX_FILE_BYTES, exercise_in_link};

use super::play::{ExerciseOption, Script};
use super::simulator;
use crate::failure::Failure;
use crate::files::text_file;
use crate::terminal::output::print_line;
use crate::terminal::stop_signal::StopSignal;

/// Simulations at the same time. Further ones wait.
const MAX_RUNS: usize = 2;

/// Options of `zonemq sandbox`.
#[derive(Args, Clone, Debug)]
pub(crate) struct SandboxArgs {
    /// Begin with the steps of this file, link or bundled lesson [default: no steps]
    script: Option<String>,
    /// Port of the page on 127.0.0.1 [default: a free one]
    #[arg(long)]
    port: Option<u16>,
    /// Print the page, to which `scripts/sandbox-page` adds the simulator
    #[arg(long, hide = true)]
    print_page: bool,
}

/// Serves the page until the user stops it.
pub(crate) async fn run(args: SandboxArgs) -> Result<(), Failure> {
    let script = args.script.as_deref().map(Script::read).transpose()?;
    let page = zonemq_console::sandbox_page(script.as_ref().map_or("", |script| &script.text));
    if args.print_page {
        print_line!("{page}");
        return Ok(());
    }
    simulator::command("play")?;
    let mut stop = StopSignal::catch().context("cannot handle signals")?;
    let wanted = SocketAddr::from((Ipv4Addr::LOCALHOST, args.port.unwrap_or(0)));
    let listener = TcpListener::bind(wanted).await;
    let listener = listener.with_context(|| format!("cannot listen on {wanted}: choose another --port"))?;
    let routes = Router::new()
        .route("/", get(([(header::X_FRAME_OPTIONS, "DENY")], Html(page))))
        .route("/play", post(play))
        .layer(from_fn(only_own_page))
        .with_state(Arc::new(Semaphore::new(MAX_RUNS)));
    let address = listener.local_addr().context("the port is not known")?;
    print_line!("Open http://{address}/ in a browser. Ctrl-C ends the sandbox.");
    tokio::select! {
        served = axum::serve(listener, routes) => Ok(served.context("the sandbox has failed")?),
        () = stop.received() => Ok(()),
    }
}

/// Rejects requests from other pages. Any page in the browser can send requests to this machine, and a name of another
/// site can resolve to it.
async fn only_own_page(request: Request, next: Next) -> Response {
    if is_from_own_page(request.headers()) {
        return next.run(request).await;
    }
    let why = "the sandbox answers only its own page: open the address that `zonemq sandbox` has printed\n";
    (StatusCode::FORBIDDEN, why).into_response()
}

fn is_from_own_page(headers: &HeaderMap) -> bool {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    // Only the name is checked, because the port differs behind a tunnel.
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    ["127.0.0.1", "localhost"].contains(&name)
        && headers.get(header::ORIGIN).is_none_or(|origin| *origin == format!("http://{host}"))
}

/// `POST /play`: runs the script in the body. Returns the script's fields, the lesson and its recording, and a grade if
/// the query names an exercise as a link does. `trial=N` tests the student's rule against only one script.
async fn play(
    State(runs): State<Arc<Semaphore>>,
    RawQuery(query): RawQuery,
    body: Body,
) -> Result<Response, (StatusCode, String)> {
    let bad =
        |problem: &dyn std::fmt::Display| (StatusCode::BAD_REQUEST, format!("The script cannot be run: {problem}"));
    let bytes = to_bytes(body, MAX_FILE_BYTES).await.map_err(|_| bad(&FileError::TooLarge))?;
    let text = text_file::decode(&bytes).map_err(|error| bad(&error))?;
    let lesson = zonemq_lessons::parse("script", &text).map_err(|error| bad(&error))?;
    let query = query.unwrap_or_default();
    let trial = query.split('&').find_map(|it| it.strip_prefix("trial="));
    let trial = trial.map(str::parse::<usize>).transpose();
    let trial = trial.map_err(|_| bad(&"`trial` is a number"))?;
    let linked = exercise_in_link(&format!("#{query}"));
    let linked = linked.transpose().map_err(|error| bad(&error))?;
    let exercise = linked.as_ref().map(ExerciseOption::of_link).transpose();
    let exercise = exercise.map_err(|failure| bad(&failure))?;
    let graded = exercise.as_ref().map(|it| it.option.clone());
    let options = graded.into_iter().chain(trial.map(|it| format!("--trial={it}")));
    let script = Script { text, lesson };
    let _turn = runs.acquire().await;
    let answer = script.capture("--for-page", options).await.map_err(|failure| bad(&failure))?;
    Ok(([(header::CONTENT_TYPE, "application/json")], answer).into_response())
}
