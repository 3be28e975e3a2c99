//! Partitions in ARNs, such as `aws-cn`. Policies may write `aws` for any of them, as earlier releases required.

use std::borrow::Cow;

/// The partition of most regions.
pub(crate) const AWS: &str = "aws";

/// The partition of an ARN.
pub(crate) fn of(arn: &str) -> &str {
    split(arn).map_or(AWS, |(partition, _)| partition)
}

/// The same ARN in the partition `aws`. Other texts stay as they are.
pub(crate) fn in_aws(arn: &str) -> Cow<'_, str> {
    match split(arn) {
        Some((AWS, _)) | None => Cow::Borrowed(arn),
        Some((_, rest)) => Cow::Owned(format!("arn:aws:{rest}")),
    }
}

/// Whether an ARN passes a test, either as it is or in the partition `aws`.
pub(crate) fn passes_as_given_or_in_aws(arn: &str, passes: impl Fn(&str) -> bool) -> bool {
    passes(arn) || of(arn) != AWS && passes(&in_aws(arn))
}

fn split(arn: &str) -> Option<(&str, &str)> {
    arn.strip_prefix("arn:")?.split_once(':')
}
