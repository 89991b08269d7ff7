//! From 26.8, a profile can make a server answer before a statement has run, or wrap each answer in packets.
//!
//! Older servers refuse the settings that prevent this, and under such a profile no query can ask for the version. So an endpoint
//! gets them once a read has shown that it needs them (B-2).

use super::Endpoint;
use super::settings::PLAIN_ANSWERS;
use publication_protocol::observation::failure::{ReadFailure, Silence};
use publication_protocol::types::server_error::UNKNOWN_SETTING;
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

pub(super) type Pins = &'static [(&'static str, &'static str)];

/// The labels of the endpoints that need [`PLAIN_ANSWERS`].
#[derive(Default)]
pub(super) struct PlainAnswers(Mutex<BTreeSet<String>>);

impl PlainAnswers {
    /// The settings that every request to this endpoint must carry.
    pub(super) fn pins(&self, endpoint: &Endpoint) -> Pins {
        let needs_them = self.0.lock().unwrap_or_else(PoisonError::into_inner).contains(endpoint.label());
        if needs_them { PLAIN_ANSWERS } else { &[] }
    }

    /// Runs a read. If the answer has neither its rows nor a plain error, runs it once more with the settings.
    pub(super) async fn read<T, F>(
        &self,
        endpoint: &Endpoint,
        read: impl Fn(Pins) -> F,
    ) -> Result<T, ReadFailure>
    where
        F: Future<Output = Result<T, ReadFailure>>,
    {
        let pins = self.pins(endpoint);
        let failure = match read(pins).await {
            Err(failure) if pins.is_empty() && lacks_rows(failure) => failure,
            answer => return answer,
        };
        let rows = match read(PLAIN_ANSWERS).await {
            Err(ReadFailure::Lacks(UNKNOWN_SETTING)) => return Err(failure),
            answer => answer?,
        };
        self.note(endpoint);
        Ok(rows)
    }

    pub(super) fn note(&self, endpoint: &Endpoint) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(endpoint.label().to_owned());
    }
}

/// Packets of text cannot hold RowBinary. The server says so with the status 400, and wraps that error in a packet too.
fn lacks_rows(failure: ReadFailure) -> bool {
    matches!(failure, ReadFailure::Malformed | ReadFailure::NoAnswer(Silence::NotClickHouse(200 | 400)))
}
