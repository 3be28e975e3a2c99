//! Errors in filter policies, with the messages of SNS.

/// Why a filter policy is invalid. SNS writes `FilterPolicy: ` before all messages but the last.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PolicyError {
    /// The text is not JSON.
    #[error("failed to parse JSON.")]
    NotJson,
    /// The JSON is not an object.
    #[error("Filter is not an object")]
    NotAnObject,
    /// The value of a key is neither a list of rules nor an object.
    #[error("\"{0}\" must be an object or an array")]
    NeitherObjectNorArray(String),
    /// A list of rules is empty.
    #[error("Empty arrays are not allowed")]
    EmptyArray,
    /// A nested object is empty.
    #[error("Empty objects are not allowed")]
    EmptyObject,
    /// A rule is a list.
    #[error("Match value must be String, number, true, false, or null")]
    NoMatchValue,
    /// A rule is an empty object.
    #[error("Match expression name not found")]
    NoMatchType,
    /// A rule has several match types.
    #[error("Only one key allowed in match expression")]
    SeveralMatchTypes,
    /// The match type does not exist.
    #[error("Unrecognized match type {0}")]
    UnknownMatchType(String),
    /// The value of this match type must be a string.
    #[error("{0} match pattern must be a string")]
    NotAString(&'static str),
    /// The value of `exists` must be a boolean.
    #[error("exists match pattern must be either true or false.")]
    NotABoolean,
    /// `anything-but` does not support this nested match type.
    #[error("Unsupported anything-but pattern: {0}")]
    UnsupportedAnythingBut(String),
    /// `prefix` or `suffix` does not support this nested match type.
    #[error("Unsupported {0} pattern: {1}")]
    UnsupportedNested(&'static str, String),
    /// A value of `prefix` or `suffix` within `anything-but` is empty, and so would exclude all strings.
    #[error("Null prefix/suffix not allowed")]
    EmptyAffix,
    /// A pattern has `**` at this position.
    #[error("Consecutive wildcard characters at pos {0}")]
    ConsecutiveWildcards(usize),
    /// The backslash at this position of a pattern is followed by neither `*` nor a backslash.
    #[error("Invalid escape character at pos {0}")]
    InvalidEscape(usize),
    /// `anything-but` has no value.
    #[error("Value of anything-but must be an array or single string/number value.")]
    NoAnythingButValue,
    /// The values of `anything-but` must be either all strings or all numbers.
    #[error("Inside anything but list, either all values are number or string, mixed type is not supported")]
    MixedAnythingBut,
    /// The value of `numeric` must be a list.
    #[error("Value of numeric must be an array.")]
    NumericNotAnArray,
    /// `numeric` does not begin with an operator.
    #[error("Invalid member in numeric match: {0}")]
    NoNumericOperator(String),
    /// The numeric operator does not exist.
    #[error("Unrecognized numeric range operator: {0}")]
    UnknownNumericOperator(String),
    /// A numeric operator is not followed by a number.
    #[error("Value of {0} must be numeric")]
    NotNumeric(&'static str),
    /// There are elements after `=`, or after a single upper bound.
    #[error("Too many elements in numeric expression")]
    TooManyNumericElements,
    /// The lower bound is not followed by an operator.
    #[error("Bad value in numeric range: {0}")]
    NoUpperOperator(String),
    /// The second operator is not `<` or `<=`.
    #[error("Bad numeric range operator: {0}")]
    WrongUpperOperator(String),
    /// The upper bound is not greater than the lower bound.
    #[error("Bottom must be less than top")]
    EmptyRange,
    /// There are elements after the upper bound.
    #[error("Too many terms in numeric range expression")]
    TooManyNumericTerms,
    /// A number is outside of ±10^9.
    #[error("Value must be between -1.0E9 and 1.0E9, inclusive")]
    NumberOutOfRange,
    /// `cidr` does not contain exactly one slash.
    #[error("Malformed CIDR, one '/' required")]
    NoMask,
    /// The prefix length of `cidr` is not a number.
    #[error("Malformed CIDR, mask bits must be an integer")]
    MaskNotANumber,
    /// The prefix length of `cidr` is too long for a network.
    #[error("IPv{version} mask bits must be < {bits}")]
    MaskTooLong {
        /// The IP version of the address.
        version: u8,
        /// The length of an address in bits.
        bits: u8,
    },
    /// `cidr` does not begin with an IP address.
    #[error("Nonstandard IP address: {0}")]
    NoAddress(String),
    /// The policy has more than 150 combinations of rules, or a pattern has more than three wildcards.
    #[error("Filter policy is too complex")]
    TooComplex,
    /// The policy has more than five keys that must match together.
    #[error("Filter policy can not have more than 5 keys")]
    TooManyKeys,
    /// A policy for message attributes has nested keys.
    #[error("Filter policy scope MessageAttributes does not support nested filter policy")]
    Nested,
}
