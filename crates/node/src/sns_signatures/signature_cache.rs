//! Cache of recent signatures, for messages with several receivers.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use rsa::sha2::{Digest, Sha256};
use tokio::sync::OnceCell;
use zonemq_sqs::shared::SignatureVersion;

/// About half a kilobyte each.
const MAX_ENTRIES: usize = 4096;

/// Signature version, and hash of the text.
type Signed = (SignatureVersion, [u8; 32]);

/// The first caller computes the signature, the others wait for it.
type Entry = Arc<OnceCell<String>>;

#[derive(Debug, Default)]
pub(super) struct SignatureCache(Mutex<Entries>);

#[derive(Debug, Default)]
struct Entries {
    by_text: BTreeMap<Signed, Entry>,
    /// Oldest first.
    order: VecDeque<Signed>,
}

impl SignatureCache {
    pub(super) fn entry(&self, version: SignatureVersion, text: &str) -> Entry {
        let signed = (version, Sha256::digest(text).into());
        let mut entries = self.0.lock();
        if let Some(entry) = entries.by_text.get(&signed) {
            return entry.clone();
        }
        if entries.order.len() >= MAX_ENTRIES
            && let Some(oldest) = entries.order.pop_front()
        {
            entries.by_text.remove(&oldest);
        }
        entries.order.push_back(signed);
        entries.by_text.entry(signed).or_default().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signature_cache_evicts_its_oldest_entry_when_full() {
        let cache = SignatureCache::default();
        let entry = |text: &str| cache.entry(SignatureVersion::Sha1, text);
        let first = entry("first");
        assert!(Arc::ptr_eq(&first, &entry("first")));
        assert!(!Arc::ptr_eq(
            &first,
            &cache.entry(SignatureVersion::Sha256, "first")
        ));
        for number in 0..MAX_ENTRIES {
            entry(&number.to_string());
        }
        assert!(!Arc::ptr_eq(&first, &entry("first")));
        let entries = cache.0.lock();
        assert_eq!(
            (entries.by_text.len(), entries.order.len()),
            (MAX_ENTRIES, MAX_ENTRIES)
        );
    }
}
