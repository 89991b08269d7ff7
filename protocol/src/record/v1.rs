//! Record format 1, which release 0.1.0 wrote. It is read for ever, and never stored again.
//!
//! Do not change the fields or their order: a payload is accepted only if [`write()`] gives it back byte for byte.

use super::{Dispatch, ErrorNote, Fence, Owner, Payload, Recent, VerdictNote};
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::Inventory;
use crate::types::canonical::Digest;
use crate::types::identity::{Names, RootId, RowExpectation};
use serde::{Deserialize, Serialize};

/// The value of `schema` in this format.
pub(crate) const SCHEMA: u32 = 1;

/// The JSON layout. It has one old and one new generation for all replicas.
#[derive(Serialize, Deserialize)]
#[serde(remote = "Payload", rename_all = "camelCase", deny_unknown_fields)]
struct Stored {
    schema: u32,
    owner: Owner,
    root: RootId,
    names: Names,
    rows: RowExpectation,
    row_count: u64,
    plan_digest: Digest,
    inventory_digest: Digest,
    inventory: Inventory,
    predecessor: Option<GenerationIdentity>,
    desired: GenerationIdentity,
    dispatches: Vec<Dispatch>,
    fenced: Vec<Fence>,
    recent: Vec<Recent>,
    verdicts: Vec<VerdictNote>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    earlier_verdicts: Vec<String>,
    prepared_ms: u64,
    updated_ms: u64,
    error: Option<ErrorNote>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    receipt: Option<Digest>,
}

pub(super) fn read(text: &str) -> serde_json::Result<Payload> {
    let mut json = serde_json::Deserializer::from_str(text);
    let payload = Stored::deserialize(&mut json)?;
    json.end().map(|()| payload)
}

pub(super) fn write(payload: &Payload) -> String {
    #[derive(Serialize)]
    struct Written<'a>(#[serde(with = "Stored")] &'a Payload);
    // A struct of strings, numbers and lists always serialises.
    serde_json::to_string(&Written(payload)).unwrap_or_default()
}
