//! Y-1, Y-9: everything that refuses a rebuild. It only reads, so `plan` runs it too.

use super::site::{Comparison, Site};
use super::{Request, View, query_log};
use crate::admission::activity::Inlets;
use crate::observation::rebuild::{Look, LookAsk, Server, Table};
use crate::observation::unread::read_failures;
use crate::rebuild::ledger::{Ranges, Scope};
use crate::rebuild::method::Method;
use crate::rebuild::writers::{Inflow, fires_view};
use crate::record::rebuild::Rebuild;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;
use crate::types::server_error::server_error;

/// Over all shards. The record has an entry for each.
pub(super) const PARTITIONS_MAX: usize = 3_000;
/// A row that expires this soon after the look might be gone from one table when the comparison starts.
const EXPIRY_MARGIN_SECONDS: u64 = 60;
/// Errors that the same rows would cause again: text that does not parse, a number out of range, a NULL, a constraint.
pub(super) const ROW_ERRORS: &[u32] = &[
    6, 26, 27, 36, 38, 41, 43, 48, 53, 69, 70, 72, 117, 130, 131, 153, 349, 376, 395, 407, 467, 469, 675,
    676, 691,
];

/// The two tables on one server.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pair<'a> {
    pub(super) server: &'a Server,
    pub(super) tables: [&'a Table; 2],
}

impl<'a> Pair<'a> {
    /// On every server.
    pub(super) fn all(names: &Names, look: &'a Look) -> Result<Vec<Self>, Finding> {
        read_failures(&look.failures).map_or(Ok(()), Err)?;
        let on = |server: &'a Server| {
            let table = |field: &str, name: &str, code: ErrorCode| {
                let message = format!(
                    "{field}: {name} does not exist on {}; a rebuild needs both tables on every replica",
                    server.label
                );
                server.table(&names.database, name).ok_or_else(|| Rule::Y1.blocks(code, message))
            };
            let old = table("target", &names.target, ErrorCode::TargetInvalid)?;
            Ok(Self {
                server,
                tables: [old, table("candidate", &names.candidate, ErrorCode::CandidateInvalid)?],
            })
        };
        look.servers.iter().map(on).collect()
    }

    pub(super) fn group(&self) -> [String; 2] {
        self.tables.map(|table| self.server.group_of(table))
    }

    pub(super) fn comparison(&self, scope: Scope) -> Comparison {
        let alive_at_seconds = self.server.now_seconds + EXPIRY_MARGIN_SECONDS;
        Comparison { server: self.server.uuid.clone(), scope, alive_at_seconds }
    }

    pub(super) fn not_compared(&self, code: u32) -> Finding {
        if ROW_ERRORS.contains(&code) {
            let message = format!(
                "candidate: the target's values cannot be converted to its types: {}; keep the type, or compute a new column with DEFAULT",
                server_error(code)
            );
            return Rule::Y1.blocks(ErrorCode::CandidateInvalid, message);
        }
        refused("the comparison of the two tables", &self.server.label, code)
    }

    /// Y-3: the switch must not undo a setting or a comment that the target has got since the start.
    pub(super) fn keeps_options(&self, record: &Rebuild) -> Result<(), Finding> {
        let unequal = self.tables[0].unequal_options(self.tables[1]);
        unequal.difference(&record.unequal_options).next().map_or(Ok(()), |option| {
            let Names { target, candidate, .. } = &record.names;
            let message = format!(
                "{option} has changed on {}, and now differs between {target} and {candidate}; run the same ALTER on both, and the rebuild continues",
                self.server.label
            );
            Err(Rule::Y3.blocks(ErrorCode::IdentityDrift, message))
        })
    }

    /// The first server of each replica group, which copies its rows.
    pub(super) fn copiers(all: &[Self]) -> Vec<Self> {
        let is_first =
            |(at, pair): &(usize, &Self)| all[..*at].iter().all(|other| other.group() != pair.group());
        all.iter().enumerate().filter(is_first).map(|(_, pair)| *pair).collect()
    }
}

/// What a survey has found.
#[derive(Debug)]
pub(super) struct Survey {
    pub(super) method: Method,
    pub(super) feeders: Vec<Vec<(String, String)>>,
    pub(super) has_buffer: bool,
    /// It stands against a pause, but not against the copy.
    pub(super) unpausable: Option<Finding>,
    /// With the feeding tables.
    pub(super) look: Look,
}

/// Fills in the sizes and the writers, also if it refuses.
pub(super) async fn survey(site: &impl Site, request: &Request, view: &mut View) -> Result<Survey, Finding> {
    let (names, activity) = (&request.names, site.activity().await);
    read_failures(&activity.failures).map_or(Ok(()), Err)?;
    let mut ask = LookAsk::of(names);
    let inlets = Inlets::of(ask.target.clone(), &activity.members);
    ask.others = inlets.tables().cloned().collect();
    let look = site.look(&ask).await;
    let copiers = Pair::copiers(&Pair::all(names, &look)?);
    let first = copiers.first().ok_or_else(crate::driver::intent::invariant)?;
    view.bytes = copiers.iter().flat_map(|pair| &pair.tables[0].parts).map(|part| part.bytes).sum();

    let inflow = Inflow::new(inlets, &look);
    query_log::flush(site).await?;
    let writers = site.writers(&ask.others).await?;
    let (writers, harmed) = inflow.judge(writers.as_deref(), copiers.len() > 1, &request.accepted);
    view.writers = writers;

    let described = site.describe(names).await?;
    let both = [0, 1].map(|side| (first.tables[side], &described.structures[side]));
    let method = Method::of(both, &request.dropped_columns, &request.accepted)?;
    let partitions: usize = copiers.iter().map(|pair| pair.tables[0].partitions().len()).sum();
    if partitions > PARTITIONS_MAX {
        let message = format!(
            "target: it has {partitions} partitions over all shards, and a rebuild can follow {PARTITIONS_MAX}"
        );
        return Err(Rule::Y2.blocks(ErrorCode::UnsupportedTopology, message));
    }
    for (server, [old, new], free) in &described.space {
        // Another order may compress worse, and merges need room.
        let needed = (old + old / 5).saturating_sub(*new);
        if needed > *free {
            let message = format!(
                "candidate: the copy needs about {needed} more bytes on {server}, and {free} are free; add disk space"
            );
            return Err(Rule::Y2.blocks(ErrorCode::CapabilityMissing, message));
        }
    }
    if described.hides_rows {
        let message = "target: a row policy hides some of its rows from the rebuildUser, so they would be lost; exempt that user";
        return Err(Rule::Y1.blocks(ErrorCode::AccessDenied, message));
    }
    let feeders = inflow.feeders(&request.databases)?;
    let unpausable = inflow.unpausable();
    let against =
        fires_view(&method.new.name, &activity).or(harmed).or(unpausable.clone().filter(|_| !request.manual));
    against.map_or(Ok(()), Err)?;
    Ok(Survey { method, feeders, has_buffer: inflow.has_buffer(), unpausable, look })
}

/// The survey before the start, when the candidate must be empty and the proof must be able to run.
pub(super) async fn first_survey(
    site: &impl Site,
    request: &Request,
    view: &mut View,
) -> Result<Survey, Finding> {
    let found = survey(site, request, view).await?;
    let pairs = Pair::all(&request.names, &found.look)?;
    view.rows_left = Pair::copiers(&pairs).iter().map(|pair| pair.tables[0].rows()).sum();
    view.bytes_left = view.bytes;
    if let Some(Pair { server, tables: [_, new] }) = pairs.iter().find(|pair| pair.tables[1].rows() > 0) {
        let message = format!(
            "candidate: {} has {} rows on {}, and must be empty; create a new table",
            new.name.table,
            new.rows(),
            server.label
        );
        return Err(Rule::Y1.blocks(ErrorCode::CandidateInvalid, message));
    }
    let is_alike = |one: &Pair<'_>, other: &Pair<'_>| {
        let ([old, new], [other_old, other_new]) = (one.group(), other.group());
        (old == other_old) == (new == other_new)
            && one.tables.map(Table::definition) == other.tables.map(Table::definition)
    };
    if !pairs.iter().all(|one| pairs.iter().all(|other| is_alike(one, other))) {
        let message = "candidate: it must replicate between the same servers as the target, and each table needs one definition on all of them";
        return Err(Rule::Y1.blocks(ErrorCode::CandidateInvalid, message));
    }
    let nothing = |pair: &Pair<'_>| pair.comparison(Scope::Bulk { old: Ranges::new(), only_these: true });
    let tried = site.compare(&found.method, &Vec::from_iter(pairs.iter().map(nothing))).await;
    match pairs.iter().zip(tried).find_map(|(pair, result)| Some((pair, result.err()?))) {
        Some((pair, code)) => Err(pair.not_compared(code)),
        None => Ok(found),
    }
}

/// A statement or a comparison has failed with this code, or with 0 if there was no answer.
pub(super) fn refused(what: &str, server: &str, code: u32) -> Finding {
    let said = format!("{what} failed on {server} with {}", server_error(code));
    match code {
        0 => Rule::B2.waits(ErrorCode::EndpointUnavailable, format!("{server} did not answer {what}; retrying")),
        164 | 452 => Rule::Y1
            .blocks(ErrorCode::AccessDenied, said)
            .remedied("The profiles of the rebuildUser and of the operator's user must allow changing settings."),
        497 | 516 => Rule::Y1
            .blocks(ErrorCode::AccessDenied, said)
            .remedied("Create the rebuildUser and run the statements that `grants` prints, on every replica."),
        47 => Rule::Y5.blocks(
            ErrorCode::CandidateInvalid,
            format!("{said}; both tables need every column that their TTLs, or the keys of a ReplacingMergeTree, use"),
        ),
        _ => Rule::Y2.waits(ErrorCode::EndpointUnavailable, format!("{said}; retrying")),
    }
}
