//! Errors in policies.

/// Why a policy is invalid, as a sentence.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "plain data")]
pub enum PolicyError {
    /// The text is not JSON.
    #[error("it is not valid JSON: {0}")]
    Json(String),
    /// An element of a statement is missing, has the wrong type or is not supported. Ignoring unsupported elements
    /// could grant access that the policy denies.
    #[error("{what} in statement {statement}: {why}")]
    Part {
        /// The position of the statement, counted from 1.
        statement: usize,
        /// The name of the element.
        what: String,
        why: String,
    },
    /// An object contains the same key twice.
    #[error("the key {key:?} occurs twice in the same object")]
    Repeated { key: String },
    /// A condition uses a key that AWS does not have either. It is probably misspelled.
    #[error("Condition in statement {statement}: requests never have the key {key}")]
    ConditionKey {
        /// The position of the statement, counted from 1.
        statement: usize,
        /// The condition key as written in the policy.
        key: String,
    },
    /// There are no statements, or there are unsupported elements beside them.
    #[error("{0}")]
    Shape(String),
}
