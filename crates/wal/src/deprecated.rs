//! Other names of this crate's items, which programs for earlier releases use.

use bytes::Bytes;

use crate::{
    Completion, LiveData, OfflineLog, PartLocation, Record, Region, RegionKind, Wal, WalFailed,
    regions,
};

/// The same as [`LiveData`].
#[deprecated(note = "use `LiveData`")]
pub type Live = LiveData;

/// The same as [`PartLocation`].
#[deprecated(note = "use `PartLocation`")]
pub type PartPlace = PartLocation;

/// The same as [`OfflineLog`].
#[deprecated(note = "use `OfflineLog`")]
pub type StoppedLog<W> = OfflineLog<W>;

/// The same as [`Region`].
#[deprecated(note = "use `Region`")]
pub type Stretch = Region;

/// The same as [`RegionKind`].
#[deprecated(note = "use `RegionKind`")]
pub type Stretched = RegionKind;

/// The same as [`regions`].
#[deprecated(note = "use `regions`")]
pub fn stretches(name: &str, bytes: &Bytes) -> Option<Vec<Region>> {
    regions(name, bytes)
}

impl Wal {
    /// The same as [`Wal::append`].
    #[deprecated(note = "use `append`")]
    pub fn append_alone(&self, records: Vec<Record>, done: Completion) {
        self.append(records, done);
    }

    /// The same as [`Wal::check_files`].
    #[deprecated(note = "use `check_files`")]
    pub async fn look_after(&self) -> Option<WalFailed> {
        self.check_files().await
    }
}
