//! File systems in memory with a fixed size, which only Linux has.

pub(super) use system::{free_bytes, mount, unmount};

#[cfg(target_os = "linux")]
mod system {
    use std::path::Path;

    use nix::mount::{MntFlags, MsFlags, umount2};

    pub(crate) fn mount(path: &Path, size_mib: u64) -> nix::Result<()> {
        let size = format!("size={size_mib}m");
        let flags = MsFlags::MS_NODEV | MsFlags::MS_NOSUID | MsFlags::MS_NOEXEC;
        let kind = Some("tmpfs");
        nix::mount::mount(kind, path, kind, flags, Some(size.as_str()))
    }

    /// The path is free at once, and the memory when the last process that uses it has ended.
    pub(crate) fn unmount(path: &Path) -> nix::Result<()> {
        umount2(path, MntFlags::MNT_DETACH)
    }

    pub(crate) fn free_bytes(path: &Path) -> nix::Result<u64> {
        let stat = nix::sys::statvfs::statvfs(path)?;
        Ok(stat.blocks_available() * stat.fragment_size())
    }
}

#[cfg(not(target_os = "linux"))]
mod system {
    use std::path::Path;

    use nix::errno::Errno;

    pub(crate) fn mount(_path: &Path, _size_mib: u64) -> nix::Result<()> {
        Err(Errno::ENOTSUP)
    }

    pub(crate) fn unmount(_path: &Path) -> nix::Result<()> {
        Err(Errno::ENOTSUP)
    }

    pub(crate) fn free_bytes(_path: &Path) -> nix::Result<u64> {
        Err(Errno::ENOTSUP)
    }
}
