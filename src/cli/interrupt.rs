//! Ctrl-C and SIGTERM end every command with exit code 3. A command that has something to clean up catches them, and ends by itself.

use futures::FutureExt;
use futures::future::{BoxFuture, select_all};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use tokio::signal::unix::{SignalKind, signal};

pub(super) const INTERRUPTED: &str = "interrupted by a signal";

static IS_CAUGHT: AtomicBool = AtomicBool::new(false);

/// Calls `end` at a signal that the command has not caught. It has a thread of its own, because the command may block on its input.
pub(super) fn unless_caught(end: fn()) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let signal = runtime.block_on(async { next(None) })?;
    std::thread::Builder::new().spawn(move || {
        runtime.block_on(signal);
        if !IS_CAUGHT.load(SeqCst) {
            end();
        }
    })?;
    Ok(())
}

/// From now on, the two signals and `other` no longer end the process. The future is ready when one has come.
pub(super) fn catch(other: Option<SignalKind>) -> io::Result<BoxFuture<'static, ()>> {
    let signal = next(other)?;
    IS_CAUGHT.store(true, SeqCst);
    Ok(signal)
}

/// Like [`catch`], for a branch of `select!`.
pub(super) async fn caught() {
    match catch(None) {
        Ok(signal) => signal.await,
        Err(_) => std::future::pending().await,
    }
}

fn next(other: Option<SignalKind>) -> io::Result<BoxFuture<'static, ()>> {
    let mut waits = Vec::new();
    for kind in [SignalKind::interrupt(), SignalKind::terminate()].into_iter().chain(other) {
        let mut signals = signal(kind)?;
        waits.push(async move { signals.recv().await }.boxed());
    }
    Ok(select_all(waits).map(drop).boxed())
}
