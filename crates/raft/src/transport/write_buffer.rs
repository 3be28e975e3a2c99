//! Collects the data of the next vectored write. Small parts are copied together, so that they leave in one packet.
//! Large ones are not copied.

use std::collections::VecDeque;
use std::io::IoSlice;

use bytes::{Buf, BufMut, Bytes, BytesMut};

/// The size from which a part is written from its own buffer, because copying it would cost more.
const LARGE_BYTES: usize = 8 << 10;

/// Bytes in the order in which they are written. As a [`Buf`], it is consumed from the front.
#[derive(Debug, Default)]
pub(crate) struct WriteBuffer {
    /// Complete chunks, which are written before `tail`.
    chunks: VecDeque<Bytes>,
    /// The small parts that were copied together after the last chunk.
    tail: BytesMut,
}

impl WriteBuffer {
    /// Reserves room for bytes that are copied.
    pub(crate) fn reserve(&mut self, bytes: usize) {
        self.tail.reserve(bytes);
    }

    pub(crate) fn put_u8(&mut self, number: u8) {
        self.tail.put_u8(number);
    }

    /// Appends a big-endian number, like all numbers in a frame.
    pub(crate) fn put_u32(&mut self, number: u32) {
        self.tail.put_u32(number);
    }

    /// Appends a big-endian number.
    pub(crate) fn put_u64(&mut self, number: u64) {
        self.tail.put_u64(number);
    }

    pub(crate) fn put(&mut self, bytes: &Bytes) {
        if is_large(bytes) {
            self.chunks.push_back(self.tail.split().freeze());
            self.chunks.push_back(bytes.clone());
        } else {
            self.tail.put_slice(bytes);
        }
    }
}

/// Whether these bytes are large enough to be written from their own buffer instead of being copied.
pub(crate) fn is_large(bytes: &Bytes) -> bool {
    bytes.len() >= LARGE_BYTES
}

impl Buf for WriteBuffer {
    fn remaining(&self) -> usize {
        self.chunks.iter().map(Bytes::len).sum::<usize>() + self.tail.len()
    }

    fn chunk(&self) -> &[u8] {
        let first = self.chunks.iter().find(|bytes| !bytes.is_empty());
        first.map_or(&self.tail, |bytes| bytes)
    }

    fn chunks_vectored<'a>(&'a self, into: &mut [IoSlice<'a>]) -> usize {
        let first = self.chunks.iter().map(|bytes| &bytes[..]);
        let chunks = first.chain([&self.tail[..]]);
        let chunks = chunks.filter(|chunk| !chunk.is_empty());
        into.iter_mut().zip(chunks).map(|(slice, chunk)| *slice = IoSlice::new(chunk)).count()
    }

    fn advance(&mut self, mut count: usize) {
        while let Some(bytes) = self.chunks.front_mut() {
            if count < bytes.len() {
                bytes.advance(count);
                return;
            }
            count -= bytes.len();
            self.chunks.pop_front();
        }
        self.tail.advance(count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A number, a large part, a small one, and a large one.
    fn outgoing(large: &Bytes) -> WriteBuffer {
        let mut outgoing = WriteBuffer::default();
        outgoing.put_u32(7);
        outgoing.put(large);
        outgoing.put(&Bytes::from_static(b"small"));
        outgoing.put(large);
        outgoing
    }

    fn joined(slices: &[IoSlice<'_>]) -> Vec<u8> {
        slices.iter().flat_map(|slice| slice.to_vec()).collect()
    }

    #[test]
    fn partial_writes_keep_the_order_of_bytes() {
        let large: Bytes = (0..=u8::MAX).cycle().take(LARGE_BYTES).collect();
        let whole = [&[0, 0, 0, 7], &large[..], b"small", &large[..]].concat();
        let seams = [4, 4 + LARGE_BYTES, 9 + LARGE_BYTES, whole.len()];
        let around = |seam: &usize| seam - 1..=whole.len().min(seam + 1);
        for end in seams.iter().flat_map(around) {
            let mut outgoing = outgoing(&large);
            outgoing.advance(end);
            assert_eq!(outgoing.remaining(), whole.len() - end);
            assert_eq!(outgoing.has_remaining(), !outgoing.chunk().is_empty());
            let mut slices = [IoSlice::new(&[]); 8];
            let count = outgoing.chunks_vectored(&mut slices);
            let left = joined(&slices[..count]);
            assert!(left.starts_with(outgoing.chunk()));
            assert!(left == whole[end..], "behind {end}");
        }
    }

    #[test]
    fn write_buffer_does_not_copy_large_payloads() {
        let large = Bytes::from(vec![1; LARGE_BYTES]);
        let outgoing = outgoing(&large);
        let mut slices = [IoSlice::new(&[]); 8];
        let count = outgoing.chunks_vectored(&mut slices);
        assert_eq!(count, 4);
        assert_eq!(slices[1].as_ptr(), large.as_ptr());
        assert_eq!(slices[3].as_ptr(), large.as_ptr());
    }

    #[test]
    fn vectored_write_with_few_slices_starts_with_the_first_parts() {
        let large = Bytes::from(vec![1; LARGE_BYTES]);
        let outgoing = outgoing(&large);
        let mut slices = [IoSlice::new(&[]); 2];
        assert_eq!(outgoing.chunks_vectored(&mut slices), 2);
        assert_eq!(joined(&slices).len(), 4 + LARGE_BYTES);
    }
}
