//! C-9: converts between a record and its row in the control table: canonical JSON, strict reading, bounded size.
//! The layouts are in `v1.rs` and `v2.rs`. A record is read in either, and every write moves it to format 2.

use super::retention::{is_candidate_name, is_generation_name};
use super::{Extension, Payload, RawRow, Record, StoredRecord, VersionedRow, v1, v2};
use crate::types::canonical::Digest;
use crate::types::identity::{Action, FenceToken};
use crate::types::limits::{
    FENCED_NAMES_MAX, RECENT_OPERATIONS_MAX, RECORD_BYTES_MAX, RECORD_V2_BYTES_MAX, VERDICTS_MAX,
};
use crate::types::phase::Phase;
use serde::Deserialize;

/// The newest record format that this operator reads and writes. It refuses a newer one and leaves the row as it is.
pub const SCHEMA_VERSION: u32 = v2::SCHEMA;

/// C-9: `AUTHORITY_MALFORMED`; never overwritten by the operator.
#[derive(Debug, Clone, PartialEq, Eq, Hash, thiserror::Error)]
pub enum RecordError {
    /// The digest column is not that of the payload.
    #[error("payload_sha256 does not match the payload")]
    DigestMismatch,
    /// Over the limit.
    #[error("the payload has {0} bytes, at most {limit} allowed", limit = exceeded_limit(*.0))]
    Oversized(usize),
    /// A newer operator wrote it: in a newer format, or with a part of this one that this operator cannot act on.
    #[error("{}; upgrade the operator", newer_content(*.0))]
    UnknownVersion(u64),
    /// Some column or field is not of its form.
    #[error("{0} is malformed")]
    Malformed(&'static str),
}

fn exceeded_limit(bytes: usize) -> usize {
    if bytes > RECORD_V2_BYTES_MAX { RECORD_V2_BYTES_MAX } else { RECORD_BYTES_MAX }
}

fn newer_content(schema: u64) -> String {
    if schema == u64::from(SCHEMA_VERSION) {
        "the record uses a feature that this operator does not have".to_owned()
    } else {
        format!("schema version {schema} is not known to this operator (it knows 1 and {SCHEMA_VERSION})")
    }
}

/// Reads the format alone, because a newer one may have any layout.
fn schema_of(payload: &str) -> Result<u64, RecordError> {
    #[derive(Deserialize)]
    struct Version {
        #[serde(default)]
        schema: serde_json::Value,
    }
    let Version { schema } = serde_json::from_str(payload).map_err(|_| RecordError::Malformed("payload"))?;
    schema.as_u64().ok_or(RecordError::Malformed("schema"))
}

fn read_payload(text: &str) -> Result<(Payload, Extension), RecordError> {
    let malformed = |_| RecordError::Malformed("payload");
    let schema = schema_of(text)?;
    match u32::try_from(schema) {
        Ok(v1::SCHEMA) => Ok((v1::read(text).map_err(malformed)?, Extension::default())),
        Ok(v2::SCHEMA) => serde_json::from_str::<v2::Stored>(text).map_err(malformed)?.try_into(),
        _ => Err(RecordError::UnknownVersion(schema)),
    }
}

/// Only a format after the first may be longer than the first one's limit.
fn is_oversized(payload: &str) -> bool {
    payload.len() > RECORD_V2_BYTES_MAX
        || (payload.len() > RECORD_BYTES_MAX
            && !schema_of(payload).is_ok_and(|schema| schema > v1::SCHEMA.into()))
}

impl StoredRecord {
    pub(crate) fn decode(found: &VersionedRow) -> Result<Self, RecordError> {
        Ok(Self { record: Record::decode(&found.row)?, version: found.version })
    }
}

impl Record {
    /// The columns of the row. A record that was read in format 1 keeps that until it is sealed for a write.
    pub fn encode(&self) -> RawRow {
        let payload = self.payload_text();
        RawRow {
            target_key: self.key().to_string(),
            operation_id: self.operation.to_string(),
            fence_token: self.fence.to_string(),
            phase: self.phase.as_str().to_owned(),
            dispatch_epoch: self.epoch,
            payload_sha256: Digest::of_bytes(payload.as_bytes()).to_string(),
            payload,
        }
    }

    fn payload_text(&self) -> String {
        // A struct of strings, numbers and lists always serialises.
        if self.payload.schema == v2::SCHEMA || !self.extension.is_empty() {
            serde_json::to_string(&v2::Stored::of(self.clone())).unwrap_or_default()
        } else {
            v1::write(&self.payload)
        }
    }

    /// Reads a row strictly: what it accepts, [`Self::encode`] gives back byte for byte (C-9).
    pub fn decode(row: &RawRow) -> Result<Self, RecordError> {
        if is_oversized(&row.payload) {
            return Err(RecordError::Oversized(row.payload.len()));
        }
        let digest = Digest::of_bytes(row.payload.as_bytes()).to_string();
        if digest != row.payload_sha256 {
            return Err(RecordError::DigestMismatch);
        }
        let (payload, extension) = read_payload(&row.payload)?;
        let record = Self {
            operation: Digest::try_from(row.operation_id.clone())
                .map_err(|_| RecordError::Malformed("operation_id"))?,
            fence: FenceToken::try_from(row.fence_token.clone())
                .map_err(|_| RecordError::Malformed("fence_token"))?,
            phase: Phase::parse(&row.phase).ok_or(RecordError::Malformed("phase"))?,
            epoch: row.dispatch_epoch,
            payload,
            extension,
        };
        record.check(row)?;
        record.check_transition()?;
        record.check_retention()?;
        record.check_set()?;
        record.check_repair()?;
        record.check_partial()?;
        // C: canonical JSON. What another writer spells differently may hold what this one would drop.
        if record.payload_text() != row.payload {
            return Err(RecordError::Malformed("payload (not canonical)"));
        }
        Ok(record)
    }

    fn check(&self, row: &RawRow) -> Result<(), RecordError> {
        let is_move = self.extension.retention.moves.is_some() || self.extension.transition.is_some();
        let p = &self.payload;
        let names = &p.names;
        if self.key().to_string() != row.target_key {
            return Err(RecordError::Malformed("target_key"));
        }
        if !(is_candidate_name(names, &names.candidate)
            || ((is_move || self.extension.restores_in_place())
                && is_generation_name(names, &names.candidate)))
        {
            return Err(RecordError::Malformed("names"));
        }
        if p.inventory.digest() != p.inventory_digest || p.inventory.replicas.is_empty() {
            return Err(RecordError::Malformed("inventory"));
        }
        let epochs_match = p.dispatches.iter().map(|d| d.epoch).eq(1..=self.epoch);
        let publish_first = p
            .dispatches
            .iter()
            .enumerate()
            .all(|(at, d)| (at == 0 && !is_move) == (d.action == Action::Publish));
        let last = p.dispatches.last().map(|d| d.action);
        let phase_matches = match self.phase {
            Phase::Prepared => last.is_none(),
            Phase::Committed if is_move => last.is_none(),
            Phase::Released => self.epoch <= 1 && !is_move,
            Phase::Dispatching | Phase::InProgress | Phase::Committed => self.epoch == 1 && !is_move,
            Phase::RetireDispatching | Phase::RetirePending => last == Some(Action::Retire),
            Phase::DropDispatching | Phase::DropPending => last == Some(Action::Drop),
            Phase::Completed | Phase::Abandoned => last.is_some() || is_move,
        };
        if !epochs_match || !publish_first || !phase_matches {
            return Err(RecordError::Malformed("dispatches"));
        }
        if p.dispatches.iter().any(|dispatch| self.effect(dispatch).is_none()) {
            return Err(RecordError::Malformed("dispatches"));
        }
        if p.fenced.len() > FENCED_NAMES_MAX || p.recent.len() > RECENT_OPERATIONS_MAX {
            return Err(RecordError::Malformed("fenced or recent"));
        }
        if p.earlier_verdicts.len() > VERDICTS_MAX {
            return Err(RecordError::Malformed("earlierVerdicts"));
        }
        Ok(())
    }
}
