//! Detects that the parent process has ended, in whatever way, or that the folder of its cluster is gone.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tracing::error;

use crate::files::lock;

/// How often a process checks whether its lock file still exists, and whether its parent's lock has another holder.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Resolves when the process that now holds the lock of this file has ended; never if there is no file.
pub(crate) fn parent_ended(stop_with: Option<PathBuf>) -> impl Future<Output = ()> {
    let holder = |path: &Path| lock::holder(path).ok().flatten();
    let parent = stop_with.as_deref().and_then(holder);
    async move {
        let Some(path) = stop_with else {
            return std::future::pending().await;
        };
        // The next `up` can take the lock before the waiting thread has seen it free.
        let replaced = async {
            while holder(&path).is_none_or(|it| Some(it) == parent) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let file = path.clone();
        tokio::select! {
            () = wait_on_thread(move || lock::wait_until_free(&file)) => {}
            () = replaced => {}
        }
    }
}

/// Resolves when the file was removed or replaced; never if there is none.
pub(crate) async fn removed(file: Option<&Path>) {
    let Some(file) = file else {
        return std::future::pending().await;
    };
    let inode = || file.metadata().map(|it| it.ino()).ok();
    let first = inode();
    while first.is_some() && inode() == first {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Resolves when standard input is closed.
pub(crate) async fn input_ended() {
    wait_on_thread(|| io::copy(&mut io::stdin().lock(), &mut io::sink()).map(drop)).await;
}

async fn wait_on_thread(wait: impl FnOnce() -> io::Result<()> + Send + 'static) {
    let (done, ended) = tokio::sync::oneshot::channel();
    // In its own thread, because a runtime could not cancel this wait.
    std::thread::spawn(move || {
        let _ = done.send(wait());
    });
    match ended.await {
        Ok(Ok(())) => {}
        Ok(Err(problem)) => error!(%problem, "cannot detect the end of the parent process"),
        Err(_) => error!("cannot detect the end of the parent process"),
    }
}
