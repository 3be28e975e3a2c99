//! Finds the queue to which a request refers, by queue name, queue URL or request path.

use zonemq_queue::ids::QueueKey;

use crate::arn::is_account;
use crate::caller::Caller;
use crate::error::Error;
use crate::limits;
use crate::shapes::{Text, given, split_last_segment};

/// The queue in `QueueUrl`, which may be a bare name as in AWS, or else the queue in the path of the request.
pub(crate) fn queue_of(
    queue_url: Option<&Text<'_>>,
    caller: &Caller<'_>,
) -> Result<QueueKey, Error> {
    let Address {
        region,
        account,
        name,
    } = match given(queue_url) {
        Some(name) if is_queue_name(name) => Address {
            region: None,
            account: caller.account,
            name,
        },
        // A URL that cannot belong to a queue counts as that of a missing queue.
        Some(url) => Address::in_url(url).ok_or_else(Error::queue_does_not_exist)?,
        None => Address::in_path(caller.path).ok_or_else(|| Error::missing("QueueUrl"))?,
    };
    let region = region.filter(|_| !caller.names_region);
    // CreateQueue rejects such names, so the queue cannot exist.
    if !is_queue_name(name) {
        return Err(Error::queue_does_not_exist());
    }
    Ok(QueueKey {
        account: account.to_owned(),
        region: region.unwrap_or(caller.region).to_owned(),
        name: name.to_owned(),
    })
}

/// Builds queue URLs: `http://<host>/<account>/<name>`. For queues outside of the default region, the path begins
/// with `/queue/<region>`, so that URLs are unique.
#[derive(Debug)]
pub(crate) struct QueueUrls {
    /// Without a trailing slash.
    pub(crate) endpoint: String,
    pub(crate) default_region: String,
}

impl QueueUrls {
    /// The queue URLs for this caller.
    pub(crate) fn for_caller(caller: &Caller<'_>) -> QueueUrls {
        QueueUrls {
            endpoint: caller.endpoint().to_string(),
            default_region: caller.default_region.to_owned(),
        }
    }

    pub(crate) fn of(&self, queue: &QueueKey) -> String {
        let QueueKey {
            account,
            region,
            name,
        } = queue;
        let endpoint = &self.endpoint;
        if *region == self.default_region {
            format!("{endpoint}/{account}/{name}")
        } else {
            format!("{endpoint}/queue/{region}/{account}/{name}")
        }
    }
}

/// The queue with this name in the caller's account and region.
pub(crate) fn own_queue(name: &str, caller: &Caller<'_>) -> QueueKey {
    QueueKey {
        account: caller.account.to_owned(),
        region: caller.region.to_owned(),
        name: name.to_owned(),
    }
}

/// Whether this is a valid name for a standard or FIFO queue.
pub(crate) fn is_queue_name(name: &str) -> bool {
    let stem = name.strip_suffix(".fifo").unwrap_or(name);
    is_identifier(stem) && name.len() <= limits::QUEUE_NAME_CHARACTERS
}

/// Whether the text consists of letters, digits, hyphens and underscores, and is not empty.
pub(crate) fn is_identifier(text: &str) -> bool {
    !text.is_empty()
        && text
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_')
}

/// The parts of a queue URL that identify the queue.
struct Address<'u> {
    region: Option<&'u str>,
    account: &'u str,
    name: &'u str,
}

impl<'u> Address<'u> {
    /// Accepts any host: the URL may come from another node or from outside of a proxy.
    fn in_url(url: &'u str) -> Option<Address<'u>> {
        let rest = url
            .strip_prefix("http://")
            .or_else(|| url.strip_prefix("https://"))?;
        Address::in_path(&rest[rest.bytes().position(|byte| byte == b'/')?..])
    }

    /// Reads the end of a path, which may have a trailing slash.
    fn in_path(path: &'u str) -> Option<Address<'u>> {
        let path = path.strip_suffix('/').unwrap_or(path);
        let (path, name) = split_last_segment(path)?;
        let (path, account) = split_last_segment(path)?;
        let region = split_last_segment(path)
            .and_then(|(path, region)| path.ends_with("/queue").then_some(region));
        let is_address = is_account(account) && !name.is_empty();
        is_address.then_some(Address {
            region: region.filter(|region| is_region(region)),
            account,
            name,
        })
    }
}

/// Whether the text looks like an AWS region, such as `us-gov-east-1`. A proxy may add other segments to the path.
fn is_region(text: &str) -> bool {
    let is_word = |part: &str| !part.is_empty() && part.bytes().all(|it| it.is_ascii_lowercase());
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|it| it.is_ascii_digit());
    let parts: Vec<&str> = text.split('-').collect();
    let (number, words) = parts.split_last().unwrap_or((&"", &[]));
    words.len() >= 2 && words.iter().all(|part| is_word(part)) && is_number(number)
}
