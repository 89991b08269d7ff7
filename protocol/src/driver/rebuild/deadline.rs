//! Limits the time that a step may take.

use super::port::RebuildPort;
use futures_util::future::{Either, select};
use std::pin::pin;

/// How often the servers are asked while inserts are paused.
pub(super) const POLL_MS: u64 = 15;

/// Gives `None` if the time runs out first, or the pass is interrupted. The work is then dropped, which is as safe as a crash.
pub(super) async fn within<T>(port: &impl RebuildPort, ms: u64, work: impl Future<Output = T>) -> Option<T> {
    let until_ms = port.now().boot_ms + ms;
    let timer = async {
        while port.now().boot_ms < until_ms && !port.is_interrupted() {
            port.sleep(POLL_MS).await;
        }
    };
    match select(pin!(work), pin!(timer)).await {
        Either::Left((result, _)) => Some(result),
        Either::Right(_) => None,
    }
}
