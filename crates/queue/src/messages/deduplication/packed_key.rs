//! The compact form of a deduplication key in memory. Snapshots contain the text of each key, so the form must be
//! reversible, and a digest would not be enough.

use uuid::Uuid;
use uuid::fmt::Hyphenated;

use super::AcceptedKey;
use crate::collections::memory::allocation_bytes;
use crate::messages::encrypted_body::sha256;

/// An [`AcceptedKey`] in 24 bytes and at most one allocation. Different keys stay different.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum PackedKey {
    /// A deduplication id that is a UUID in lower case with hyphens, as most are, without a message group.
    Uuid(Uuid),
    /// Any other deduplication id without a message group.
    Id(Box<str>),
    /// The name of the message group in the first `group_bytes` of `text`, followed by the deduplication id.
    InGroup { text: Box<str>, group_bytes: u32 },
}

impl PackedKey {
    pub(super) fn new(group: Option<&str>, id: String) -> PackedKey {
        if let Some(group) = group {
            return PackedKey::InGroup {
                text: [group, &id].concat().into(),
                group_bytes: u32::try_from(group.len()).expect("a group fits in a log entry"),
            };
        }
        let is_canonical = id.len() == Hyphenated::LENGTH && !id.bytes().any(|it| it.is_ascii_uppercase());
        match is_canonical.then(|| Uuid::try_parse(&id)) {
            Some(Ok(uuid)) => PackedKey::Uuid(uuid),
            _ => PackedKey::Id(id.into()),
        }
    }

    pub(super) fn unpack(self) -> AcceptedKey {
        let (group, id) = match self {
            PackedKey::Uuid(uuid) => (None, uuid.to_string()),
            PackedKey::Id(id) => (None, id.into()),
            PackedKey::InGroup { text, group_bytes } => {
                let (group, id) = text.split_at(group_bytes as usize);
                (Some(group.to_owned()), id.to_owned())
            }
        };
        AcceptedKey { group, id }
    }

    /// The first 64 bits of the SHA-256 of the key's bytes. Keys that differ only in where the group ends and the id
    /// begins have the same digest. The cryptographic hash keeps a sender from choosing many other colliding keys.
    pub(super) fn digest(&self) -> u64 {
        let digest = sha256(match self {
            PackedKey::Uuid(uuid) => uuid.as_bytes(),
            PackedKey::Id(text) | PackedKey::InGroup { text, .. } => text.as_bytes(),
        });
        u64::from_le_bytes(std::array::from_fn(|at| digest[at]))
    }

    /// The heap memory of the key, in bytes.
    pub(super) fn memory_bytes(&self) -> usize {
        match self {
            PackedKey::Uuid(_) => 0,
            PackedKey::Id(text) | PackedKey::InGroup { text, .. } => allocation_bytes(text.len()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packed_keys_keep_their_exact_text() {
        let uuid = "67e55044-10b1-426f-9247-bb680e5fe0c8";
        let ids = [
            uuid.to_owned(),
            uuid.to_uppercase(),
            uuid.replace('-', ""),
            uuid.replace('-', "0"),
            format!("{{{uuid}}}"),
            String::new(),
        ];
        for id in ids {
            for group in [None, Some(""), Some("é"), Some(uuid)] {
                let key = PackedKey::new(group, id.clone()).unpack();
                assert_eq!((key.group.as_deref(), &key.id), (group, &id));
            }
        }
    }
}
