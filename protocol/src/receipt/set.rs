//! S: one receipt for a set. It is the receipts of its tables, whose records show that they belong together.

use super::{Document, Flaw, verify};
use crate::record::{Membership, SetEnding};
use crate::types::canonical::{Canonical, Digest};
use crate::types::phase::Phase;
use serde::{Deserialize, Serialize};

/// A binary that knows no sets reads up to schema 2, and asks for a newer binary.
const SET_SCHEMA: u32 = 3;

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SetReceipt {
    /// Always 3.
    pub schema: u32,
    /// Digest of the tables' digests, in their order.
    pub digest: Digest,
    /// One for each table that the set publishes.
    pub tables: Vec<Document>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Unchecked {
    schema: u32,
    digest: Digest,
    tables: Vec<serde_json::Value>,
}

impl SetReceipt {
    /// From the tables' receipts.
    pub fn of(tables: Vec<Document>) -> Self {
        Self { schema: SET_SCHEMA, digest: seal(&tables), tables }
    }

    /// As it is shown: JSON for people and programs.
    pub fn to_json(&self) -> String {
        // Strings, numbers and lists always serialise.
        serde_json::to_string_pretty(self).unwrap_or_default()
    }

    /// Whether the text claims to be the receipt of a set.
    pub fn is_set(text: &str) -> bool {
        serde_json::from_str::<serde_json::Value>(text).is_ok_and(|json| json.get("tables").is_some())
    }

    /// Reads a document strictly; whether it holds is for [`verify_set`].
    pub fn parse(text: &str) -> Result<Self, Flaw> {
        let Unchecked { schema, digest, tables } = serde_json::from_str(text).map_err(|error| {
            Flaw::new("NotADocument", format!("this is not the receipt of a set: {error}"))
        })?;
        if schema != SET_SCHEMA {
            let message =
                format!("the set's receipt has schema {schema}, but this binary reads schema {SET_SCHEMA}");
            return Err(Flaw::new("UnknownSchema", message));
        }
        let tables = tables.iter().map(|table| Document::parse(&table.to_string()));
        Ok(Self { schema, digest, tables: tables.collect::<Result<_, _>>()? })
    }
}

fn seal(tables: &[Document]) -> Digest {
    tables
        .iter()
        .fold(Canonical::new("set-receipt/v1"), |all, table| all.bytes(table.digest.bytes()))
        .digest()
}

/// Everything that is wrong; empty = the receipt holds.
pub fn verify_set(receipt: &SetReceipt) -> Vec<Flaw> {
    let tables = &receipt.tables;
    let mut flaws = Vec::new();
    for table in tables {
        let names = &table.account.names;
        let named = |flaw: Flaw| {
            Flaw::new(flaw.name, format!("{}.{}: {}", names.database, names.target, flaw.message))
        };
        flaws.extend(verify(table).into_iter().map(named));
    }
    let mut unless =
        |holds: bool, name, message: &str| flaws.extend((!holds).then(|| Flaw::new(name, message)));
    unless(receipt.digest == seal(tables), "DigestMismatch", "the set's receipt does not match its digest");
    let id = Membership::id_of(tables.iter().map(|table| table.account.operation));
    let sets: Vec<&Membership> = tables.iter().filter_map(|table| table.extension.set.as_deref()).collect();
    let whole = !sets.is_empty() && sets.len() == tables.len() && sets.iter().all(|set| set.id == id);
    unless(whole, "SetIncomplete", "these are not exactly the tables of one set (S-1)");

    // Tables that sent nothing may come from different attempts.
    let sent =
        tables.iter().filter(|table| table.account.epoch > 0).map(|table| table.extension.set.as_deref());
    let attempts: Vec<_> = sent
        .map(|set| set.and_then(|set| set.first.as_ref().or_else(|| set.commit.as_ref()?.records.first())))
        .collect();
    let one = attempts.iter().all(|attempt| attempt.is_some() && Some(attempt) == attempts.first());
    unless(one, "CommitMissing", "statements were sent without one commit of the whole set (S-2)");

    // A table that a verdict has ended by hand is what that verdict says.
    let by_hand =
        |table: &&Document| ["Committed", "NotApplied"].iter().any(|word| table.account.decided(word));
    let phases: Vec<Phase> =
        tables.iter().filter(|table| !by_hand(table)).map(|table| table.account.phase).collect();
    let endings = || sets.iter().filter_map(|set| set.ending());
    let cleans_up = phases.iter().any(|phase| phase.is_cleanup() || *phase == Phase::Completed)
        || endings().any(|ending| *ending == SetEnding::Cleanup);
    let reverts = phases.iter().any(|phase| matches!(phase, Phase::Abandoned | Phase::Released))
        || endings().any(|ending| *ending != SetEnding::Cleanup);
    unless(!(cleans_up && reverts), "SetTorn", "some tables were published and others were not (S-4)");
    flaws
}
