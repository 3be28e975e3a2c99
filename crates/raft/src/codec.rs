//! Converts values to bytes and back. This is the only module that names bincode.
//!
//! All serde values that this crate stores or sends go through this module, so their encoding can change only here.
//! bincode writes the position of a field or variant, not its name: structs must never change, and enums may only grow
//! at the end. Golden bytes in the tests check this.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The largest value that is decoded from the network or the disk.
pub const MAX_ENCODED_BYTES: usize = 1 << 30;

/// Bytes that cannot be decoded.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    /// The bytes end early, or contain something that the type does not allow.
    #[error("cannot decode: {0}")]
    Malformed(#[from] bincode::error::DecodeError),
    /// There are more bytes than the value has.
    #[error("there are {0} more bytes than the value has")]
    TrailingBytes(usize),
}

fn format() -> impl bincode::config::Config {
    bincode::config::standard().with_limit::<MAX_ENCODED_BYTES>()
}

/// The initial capacity of a buffer. Most encoded values fit into it.
const USUAL_BYTES: usize = 256;

/// Encodes a value of one of our types.
pub fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(USUAL_BYTES);
    encode_into(value, &mut bytes);
    bytes
}

/// Appends the encoding of a value to `into`.
pub(crate) fn encode_into<T: Serialize>(value: &T, into: &mut Vec<u8>) {
    // Our types have no maps of unknown length and no custom serializers, so encoding into memory cannot fail.
    bincode::serde::encode_into_std_write(value, into, bincode::config::standard())
        .expect("values of our own types can be encoded");
}

/// Decodes a value that takes up all of `bytes`.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    decode_borrowed(bytes)
}

/// Like [`decode`], for a value that borrows from `bytes`.
pub(crate) fn decode_borrowed<'b, T: Deserialize<'b>>(bytes: &'b [u8]) -> Result<T, DecodeError> {
    let (value, used) = bincode::serde::borrow_decode_from_slice(bytes, format())?;
    if used < bytes.len() {
        return Err(DecodeError::TrailingBytes(bytes.len() - used));
    }
    Ok(value)
}

/// Decodes a value from the start of `bytes`.
pub(crate) fn decode_start<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    let (value, _) = bincode::serde::decode_from_slice(bytes, format())?;
    Ok(value)
}

#[cfg(test)]
mod openraft_shapes;
#[cfg(test)]
pub(crate) mod tests;
