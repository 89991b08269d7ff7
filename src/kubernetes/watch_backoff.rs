//! When a failed watch tries again, and whether it begins with a new list.

use futures::stream::BoxStream;
use futures::{Stream, StreamExt};
use kube::runtime::watcher::Error;
use std::time::Duration;
use tokio::time::Instant;

const FIRST: Duration = Duration::from_millis(250);
/// While the API server is down or starting. A try costs it nothing, and new objects wait for the next one.
const OUTAGE_MAX: Duration = Duration::from_secs(2);
/// While it rejects the request: a missing right or CRD, throttling, a list that it cannot serve.
const REJECTED_MAX: Duration = Duration::from_secs(30);
/// Only time without an error resets the pauses. An event does not: a watcher sends `Init` before each list, even one that fails.
const RESET_AFTER: Duration = Duration::from_secs(120);

/// Passes each error on at once, and pauses before it polls the watcher again.
///
/// After an outage it starts a new watcher. If etcd was restored meanwhile, the old one would wait for a resource version
/// that lies in the future, and would get neither events nor an error.
pub(crate) fn with_backoff<T: Send>(
    watcher: impl Fn() -> BoxStream<'static, Result<T, Error>> + Send,
) -> impl Stream<Item = Result<T, Error>> + Send {
    let start = (watcher(), watcher, Backoff::default(), None);
    futures::stream::unfold(start, |(mut events, watcher, mut backoff, pause)| async move {
        if let Some(pause) = pause {
            tokio::time::sleep(pause).await;
        }
        let event = events.next().await?;
        if event.as_ref().is_err_and(is_outage) {
            events = watcher();
        }
        let pause = event.as_ref().err().map(|error| backoff.after(error, Instant::now()));
        Some((event, (events, watcher, backoff, pause)))
    })
}

#[derive(Default)]
struct Backoff {
    outage: Duration,
    /// Grows separately, because an API server that has just started rejects requests until it has loaded roles and CRDs.
    rejected: Duration,
    last_error: Option<Instant>,
}

impl Backoff {
    fn after(&mut self, error: &Error, now: Instant) -> Duration {
        if self.last_error.is_some_and(|last| now.duration_since(last) > RESET_AFTER) {
            *self = Self::default();
        }
        self.last_error = Some(now);
        let (pause, max) = if is_outage(error) {
            (&mut self.outage, OUTAGE_MAX)
        } else {
            (&mut self.rejected, REJECTED_MAX)
        };
        *pause = (*pause * 2).clamp(FIRST, max);
        *pause
    }
}

fn is_outage(error: &Error) -> bool {
    // 410: a restarted server no longer has the watch's resource version. 502 to 504: also from a load balancer.
    let is_down = |code: u16| matches!(code, 410 | 502..=504);
    match error {
        Error::InitialListFailed(error) | Error::WatchStartFailed(error) | Error::WatchFailed(error) => {
            match error {
                kube::Error::Api(status) => is_down(status.code),
                kube::Error::HyperError(_) | kube::Error::Service(_) | kube::Error::ReadEvents(_) => true,
                _ => false,
            }
        }
        Error::WatchError(status) => is_down(status.code),
        Error::NoResourceVersion => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(code: u16) -> Error {
        Error::InitialListFailed(kube::Error::Api(Box::new(kube::core::Status {
            code,
            ..kube::core::Status::default()
        })))
    }

    fn pauses<const N: usize>(backoff: &mut Backoff, error: &Error, now: Instant) -> [u128; N] {
        [(); N].map(|()| backoff.after(error, now).as_millis())
    }

    #[tokio::test]
    async fn an_api_server_that_is_down_is_tried_every_two_seconds() {
        // Bound but not listening, so the connection is refused.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let config = kube::Config::new(format!("http://{}", socket.local_addr().unwrap()).parse().unwrap());
        let refused = kube::Client::try_from(config).unwrap().apiserver_version().await.unwrap_err();
        for error in [Error::WatchStartFailed(refused), status(503), status(410)] {
            let (mut backoff, now) = (Backoff::default(), Instant::now());
            assert_eq!(pauses(&mut backoff, &error, now), [250, 500, 1_000, 2_000, 2_000, 2_000], "{error}");
            assert_eq!(pauses(&mut backoff, &status(403), now), [250], "it is starting");
        }
    }

    #[test]
    fn a_list_that_is_rejected_is_asked_for_less_and_less() {
        for error in [403, 404, 429, 500].map(status) {
            let (mut backoff, now) = (Backoff::default(), Instant::now());
            assert_eq!(
                pauses(&mut backoff, &error, now),
                [250, 500, 1_000, 2_000, 4_000, 8_000, 16_000, 30_000]
            );
            assert_eq!(pauses(&mut backoff, &error, now + RESET_AFTER), [30_000]);
            assert_eq!(pauses(&mut backoff, &error, now + RESET_AFTER * 3), [250]);
        }
    }
}
