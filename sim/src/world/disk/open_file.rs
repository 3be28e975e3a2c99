//! An open file of a node.

use std::io;
use std::ops::Range;
use std::time::Duration;

use rand::RngExt;
use zonemq_faults::DiskRule;
use zonemq_world::DiskFile;

use super::file::FileState;
use super::{DiskFaults, DiskState, SECTOR_BYTES, STALL_POLL_INTERVAL, SimDisk, input_output_error, sync_failure};

/// An open file.
#[derive(Debug)]
pub(crate) struct SimFile {
    pub(super) disk: SimDisk,
    pub(super) number: u64,
}

impl SimFile {
    fn state_in<'s>(&self, state: &'s mut DiskState) -> io::Result<&'s mut FileState> {
        // The file was removed, and the machine has lost power since.
        let gone = || io::Error::other("the file is gone");
        state.files.get_mut(&self.number).ok_or_else(gone)
    }
}

impl SimDisk {
    /// Whether a sync must wait for earlier writes. The backlog shrinks once per millisecond, however many syncs wait.
    fn is_throttled(&self) -> bool {
        let mut state = self.locked();
        let now = crate::world::last_step();
        let Some(rate) = state.faults.bytes_per_second.filter(|_| state.backlog > 0) else {
            state.backlog = 0;
            return false;
        };
        if now > state.backlog_reduced_at {
            state.backlog_reduced_at = now;
            state.backlog = state.backlog.saturating_sub(rate.get());
            self.coverage.add("disk: milliseconds throttled", 1);
        }
        state.backlog > 0
    }
}

impl DiskFile for SimFile {
    async fn len(&self) -> io::Result<u64> {
        let mut state = self.disk.begin_read().await?;
        Ok(self.state_in(&mut state)?.len())
    }

    async fn read_at(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let failing = |faults: &DiskFaults| {
            let failure = ("disk: reads failed", input_output_error());
            faults.reads_fail.then_some(failure)
        };
        let mut state = self.disk.operate(Duration::ZERO, failing).await?;
        self.state_in(&mut state)?.read(offset, length)
    }

    fn read_cached(&self, offset: u64, length: usize) -> Option<Vec<u8>> {
        let is_cached = self.disk.random.draw(|rng| rng.random_bool(0.5));
        let mut state = self.disk.locked();
        if !is_cached || state.faults.reads_fail {
            return None;
        }
        self.disk.coverage.add("disk: reads from memory", 1);
        self.state_in(&mut state).ok()?.read(offset, length).ok()
    }

    async fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let mut state = self.disk.begin_write().await?;
        let end = offset + bytes.len() as u64;
        let length = self.state_in(&mut state)?.len();
        if end > length {
            self.disk.check_space(&state, end - length)?;
        }
        if state.faults.bytes_per_second.is_some() {
            state.backlog += 1000 * DiskRule::throttled_bytes(bytes);
        }
        let misdirects = std::mem::take(&mut state.faults.misdirects_next_write);
        let file = self.state_in(&mut state)?;
        if misdirects {
            let sectors = (file.len() / SECTOR_BYTES).max(1);
            let sector = self.disk.random.draw(|rng| rng.random_range(0..sectors));
            self.disk.coverage.add("disk: writes misdirected", 1);
            file.write(sector * SECTOR_BYTES, bytes);
        } else {
            file.write(offset, bytes);
        }
        Ok(())
    }

    async fn allocate(&self, length: u64) -> io::Result<()> {
        let mut state = self.disk.begin_write().await?;
        let start = self.state_in(&mut state)?.len();
        if length > start {
            self.disk.check_space(&state, length - start)?;
            let added = usize::try_from(length - start).map_err(io::Error::other)?;
            self.state_in(&mut state)?.write(start, &vec![0; added]);
        }
        Ok(())
    }

    async fn sync_data(&self) -> io::Result<()> {
        let Some(time) = self.disk.sync_time() else {
            return Ok(());
        };
        // Writes during the sync are not covered by it.
        let (covered, sync) = {
            let mut state = self.disk.locked();
            (self.state_in(&mut state)?.last_write(), state.begin_sync())
        };
        while self.disk.is_throttled() {
            tokio::time::sleep(STALL_POLL_INTERVAL).await;
        }
        let synced = self.disk.operate(time, |faults| sync_failure(faults, sync));
        let synced = synced.await.map(drop);
        let mut state = self.disk.locked();
        if synced.is_err() {
            self.disk.count_failed_sync(state.is_log_file(self.number));
        }
        let now = state.records_writes.then(crate::world::last_step);
        let file = self.state_in(&mut state)?;
        match synced {
            Ok(()) => file.sync(covered, now),
            // The kernel marks the pages as clean, so later syncs do not write them.
            Err(_) => file.forget_unsynced(covered),
        }
        synced
    }

    // All data is in memory.
    fn uncache(&self, _bytes: Range<u64>) {}
}
