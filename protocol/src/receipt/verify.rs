//! Whether a receipt holds, from itself alone. It shows that a document was changed, or tells of something that the
//! protocol cannot do; that Keeper says the same is another question.

mod order;
mod repair;
mod replicas;
mod steps;

use super::Document;
use crate::observation::inventory::Inventory;
use crate::record::digests;
use crate::types::identity::Names;
use crate::types::text::amount_as;
use std::fmt;

/// What is wrong with a receipt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flaw {
    /// Stable name.
    pub name: &'static str,
    pub message: String,
}

impl Flaw {
    pub(super) fn new(name: &'static str, message: impl Into<String>) -> Self {
        Self { name, message: message.into() }
    }
}

impl fmt::Display for Flaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name, self.message)
    }
}

/// Flaws, collected.
#[derive(Debug, Default)]
struct Flaws(Vec<Flaw>);

impl Flaws {
    fn unless(&mut self, holds: bool, name: &'static str, message: impl FnOnce() -> String) {
        if !holds {
            self.0.push(Flaw::new(name, message()));
        }
    }
}

/// Everything that is wrong; empty = the receipt holds.
pub fn verify(document: &Document) -> Vec<Flaw> {
    let mut flaws = Flaws::default();
    seals(document, &mut flaws);
    bound(document, &mut flaws);
    tables(document, &mut flaws);
    steps::check(document, &mut flaws);
    repair::check(document, &mut flaws);
    order::check(document, &mut flaws);
    replicas::check(document, &mut flaws);
    flaws.0
}

fn seals(document: &Document, flaws: &mut Flaws) {
    flaws.unless(document.digest == document.seal(), "DigestMismatch", || {
        "the receipt does not match its digest".into()
    });
    flaws.unless(
        document.account_digest == digests::of_record(&document.account, &document.extension),
        "AccountDigestMismatch",
        || "`account` does not match `accountDigest`".into(),
    );
}

/// B, A-8: what admission would not have bound.
fn bound(document: &Document, flaws: &mut Flaws) {
    let account = &document.account;
    let names = &account.names;
    let valid = Names::of_either(&names.cluster, &names.database, &names.target, &names.candidate);
    let is_retained = document.extension.restores_in_place()
        && document.extension.retained.iter().any(|kept| kept.name == names.candidate);
    flaws.unless(valid.is_ok() || is_retained, "NamesInvalid", || {
        valid.err().map(|e| format!("{e} (A-8)")).unwrap_or_default()
    });
    let inventory = Inventory { cluster: names.cluster.clone(), replicas: account.replicas.clone() };
    let numbers: std::collections::BTreeSet<_> =
        account.replicas.iter().map(|m| (m.shard, m.number)).collect();
    let servers: std::collections::BTreeSet<_> = account.replicas.iter().map(|m| &m.server_uuid).collect();
    let count = account.replicas.len();
    let whole = count >= 1 && numbers.len() == count && servers.len() == count;
    flaws.unless(whole && inventory.digest() == account.inventory_digest, "InventoryMismatch", || {
        "the replicas do not match the inventory digest (A-5, B-1)".into()
    });
    flaws.unless(account.rows.admits(account.row_count), "RowCountOutside", || {
        format!("{} not meet the expectation (B-8)", amount_as(account.row_count, "row does", "rows do"))
    });
}

/// B-7, P-3: each replica is bound to its own two tables, and no table is both old and new.
fn tables(document: &Document, flaws: &mut Flaws) {
    let (account, listed) = (&document.account, &document.extension.by_replica);
    let complete = listed.first().is_none_or(|first| {
        listed.len() == account.replicas.len()
            && (&first.predecessor, &first.desired) == (&account.predecessor, &account.desired)
            && listed.iter().all(|own| own.predecessor.is_some() == first.predecessor.is_some())
    });
    flaws.unless(complete, "IdentitiesMissing", || {
        "`extension.byMember` does not give the tables of every replica, or contradicts `account` (P-3)"
            .into()
    });
    let all: Vec<_> =
        account.replicas.iter().map(|replica| document.tables_of(&replica.server_uuid)).collect();
    let distinct = all
        .iter()
        .filter_map(|own| own.predecessor.as_ref())
        .all(|old| all.iter().all(|own| old.uuid != own.desired.uuid && !old.replicates_with(&own.desired)));
    flaws.unless(distinct, "SameGeneration", || {
        "the old and the new table have the same UUID or replication path (B-7)".into()
    });
}
