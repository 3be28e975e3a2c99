//! Warns of variables that `with` replaces, or by which the command may reach another server.

use std::env;

use crate::local::sdk_environment::is_url_of;
use crate::terminal::output::print_error;

/// Prints the warnings. `port` is the cluster's port, if it is fixed, and `in_file` are the variables of `.env`.
pub(super) fn warn(port: Option<u16>, is_region_given: bool, in_file: &[(String, String)]) {
    let is_other_region = |region: &String| !region.is_empty() && region != "us-east-1";
    let mut regions = ["AWS_REGION", "AWS_DEFAULT_REGION"].into_iter();
    let other = regions.find_map(|name| Some((name, env::var(name).ok().filter(is_other_region)?)));
    if let Some((name, region)) = other.filter(|_| !is_region_given && env::var_os("ZONEMQ_REGION").is_none()) {
        print_error!("{name} is replaced by the region of the cluster: add --region {region} to keep it");
    }
    let in_file = in_file.iter().map(|(name, value)| (name.into(), value.into()));
    for (name, value) in env::vars_os().chain(in_file) {
        if let Some(host) = value.to_str().and_then(|value| host_of_other_queue(value, port)) {
            print_error!(
                "{} is the URL of a queue at {host}. Some SDKs send their requests to the host in such a URL, and not \
                 to the temporary cluster: unset it, or let the tests ask for the URL",
                name.display()
            );
        }
    }
}

pub(super) fn public_url() -> Option<String> {
    env::var("ZONEMQ_PUBLIC_URL").ok().filter(|it| !it.is_empty())
}

/// Names the endpoints that lead SDKs past the `emulator` of `--other-services`.
pub(super) fn warn_of_third_servers(emulator: &str, port: Option<u16>) {
    let own_address = format!("127.0.0.1:{}", port.unwrap_or(0));
    for (name, url) in env::vars_os() {
        let name = name.to_string_lossy();
        let url = url.to_string_lossy();
        let is_kept = name.strip_prefix("AWS_ENDPOINT_URL").is_some_and(|it| !["_SQS", "_SNS", "_STS"].contains(&it));
        if is_kept && !url.is_empty() && !is_url_of(emulator, &url) && !is_url_of(&own_address, &url) {
            print_error!(
                "warning: {name} names another server, and beats --other-services: unset it to use {emulator}"
            );
        }
    }
}

/// The host and port in the URL of a queue, unless they are those of this cluster.
fn host_of_other_queue(value: &str, own_port: Option<u16>) -> Option<&str> {
    let address = value.strip_prefix("http://").or_else(|| value.strip_prefix("https://"))?;
    let (host, path) = address.split_once('/')?;
    // Leave out the user and the password, which must not be printed.
    let host = host.rsplit('@').next()?;
    let mut parts = path.trim_end_matches('/').rsplit('/').skip(1);
    let is_account = |part: &str| part.len() == 12 && part.bytes().all(|byte| byte.is_ascii_digit());
    let is_own = |port| ["127.0.0.1", "localhost"].iter().any(|name| host == format!("{name}:{port}"));
    (parts.next().is_some_and(is_account) && !own_port.is_some_and(is_own)).then_some(host)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_of_a_queue_is_recognized_unless_it_leads_to_this_cluster() {
        let local = "http://localhost:4566/000000000000/orders";
        assert_eq!(host_of_other_queue(local, None), Some("localhost:4566"));
        assert_eq!(host_of_other_queue(local, Some(4566)), None);
        assert_eq!(host_of_other_queue("http://localhost:4566/orders", None), None);
    }
}
