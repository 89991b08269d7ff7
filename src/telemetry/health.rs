//! `/livez`, `/readyz`, `/metrics`.

use super::metrics::Metrics;
use http::header::{CONTENT_TYPE, HeaderValue};
use http::{Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use std::convert::Infallible;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::Semaphore;

/// Connections at once: probes and a scraper, not more.
const CONNECTIONS_MAX: usize = 64;
/// A client that says nothing is dropped.
const HEADER_WITHIN: Duration = Duration::from_secs(5);
const ACCEPT_AGAIN: Duration = Duration::from_millis(100);

const TEXT: &str = "text/plain; charset=utf-8";
/// Prometheus takes no metrics that do not say their format.
const OPENMETRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Counts the caches that are filled. Not by the stores' own waiting, of which only one waiter is woken.
#[derive(Debug)]
pub(crate) struct Readiness {
    missing: AtomicU32,
    standby: AtomicBool,
}

impl Readiness {
    pub(crate) fn new(caches: u32) -> Self {
        Self { missing: AtomicU32::new(caches), standby: AtomicBool::new(false) }
    }

    /// To be called when one cache has its first list; further calls say nothing new.
    pub(crate) fn caches(self: &Arc<Self>) -> impl Fn() + Send + 'static {
        let (this, first) = (Arc::clone(self), AtomicBool::new(true));
        move || {
            if first.swap(false, Ordering::SeqCst) {
                this.missing.fetch_sub(1, Ordering::SeqCst);
            }
        }
    }

    /// Another process works; this one is ready to take over.
    pub(crate) fn stand_by(&self, standby: bool) {
        self.standby.store(standby, Ordering::SeqCst);
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.missing.load(Ordering::SeqCst) == 0
    }
}

/// Serves until the process ends.
pub(crate) async fn serve(listener: TcpListener, ready: Arc<Readiness>, metrics: Arc<Metrics>) {
    let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let Ok(place) = Arc::clone(&places).acquire_owned().await else { return };
        let Ok((stream, _peer)) = listener.accept().await else {
            // Out of file descriptors, say: trying again at once would only take a core.
            tokio::time::sleep(ACCEPT_AGAIN).await;
            continue;
        };
        let (ready, metrics) = (Arc::clone(&ready), Arc::clone(&metrics));
        let answer = service_fn(move |request: Request<Incoming>| {
            let response = respond(request.uri().path(), &ready, &metrics);
            async move { Ok::<_, Infallible>(response) }
        });
        tokio::spawn(async move {
            // A prober that hangs up is no event.
            let mut server = http1::Builder::new();
            server.timer(TokioTimer::new()).header_read_timeout(HEADER_WITHIN);
            let _ = server.serve_connection(TokioIo::new(stream), answer).await;
            drop(place);
        });
    }
}

/// Binds first, so that a taken port is an error at start. `[::]` is every address, also of a machine without IPv6.
pub(crate) async fn bind(listen: SocketAddr) -> std::io::Result<TcpListener> {
    match TcpListener::bind(listen).await {
        Err(error) if listen.ip() == Ipv6Addr::UNSPECIFIED && error.kind() != ErrorKind::AddrInUse => {
            TcpListener::bind((Ipv4Addr::UNSPECIFIED, listen.port())).await
        }
        bound => bound,
    }
}

fn respond(path: &str, ready: &Readiness, metrics: &Metrics) -> Response<String> {
    let (status, format, body) = match path {
        "/livez" => (StatusCode::OK, TEXT, "ok\n".to_owned()),
        "/readyz" if ready.is_ready() => (StatusCode::OK, TEXT, "ok\n".to_owned()),
        "/readyz" if ready.standby.load(Ordering::SeqCst) => {
            (StatusCode::OK, TEXT, "standing by\n".to_owned())
        }
        "/readyz" => (
            StatusCode::SERVICE_UNAVAILABLE,
            TEXT,
            "waiting for current CRDs or for the caches; see the log\n".to_owned(),
        ),
        "/metrics" => (StatusCode::OK, OPENMETRICS, metrics.render()),
        _ => (StatusCode::NOT_FOUND, TEXT, "not found\n".to_owned()),
    };
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(format));
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::census::tests::census;

    /// The kubelet asks an address of the family that the cluster prefers.
    #[tokio::test]
    async fn every_address_is_also_the_old_kind() {
        let listener = bind("[::]:0".parse().unwrap()).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        tokio::net::TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.unwrap();
    }

    #[test]
    fn each_answer_says_what_it_is() {
        let (ready, metrics) = (Readiness::new(1), Metrics::new(census(&[])));
        let answers = ["/livez", "/readyz", "/metrics", "/"].map(|path| {
            let answer = respond(path, &ready, &metrics);
            (answer.status().as_u16(), answer.headers()[CONTENT_TYPE].to_str().unwrap().to_owned())
        });
        let wanted = [(200, TEXT), (503, TEXT), (200, OPENMETRICS), (404, TEXT)];
        assert_eq!(answers, wanted.map(|(status, format)| (status, format.to_owned())));
        ready.stand_by(true);
        let standby = respond("/readyz", &ready, &metrics);
        assert_eq!((standby.status().as_u16(), standby.into_body().as_str()), (200, "standing by\n"));
        let body = respond("/metrics", &ready, &metrics).into_body();
        assert!(body.contains("\npublication_halted 0\n") && body.ends_with("# EOF\n"), "{body}");
    }
}
