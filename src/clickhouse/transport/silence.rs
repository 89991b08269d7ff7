//! In which way a server gave no answer, by the client's errors and the first bytes on the wire.

use super::wire::Opening;
use hyper_util::client::legacy;
use publication_protocol::observation::failure::Silence;
use std::error::Error;
use std::io;
use tokio::time::error::Elapsed;

/// An HTTP answer with no exception of ClickHouse in it.
pub(in crate::clickhouse) fn without_exception(opening: Opening) -> Silence {
    match opening {
        Opening::Http(status) => Silence::NotClickHouse(status),
        Opening::Nothing | Opening::Tls | Opening::Other => Silence::NotHttp,
    }
}

/// A call that gave no whole answer.
pub(in crate::clickhouse) fn silence(error: &(dyn Error + 'static), opening: Opening) -> Silence {
    let causes = causes(error);
    if let Some(tls) = causes.iter().find_map(|cause| cause.downcast_ref::<rustls::Error>()) {
        return handshake(tls);
    }
    let connecting = causes
        .iter()
        .any(|cause| cause.downcast_ref::<legacy::Error>().is_some_and(legacy::Error::is_connect));
    if connecting {
        return no_connection(&causes);
    }
    match opening {
        Opening::Nothing => Silence::Closed,
        Opening::Tls => Silence::OnlyTls,
        Opening::Other => Silence::NotHttp,
        Opening::Http(_) => Silence::Cut,
    }
}

fn handshake(error: &rustls::Error) -> Silence {
    use rustls::CertificateError::{Expired, ExpiredContext, NotValidYet, NotValidYetContext};
    match error {
        rustls::Error::InvalidCertificate(
            Expired | ExpiredContext { .. } | NotValidYet | NotValidYetContext { .. },
        ) => Silence::CertificateTime,
        rustls::Error::InvalidCertificate(_) => Silence::Certificate,
        rustls::Error::InvalidMessage(_) => Silence::NotTls,
        _ => Silence::Handshake,
    }
}

fn no_connection(causes: &[&(dyn Error + 'static)]) -> Silence {
    let io = |kind: io::ErrorKind| {
        causes.iter().any(|cause| cause.downcast_ref::<io::Error>().is_some_and(|e| e.kind() == kind))
    };
    if causes.iter().any(|cause| cause.is::<Elapsed>()) || io(io::ErrorKind::TimedOut) {
        return Silence::TimedOut;
    }
    if io(io::ErrorKind::ConnectionRefused) {
        return Silence::Refused;
    }
    if io(io::ErrorKind::UnexpectedEof) || io(io::ErrorKind::ConnectionReset) {
        // Only the TLS handshake reads anything before there is a connection.
        return Silence::Handshake;
    }
    Silence::NoWay
}

/// The error and what is behind it; an I/O error is asked for what it wraps, which its `source` would pass over.
fn causes<'a>(error: &'a (dyn Error + 'static)) -> Vec<&'a (dyn Error + 'static)> {
    let mut found = vec![error];
    let mut last = error;
    loop {
        let wrapped = last.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
        let next = match wrapped {
            Some(inner) => Some(inner as &(dyn Error + 'static)),
            None => last.source(),
        };
        let Some(next) = next else { return found };
        found.push(next);
        last = next;
    }
}
