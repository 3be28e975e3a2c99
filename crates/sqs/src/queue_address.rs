//! Finds the queue to which a request refers, by queue name, queue URL or request path.

use zonemq_queue::ids::QueueKey;

use crate::arn::is_account;
use crate::caller::Caller;
use crate::error::Error;
use crate::limits;
use crate::shapes::{Text, given, split_last_segment};

/// The queue in `QueueUrl`, which may be a bare name as in AWS, or else the queue in the path of the request.
pub(crate) fn queue_of(queue_url: Option<&Text<'_>>, caller: &Caller<'_>) -> Result<QueueKey, Error> {
    let Address { region_in_path, region_in_host, account, name } = Address::of(given(queue_url), caller)?;
    // CreateQueue rejects such names, so the queue cannot exist.
    if !is_queue_name(name) {
        return Err(Error::queue_does_not_exist());
    }
    let region = if caller.policies_apply {
        // A verified signature is valid for one region.
        region_in_path.filter(|_| !caller.names_region)
    } else {
        region_in_path.or(region_in_host)
    };
    Ok(caller.queue(account, region.unwrap_or(caller.region), name))
}

/// Whether neither the signature nor the path of the queue's URL names a region.
pub(crate) fn is_region_open(queue_url: Option<&Text<'_>>, caller: &Caller<'_>) -> bool {
    let address = Address::of(given(queue_url), caller);
    !caller.names_region && address.is_ok_and(|address| address.region_in_path.is_none())
}

/// Builds queue URLs: `http://<host>/<account>/<name>` in every region. Tools such as Terraform take them apart, and
/// reject any other path.
#[derive(Debug)]
pub(crate) struct QueueUrls {
    /// The base URL of the service, without a trailing slash.
    endpoint: String,
}

impl QueueUrls {
    /// The queue URLs for this caller.
    pub(crate) fn for_caller(caller: &Caller<'_>) -> QueueUrls {
        QueueUrls { endpoint: caller.endpoint().to_string() }
    }

    pub(crate) fn of(&self, queue: &QueueKey) -> String {
        format!("{}/{}/{}", self.endpoint, queue.account, queue.name)
    }
}

/// The queue with this name in the caller's account and region.
pub(crate) fn own_queue(name: &str, caller: &Caller<'_>) -> QueueKey {
    caller.queue(caller.account, caller.region, name)
}

/// The name of the queue in a URL of any form that ElasticMQ, LocalStack or moto accept: the last part of its path.
pub fn name_in_emulator_url(url: &str) -> Option<&str> {
    let path = url.split_once("://").map_or(url, |(_, rest)| rest);
    let (_, name) = split_last_segment(path.trim_suffix('/'))?;
    is_queue_name(name).then_some(name)
}

/// Whether this is a valid name for a standard or FIFO queue.
pub(crate) fn is_queue_name(name: &str) -> bool {
    let stem = name.trim_suffix(".fifo");
    is_identifier(stem) && name.len() <= limits::QUEUE_NAME_CHARACTERS
}

/// Whether the text consists of letters, digits, hyphens and underscores, and is not empty.
pub(crate) fn is_identifier(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_')
}

/// The parts of a queue URL that identify the queue.
struct Address<'u> {
    region_in_path: Option<&'u str>,
    region_in_host: Option<&'u str>,
    account: &'u str,
    name: &'u str,
}

impl<'u> Address<'u> {
    fn of(queue_url: Option<&'u str>, caller: &Caller<'u>) -> Result<Address<'u>, Error> {
        let in_own_account =
            |name| Address { region_in_path: None, region_in_host: None, account: caller.account, name };
        let from_emulator_url = |url| {
            let name = name_in_emulator_url(url).filter(|_| caller.is_for_tests);
            name.map(in_own_account)
        };
        match queue_url {
            Some(name) if is_queue_name(name) => Ok(in_own_account(name)),
            // A URL that cannot belong to a queue is reported as a missing queue.
            Some(url) => {
                Address::in_url(url).or_else(|| from_emulator_url(url)).ok_or_else(Error::queue_does_not_exist)
            }
            None => Address::at(caller.host(), caller.path)
                .or_else(|| from_emulator_url(caller.path))
                .ok_or_else(|| Error::missing("QueueUrl")),
        }
    }

    /// Accepts any host: the URL may come from another node or from outside of a proxy.
    fn in_url(url: &'u str) -> Option<Address<'u>> {
        let rest = url.strip_prefix("http://").or_else(|| url.strip_prefix("https://"))?;
        let (host, path) = rest.split_at(rest.bytes().position(|byte| byte == b'/')?);
        Address::at(host, path)
    }

    /// Reads the end of a path, which may have a trailing slash, and `/queue/<region>` before the account.
    fn at(host: &'u str, path: &'u str) -> Option<Address<'u>> {
        let path = path.trim_suffix('/');
        let (path, name) = split_last_segment(path)?;
        let (path, account) = split_last_segment(path)?;
        let region = split_last_segment(path).and_then(|(path, region)| path.ends_with("/queue").then_some(region));
        let is_address = is_account(account) && !name.is_empty();
        is_address.then_some(Address {
            region_in_path: region.filter(|region| is_region(region)),
            region_in_host: region_in_host(host),
            account,
            name,
        })
    }
}

/// The region in a host of the form `sqs.<region>.<domain>` or `<region>.queue.<domain>`, as in LocalStack. A URL of AWS
/// is left over from the settings for production, so its region says nothing about this server.
fn region_in_host(host: &str) -> Option<&str> {
    let region = match host.strip_prefix("sqs.") {
        Some(rest) => rest.split(['.', ':']).next()?,
        None => host.split_once('.').filter(|(_, rest)| rest.starts_with("queue."))?.0,
    };
    (is_region(region) && !host.contains(".amazonaws.")).then_some(region)
}

/// Whether the text looks like an AWS region, such as `us-gov-east-1`. A proxy may add other segments to the path.
fn is_region(text: &str) -> bool {
    let is_word = |part: &str| !part.is_empty() && part.bytes().all(|it| it.is_ascii_lowercase());
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|it| it.is_ascii_digit());
    text.rsplit_once('-')
        .is_some_and(|(words, number)| words.contains('-') && words.split('-').all(is_word) && is_number(number))
}
