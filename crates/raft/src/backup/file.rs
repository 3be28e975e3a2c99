//! The format of a backup file, which is written and read as a stream.
//!
//! ```text
//! file:    magic | format version | header | parts of group 0 | parts of group 1 | ... | end
//! record:  length | CRC32C, seeded with the previous record's | encoded Record
//! ```
//!
//! The parts are those in which a snapshot is sent to a peer. Only the last record shows that the file is complete.

use std::io;

use bytes::{Buf, Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use zonemq_queue::messages::encrypted_body::EncryptedBody;
use zonemq_wal::{OpenError, WalFailed};

use crate::codec;
use crate::snapshots::file::{SnapshotError, UnsupportedRules};
use crate::snapshots::parts::SnapshotMessage;
use crate::storage::entry;

const MAGIC: &[u8; 8] = b"zonemqBK";
const FORMAT_VERSION: u32 = 1;
const FILE_HEADER_BYTES: usize = 12;
const RECORD_HEADER_BYTES: usize = 8;
/// The size limit of a record, far above that of any part. A damaged length must not make a reader fill its memory.
const MAX_RECORD_BYTES: usize = 64 << 20;

/// The metadata at the beginning of a backup file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupHeader {
    /// The name of the original cluster.
    pub cluster: String,
    /// The release of zonemq that made the backup.
    pub release: String,
    /// When the backup was made, in milliseconds since the Unix epoch.
    pub created_at_millis: u64,
    /// The account of callers that name none.
    pub account: String,
    /// The region of callers that name none.
    pub region: String,
    /// The fingerprints of the cluster keys that can decrypt the backup. One of these keys is enough.
    pub key_fingerprints: Vec<String>,
    /// Whether the nodes had a file with keys for encrypted queues.
    pub needs_kms_keys: bool,
    /// The number of Raft groups, including the cluster's own.
    pub groups: u32,
    /// The number of messages in queues, and on their way between groups.
    pub messages: u64,
    /// The size of the messages' bodies. A shared body counts for each message, although it is stored once.
    pub content_bytes: u64,
}

/// A summary of a complete backup file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BackupSummary {
    /// The header of the file.
    pub header: BackupHeader,
    /// The size of the file.
    pub bytes: u64,
    /// The number of message bodies that are not encrypted.
    pub plain_bodies: u64,
}

/// A record of the file. The codec writes the position of a variant, so add new ones at the end only.
#[derive(Serialize, Deserialize)]
enum Record {
    Header(BackupHeader),
    /// An encoded [`SnapshotMessage`]. `SnapshotMessage::End` ends a group.
    Part(Bytes),
    End,
    /// Why the node has given up, for the command that receives the stream.
    Failed(String),
}

/// Why a backup cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The magic is wrong.
    #[error("it is not a backup file of zonemq")]
    NotABackup,
    /// The format version is unknown.
    #[error("it has format {0}, which this release does not know: use a later release, unless the file is damaged")]
    LaterFormat(u32),
    /// The backup has a rules version that only a later release supports.
    #[error(transparent)]
    UnsupportedRules(UnsupportedRules),
    /// A checksum is wrong, or something is missing.
    #[error("it is damaged near byte {offset}: {what}")]
    Damaged {
        /// The end of the last intact record.
        offset: u64,
        /// A description of the damage.
        what: String,
    },
    /// The last record is missing.
    #[error("it is incomplete: it ends after {0} bytes")]
    Incomplete(u64),
    /// The node that was making the backup has given up.
    #[error("{0}")]
    Failed(String),
    /// The file cannot be read, or the data folder cannot be written.
    #[error(transparent)]
    Disk(#[from] io::Error),
    /// The new log cannot be created.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The new log cannot be written.
    #[error(transparent)]
    Log(#[from] WalFailed),
}

/// Encodes a backup. Each method returns the next bytes of the file.
#[derive(Debug, Default)]
pub struct BackupWriter {
    is_begun: bool,
    checksum: u32,
}

impl BackupWriter {
    /// The beginning of the file.
    pub fn header(&mut self, header: BackupHeader) -> Bytes {
        self.record(&Record::Header(header))
    }

    /// The next part. The groups follow each other in the order of their numbers.
    pub fn part(&mut self, part: Bytes) -> Bytes {
        self.record(&Record::Part(part))
    }

    /// The end of a complete file.
    pub fn end(&mut self) -> Bytes {
        self.record(&Record::End)
    }

    /// The end of a backup that has failed, at any point.
    pub fn failure(&mut self, why: String) -> Bytes {
        self.record(&Record::Failed(why))
    }

    fn record(&mut self, record: &Record) -> Bytes {
        let mut bytes = Vec::new();
        if !std::mem::replace(&mut self.is_begun, true) {
            bytes.extend(MAGIC);
            bytes.extend(FORMAT_VERSION.to_le_bytes());
        }
        let start = bytes.len();
        bytes.extend([0; RECORD_HEADER_BYTES]);
        codec::encode_into(record, &mut bytes);
        let (header, content) = bytes[start..].split_at_mut(RECORD_HEADER_BYTES);
        self.checksum = crc32c::crc32c_append(self.checksum, content);
        debug_assert!(content.len() <= MAX_RECORD_BYTES, "a longer record cannot be read again");
        let length = u32::try_from(content.len()).unwrap_or(u32::MAX);
        header[..4].copy_from_slice(&length.to_le_bytes());
        header[4..].copy_from_slice(&self.checksum.to_le_bytes());
        bytes.into()
    }
}

/// Checks a backup while its bytes arrive, with the memory of one record.
#[derive(Debug, Default)]
pub struct BackupReader {
    buffer: BytesMut,
    /// The position of the buffer in the file.
    offset: u64,
    checksum: u32,
    header: Option<BackupHeader>,
    complete_groups: u32,
    plain_bodies: u64,
    has_ended: bool,
}

impl BackupReader {
    /// Checks the next bytes of the file.
    pub fn check(&mut self, bytes: &[u8]) -> Result<(), BackupError> {
        self.push(bytes);
        while self.next_part()?.is_some() {}
        Ok(())
    }

    /// The header, once it has arrived.
    pub fn header(&self) -> Option<&BackupHeader> {
        self.header.as_ref()
    }

    /// Fails unless the bytes so far are a complete file.
    pub fn finish(&self) -> Result<BackupSummary, BackupError> {
        let bytes = self.offset + self.buffer.len() as u64;
        let header = self.header.clone().filter(|_| self.has_ended);
        Ok(BackupSummary {
            header: header.ok_or(BackupError::Incomplete(bytes))?,
            bytes,
            plain_bodies: self.plain_bodies,
        })
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// The next part with the number of its group; `None` if it has not arrived yet.
    pub(super) fn next_part(&mut self) -> Result<Option<(u32, SnapshotMessage)>, BackupError> {
        while let Some(record) = self.next_record()? {
            let group = self.complete_groups;
            match (record, self.header.as_ref().map(|it| it.groups)) {
                (Record::Failed(why), _) => return Err(BackupError::Failed(why)),
                (Record::Header(header), None) => self.header = Some(header),
                (Record::Part(part), Some(groups)) if group < groups => {
                    let part = codec::decode(&part).map_err(|error| self.damaged(&error))?;
                    self.count_part(&part)?;
                    return Ok(Some((group, part)));
                }
                (Record::End, Some(groups)) if group == groups => self.has_ended = true,
                _ => return Err(self.damaged(&"its records are out of order")),
            }
        }
        Ok(None)
    }

    fn count_part(&mut self, part: &SnapshotMessage) -> Result<(), BackupError> {
        match part {
            SnapshotMessage::Frame(_) => {}
            SnapshotMessage::Contents(entries) => {
                for (_, bytes) in entries.iter().flat_map(|entry| &entry.parts) {
                    let content = entry::decode_content(bytes).map_err(|error| self.damaged(&error))?;
                    self.plain_bodies += u64::from(EncryptedBody::read(&content.body).is_none());
                }
            }
            SnapshotMessage::End => self.complete_groups += 1,
        }
        Ok(())
    }

    fn next_record(&mut self) -> Result<Option<Record>, BackupError> {
        if self.offset == 0 && !self.read_file_header()? {
            return Ok(None);
        }
        if self.has_ended && !self.buffer.is_empty() {
            return Err(self.damaged(&"there are bytes after its end"));
        }
        let Some(mut header) = self.buffer.get(..RECORD_HEADER_BYTES) else {
            return Ok(None);
        };
        let length = header.get_u32_le() as usize;
        let checksum = header.get_u32_le();
        if length > MAX_RECORD_BYTES {
            return Err(self.damaged(&"a record is too long"));
        }
        let total = RECORD_HEADER_BYTES + length;
        let Some(content) = self.buffer.get(RECORD_HEADER_BYTES..total) else {
            return Ok(None);
        };
        if crc32c::crc32c_append(self.checksum, content) != checksum {
            return Err(self.damaged(&"a checksum does not match"));
        }
        let record = codec::decode(content).map_err(|error| self.damaged(&error))?;
        self.checksum = checksum;
        self.advance(total);
        Ok(Some(record))
    }

    /// Checks and consumes the magic and the format version. Returns `false` if they have not arrived completely.
    fn read_file_header(&mut self) -> Result<bool, BackupError> {
        if self.buffer.iter().zip(MAGIC).any(|(found, expected)| found != expected) {
            return Err(BackupError::NotABackup);
        }
        let Some(mut version) = self.buffer.get(MAGIC.len()..FILE_HEADER_BYTES) else {
            return Ok(false);
        };
        match version.get_u32_le() {
            FORMAT_VERSION => self.advance(FILE_HEADER_BYTES),
            later => return Err(BackupError::LaterFormat(later)),
        }
        Ok(true)
    }

    fn advance(&mut self, bytes: usize) {
        self.buffer.advance(bytes);
        self.offset += bytes as u64;
    }

    pub(super) fn damaged(&self, what: &impl ToString) -> BackupError {
        BackupError::Damaged { offset: self.offset, what: what.to_string() }
    }

    pub(super) fn explain(&self, error: SnapshotError) -> BackupError {
        match error {
            SnapshotError::UnsupportedRules(newer) => BackupError::UnsupportedRules(newer),
            error => self.damaged(&error),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn sample() -> Vec<u8> {
        let mut writer = BackupWriter::default();
        let header = BackupHeader { groups: 1, ..BackupHeader::default() };
        let parts = [SnapshotMessage::Frame("frame".into()), SnapshotMessage::End];
        let header = writer.header(header);
        let [frame, end] = parts.map(|part| writer.part(codec::encode(&part).into()));
        [header, frame, end, writer.end()].concat()
    }

    fn checked(file: &[u8]) -> Result<BackupSummary, BackupError> {
        let mut reader = BackupReader::default();
        file.chunks(3).try_for_each(|bytes| reader.check(bytes))?;
        reader.finish()
    }

    #[test]
    fn only_the_whole_file_is_complete() {
        let file = sample();
        assert_eq!(checked(&file).unwrap().bytes, file.len() as u64);
        for length in 0..file.len() {
            assert_matches!(checked(&file[..length]), Err(BackupError::Incomplete(_)), "{length}");
        }
        assert_matches!(checked(&[&file[..], b"x"].concat()), Err(BackupError::Damaged { .. }));
    }

    #[test]
    fn every_flipped_bit_is_found() {
        for bit in 0..8 * sample().len() {
            let mut file = sample();
            file[bit / 8] ^= 1 << (bit % 8);
            assert!(checked(&file).is_err(), "bit {bit}");
        }
    }

    #[test]
    fn reader_learns_why_the_node_has_given_up() {
        let file = BackupWriter::default().failure("no leader".to_owned());
        assert_eq!(checked(&file).unwrap_err().to_string(), "no leader");
    }
}
