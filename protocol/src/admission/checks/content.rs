//! the content version, and the digest that binds results and approvals to it.

use super::{CheckTerms, Test};
use crate::admission::Admitted;
use crate::observation::failure::ReadFailure;
use crate::observation::generation::GenerationIdentity;
use crate::observation::inventory::{Inventory, Replica};
use crate::observation::unread::read_failures;
use crate::record::Record;
use crate::sql::engine::EngineName;
use crate::sql::parse::{Token, tokenize};
use crate::sql::table::column::Column;
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{Names, ServerUuid};
use crate::types::rule::Rule;
use std::collections::BTreeSet;

/// What to read of every replica, each at its own endpoint.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ContentAsk {
    /// Database of both tables.
    pub database: String,
    /// The table that is checked.
    pub table: String,
    /// The live table.
    pub target: String,
    /// Every word of the SQL checks. A table with such a name may have been read by one.
    pub words: BTreeSet<String>,
    /// T-1: the partitions that the table replaces; empty = it replaces the whole target.
    pub partitions: Vec<String>,
    /// Whether a check compares the table's rows with those in the target's other partitions.
    pub compares_partitions: bool,
}

impl ContentAsk {
    /// U-1: for a table that admission has not seen.
    pub(crate) fn of(name: crate::sql::parse::TableName) -> Self {
        Self {
            database: name.database,
            target: name.table.clone(),
            table: name.table,
            words: BTreeSet::new(),
            partitions: Vec::new(),
            compares_partitions: false,
        }
    }

    /// the table may be anything, such as a view with an author's SQL. Its engine must be read before its rows.
    pub fn is_unadmitted(&self) -> bool {
        self.table == self.target
    }

    /// For this publication.
    pub fn new(names: &Names, terms: &CheckTerms) -> Self {
        let mut words = BTreeSet::new();
        for check in &terms.list {
            let Test::Sql(text) = &check.test else { continue };
            // Too many words are harmless. Splitting finds bare names also in a text that our tokenizer cannot read.
            words.extend(text.split(|c: char| !c.is_alphanumeric() && c != '_').map(str::to_owned));
            for token in tokenize(text).unwrap_or_default() {
                if let Token::Quoted(name) = token {
                    words.insert(name);
                }
            }
        }
        words.remove("");
        let table = names.candidate.clone();
        let partitions = terms.partitions.clone();
        let compares_partitions =
            !partitions.is_empty() && terms.list.iter().any(|check| matches!(check.test, Test::Unique(_)));
        Self {
            database: names.database.clone(),
            table,
            target: names.target.clone(),
            words,
            partitions,
            compares_partitions,
        }
    }
}

/// One table on one replica.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct TableContent {
    pub uuid: String,
    /// Name of its engine.
    pub engine: String,
    /// Its rows, without FINAL.
    pub rows: u64,
    /// In their order.
    pub columns: Vec<Column>,
}

impl TableContent {
    /// Whether a merge can combine rows.
    pub(crate) fn merges_rows(&self) -> bool {
        self.engine.merges_rows()
    }
}

/// What one replica answered.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct ReplicaContent {
    /// The table that is checked.
    pub table: TableContent,
    /// Its Keeper ensemble and path; empty if it is not replicated.
    pub keeper_path: String,
    /// A hash of each partition's lowest and highest block number and mutation version. Merges do not change it.
    pub version: String,
    /// The rows in its parts, whoever may read them; 0 if some of them are deleted and not yet merged away.
    pub rows_in_parts: u64,
    /// The live table; none = absent.
    pub target: Option<TableContent>,
    /// A hash of the UUIDs of the other tables that [`ContentAsk::words`] name. With [`ContentAsk::compares_partitions`] it also
    /// covers the lowest block number of each other partition of the target, which a publication raises and an insert does not.
    pub other_tables: String,
    /// T-1: the target's rows outside [`ContentAsk::partitions`]; 0 if the whole target is replaced.
    pub kept_rows: u64,
}

impl ReplicaContent {
    /// The row count shows a dropped part, but only where merges cannot change it.
    pub(crate) fn content_version(&self) -> (&str, u64) {
        (&self.version, if self.table.merges_rows() { 0 } else { self.table.rows })
    }
}

/// What all replicas answered.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct ContentAnswer {
    /// Every answer.
    pub replicas: Vec<(ServerUuid, ReplicaContent)>,
    /// Endpoints that gave none, with why.
    pub failures: Vec<(String, ReadFailure)>,
}

/// The operation and the tables that admission bound.
#[derive(Debug, Clone, Copy)]
pub struct Subject<'a> {
    operation: Digest,
    names: &'a Names,
    inventory: &'a Inventory,
    predecessor: Option<&'a GenerationIdentity>,
    desired: &'a GenerationIdentity,
}

impl<'a> Subject<'a> {
    /// Before the record is taken.
    pub fn admitted(operation: Digest, names: &'a Names, bound: &'a Admitted) -> Self {
        let Admitted { inventory, predecessor, desired, .. } = bound;
        Self { operation, names, inventory, predecessor: predecessor.as_ref(), desired }
    }

    /// The tables.
    pub fn names(&self) -> &'a Names {
        self.names
    }

    /// At D-1.
    pub(super) fn prepared(record: &'a Record) -> Self {
        let payload = &record.payload;
        Self {
            operation: record.operation,
            names: &payload.names,
            inventory: &payload.inventory,
            predecessor: payload.predecessor.as_ref(),
            desired: &payload.desired,
        }
    }
}

/// The replicas that share the table's rows.
pub(super) struct Group<'a> {
    /// Speaks for the group: all of its replicas have the same content version.
    pub(super) first: (&'a Replica, &'a ReplicaContent),
    pub(super) others: Vec<&'a Replica>,
    /// Each of the others has its own plain copy of the target, and a rebuild unites those with the first one's (Y-21).
    pub(super) unites_copies: bool,
    /// The target's rows without FINAL, on all those copies together.
    pub(super) target_rows: u64,
}

impl<'a> Group<'a> {
    pub(super) fn replicas(&self) -> impl Iterator<Item = &'a Replica> {
        [self.first.0].into_iter().chain(self.others.iter().copied())
    }

    /// The replicas whose targets have different rows.
    pub(super) fn copies(&self) -> impl Iterator<Item = &'a Replica> {
        self.replicas().take(if self.unites_copies { usize::MAX } else { 1 })
    }
}

/// A complete answer in which each group agrees.
pub(super) struct Content<'a> {
    pub(super) binding: Digest,
    /// The same without the other tables that SQL checks name.
    pub(super) own: Digest,
    pub(super) inventory: &'a Inventory,
    pub(super) groups: Vec<Group<'a>>,
    /// Every replica has the same definitions (B-7), so the first one's count for all.
    pub(super) first: &'a ReplicaContent,
    /// Y-5: a rebuild is adding rows, so two counts need not agree.
    pub(super) grows: bool,
}

impl<'a> Content<'a> {
    pub(super) fn of(
        subject: &Subject<'a>,
        terms: &CheckTerms,
        answer: &'a ContentAnswer,
    ) -> Result<Self, Finding> {
        // V-4: the other replicas of the cluster do not have a placed table.
        let answered =
            |replica: &Replica| answer.replicas.iter().any(|(server, _)| *server == replica.server_uuid);
        let mut failures = answer.failures.clone();
        if subject.inventory.replicas.iter().all(answered) {
            failures.retain(|(_, failure)| *failure != ReadFailure::NoTable);
        }
        if failures.iter().any(|(_, failure)| *failure == ReadFailure::NoTable) {
            let message = "candidate: the table disappeared while the operator read it";
            return Err(Rule::R2.waits(ErrorCode::CandidateNotConverged, message));
        }
        if let Some(finding) = read_failures(&failures) {
            return Err(finding);
        }
        let unread = |who: &str| {
            let message = format!("{who} returned no information about the candidate's parts");
            Rule::B2.waits(ErrorCode::EndpointUnavailable, message)
        };
        let (start, grows) =
            (Canonical::new("checks/v1").bytes(subject.operation.bytes()), terms.rebuild.is_some());
        let start = start.bytes(subject.inventory.digest().bytes());
        let mut binding = match terms.rebuild {
            Some(rebuild) => start.bytes(rebuild.bytes()),
            None => start
                .bytes(subject.desired.digest().bytes())
                .maybe(subject.predecessor.map(|old| old.digest().to_string()).as_deref()),
        };
        let mut own = binding.clone();
        let mut groups: Vec<Group<'a>> = Vec::new();
        for replica in &subject.inventory.replicas {
            let found = answer.replicas.iter().find(|(server, _)| *server == replica.server_uuid);
            let (_, content) = found.ok_or_else(|| unread(&subject.inventory.name_of(replica)))?;
            (binding, own) =
                (bind(binding, content, grows).text(&content.other_tables), bind(own, content, grows));
            let target_rows = content.target.as_ref().map_or(0, |target| target.rows);
            let is_plain = content.target.as_ref().is_some_and(|it| !it.engine.is_replicated());
            let shares = |group: &&mut Group<'_>| group.first.1.keeper_path == content.keeper_path;
            match groups.iter_mut().find(shares).filter(|_| !content.keeper_path.is_empty()) {
                Some(group) if !grows && group.first.1.content_version() != content.content_version() => {
                    let (one, other) =
                        (subject.inventory.name_of(group.first.0), subject.inventory.name_of(replica));
                    let message = format!("candidate: {one} and {other} do not have the same parts yet");
                    return Err(Rule::R2.waits(ErrorCode::CandidateNotConverged, message));
                }
                Some(group) => {
                    group.others.push(replica);
                    group.target_rows += if group.unites_copies { target_rows } else { 0 };
                }
                None => groups.push(Group {
                    first: (replica, content),
                    others: Vec::new(),
                    unites_copies: grows && is_plain,
                    target_rows,
                }),
            }
        }
        let first = groups.first().ok_or_else(|| unread("the cluster"))?.first.1;
        Ok(Self {
            binding: binding.digest(),
            own: own.digest(),
            inventory: subject.inventory,
            groups,
            first,
            grows,
        })
    }

    /// The sum over the groups.
    pub(super) fn total(&self, rows: impl Fn(&ReplicaContent) -> u64) -> u64 {
        self.groups.iter().map(|group| rows(group.first.1)).fold(0, u64::saturating_add)
    }
}

/// The target's rows are left out: a writer to the live table must not void a result (N-3).
fn bind(binding: Canonical, content: &ReplicaContent, grows: bool) -> Canonical {
    let (version, rows) = if grows { ("", 0) } else { content.content_version() };
    binding
        .text(&content.table.uuid)
        .text(version)
        .number(rows)
        .maybe(content.target.as_ref().map(|target| target.uuid.as_str()))
}
