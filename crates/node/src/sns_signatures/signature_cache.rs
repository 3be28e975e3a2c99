//! A first-in, first-out cache of recent signatures, so that a message with several receivers is usually signed only once
//! on each node.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use rsa::sha2::{Digest, Sha256};
use tokio::sync::OnceCell;
use zonemq_sqs::shared::SignatureVersion;

/// The capacity of the cache. An entry takes about half a kilobyte.
const MAX_ENTRIES: usize = 4096;

/// The key of the cache: the signature version, and the SHA-256 of the signed text.
type Signed = (SignatureVersion, [u8; 32]);

/// A cached signature. The first caller computes it, and the others wait for that.
type Entry = Arc<OnceCell<String>>;

#[derive(Debug, Default)]
pub(super) struct SignatureCache(Mutex<Entries>);

#[derive(Debug, Default)]
struct Entries {
    by_text: BTreeMap<Signed, Entry>,
    /// The keys of `by_text`, oldest first.
    order: VecDeque<Signed>,
}

impl SignatureCache {
    pub(super) fn entry(&self, version: SignatureVersion, text: &str) -> Entry {
        let signed = (version, Sha256::digest(text).into());
        let mut entries = self.0.lock();
        if let Some(entry) = entries.by_text.get(&signed) {
            return entry.clone();
        }
        debug_assert_eq!(entries.order.len(), entries.by_text.len(), "each entry is queued for eviction once");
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
        assert!(!Arc::ptr_eq(&first, &cache.entry(SignatureVersion::Sha256, "first")));
        for number in 0..MAX_ENTRIES {
            entry(&number.to_string());
        }
        assert!(!Arc::ptr_eq(&first, &entry("first")));
        let entries = cache.0.lock();
        assert_eq!((entries.by_text.len(), entries.order.len()), (MAX_ENTRIES, MAX_ENTRIES));
    }
}
