//! The function for `cargo lambda watch`. It does what the body of its message says.

use std::time::Duration;

use lambda_runtime::{Error, LambdaEvent, run, service_fn};
use serde_json::Value;

async fn handle(event: LambdaEvent<Value>) -> Result<(), Error> {
    match event.payload["Records"][0]["body"].as_str() {
        Some("raise") => return Err("no card".into()),
        Some("exit") => std::process::exit(1),
        Some("slow") => std::thread::sleep(Duration::from_mins(5)),
        _ => {}
    }
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    run(service_fn(handle)).await
}
