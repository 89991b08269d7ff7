//! Y-1, Y-9: everything that refuses a rebuild. It only reads, so `plan` runs it too.

use super::failure::{is_about_a_row, is_transient, misfit, refused};
use super::pair::Pair;
use super::site::{Background, Effort, Keys, Question, Site};
use super::{Request, View, query_log};
use crate::admission::activity::Inlets;
use crate::observation::rebuild::{Ends, Look, LookAsk, Server, Table};
use crate::observation::unread::read_failures;
use crate::rebuild::Risk;
use crate::rebuild::chunk::{Chunk, Ranges};
use crate::rebuild::mapping::invalid_expression;
use crate::rebuild::method::{Method, Terms};
use crate::rebuild::storage::Storage;
use crate::rebuild::writers::{Inflow, fires_view, unaccepted};
use crate::sql::parse::TableName;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use crate::types::server_error::server_error;
use std::collections::BTreeMap;

/// Over all shards. The record has an entry for each.
pub(super) const PARTITIONS_MAX: usize = 3_000;
/// The query cache gives it for a function that is not deterministic.
const NOT_DETERMINISTIC: u32 = 704;

/// What a survey has found.
#[derive(Debug)]
pub(super) struct Survey {
    pub(super) method: Method,
    pub(super) feeders: Vec<Vec<(String, String)>>,
    has_buffer: bool,
    /// Each Kafka table, with the tables whose pause it meets first.
    pub(super) consumers: BTreeMap<TableName, Vec<TableName>>,
    /// It stands against a pause, but not against the copy.
    pub(super) unpausable: Option<Finding>,
    /// With the feeding tables.
    pub(super) look: Look,
}

impl Survey {
    /// Those that have to be waited for once these tables are paused.
    pub(super) fn background(&self, is_paused: impl Fn(&TableName) -> bool) -> Background {
        let consumers = self.consumers.iter().filter(|(_, reached)| reached.iter().any(&is_paused));
        Background {
            has_buffer: self.has_buffer,
            consumers: consumers.map(|(table, _)| table.clone()).collect(),
        }
    }
}

/// Fills in the sizes and the writers, also if it refuses.
pub(super) async fn survey(site: &impl Site, request: &Request, view: &mut View) -> Result<Survey, Finding> {
    let (names, activity) = (&request.names, site.activity().await);
    read_failures(&activity.failures).map_or(Ok(()), Err)?;
    let mut ask = LookAsk::of(names);
    let inlets = Inlets::of(ask.target.clone(), &activity.members);
    ask.others = inlets.tables().cloned().collect();
    let look = site.look(&ask).await;
    let copiers = Pair::first_of_groups(&Pair::all(names, &look)?);
    let first = copiers.first().ok_or_else(crate::driver::intent::invariant)?;
    view.bytes = copiers.iter().flat_map(|pair| &pair.tables.old.parts).map(|part| part.bytes).sum();

    let described = site.describe(names).await?;
    let terms = Terms {
        dropped: &request.dropped_columns,
        expressions: &request.expressions,
        deduplicates: request.accepted.contains(&Risk::Deduplication),
    };
    let method = Method::of(first.tables, &described.structures, terms);

    let inflow = Inflow::new(inlets, &look, copiers.len() > 1);
    query_log::flush(site).await?;
    let writers = site.writers(&ask.others).await?;
    let mapping = method.as_ref().ok().map(|it| &it.mapping);
    let clients = inflow.on_clients(writers.as_deref(), mapping);
    let mut tables = inflow.on_consumers(&described.profiles);
    tables.extend(
        mapping.iter().flat_map(|it| inflow.on_forwarders(writers.as_deref().unwrap_or_default(), it)),
    );
    view.writers = (&clients | &tables).into_iter().rev().map(|it| it.text).collect();

    let method = method?;
    view.warnings.clone_from(&method.warnings);
    view.warnings.extend(described.storage.iter().find_map(Storage::drop_warning));
    let partitions: usize = copiers.iter().map(|pair| pair.tables.old.partitions().len()).sum();
    if partitions > PARTITIONS_MAX {
        let message = format!(
            "target: it has {partitions} partitions over all shards, and a rebuild can follow {PARTITIONS_MAX}"
        );
        return Err(Rule::Y2.blocks(ErrorCode::UnsupportedTopology, message));
    }
    described.storage.iter().try_for_each(Storage::check_room)?;
    if described.hides_rows {
        let message = "target: a row policy hides some of its rows from the rebuildUser, so they would be lost; exempt that user";
        return Err(Rule::Y1.blocks(ErrorCode::AccessDenied, message));
    }
    let feeders = inflow.feeders(&request.databases)?;
    // With a manual cutover, a view can be detached or changed just before the switch.
    let unpausable = inflow.unpausable().or(unaccepted(&tables, &request.accepted));
    let against = fires_view(&method.mapping.new.name, &activity)
        .or(unaccepted(&clients, &request.accepted))
        .or(unpausable.clone().filter(|_| !request.manual));
    against.map_or(Ok(()), Err)?;
    Ok(Survey {
        method,
        feeders,
        has_buffer: inflow.has_buffer(),
        consumers: inflow.consumers(),
        unpausable,
        look,
    })
}

/// The survey before the start, when the candidate must be empty and the proof must be able to run.
pub(super) async fn first_survey(
    site: &impl Site,
    request: &Request,
    view: &mut View,
) -> Result<Survey, Finding> {
    let found = survey(site, request, view).await?;
    let pairs = Pair::all(&request.names, &found.look)?;
    view.rows_left = Pair::first_of_groups(&pairs).iter().map(|pair| pair.tables.old.rows()).sum();
    view.bytes_left = view.bytes;
    if let Some((server, new)) = pairs.iter().map(Pair::candidate).find(|(_, new)| new.rows() > 0) {
        let message = format!(
            "candidate: {} has {} rows on {}, and must be empty; create a new table",
            new.name.table,
            new.rows(),
            server.label
        );
        return Err(Rule::Y1.blocks(ErrorCode::CandidateInvalid, message));
    }
    let is_alike = |one: &Pair<'_>, other: &Pair<'_>| {
        (one.group().old == other.group().old) == (one.group().new == other.group().new)
            && one.tables.map(Table::definition) == other.tables.map(Table::definition)
    };
    if !pairs.iter().all(|one| pairs.iter().all(|other| is_alike(one, other))) {
        let message = "candidate: it must replicate between the same servers as the target, and each table needs one definition on all of them";
        return Err(Rule::Y1.blocks(ErrorCode::CandidateInvalid, message));
    }
    for pair in &pairs {
        try_expressions(site, request, &found.method, pair.server).await?;
        try_queries(site, &found.method, pair.server).await?;
    }
    Ok(found)
}

/// Y-1: `spec.columns`, and the defaults of new key columns, must give a row the same value each time.
async fn try_expressions(
    site: &impl Site,
    request: &Request,
    method: &Method,
    server: &Server,
) -> Result<(), Finding> {
    let ask =
        |expression: String| site.ask(method, &server.uuid, Question::Trial(expression), Effort::default());
    for (column, expression) in &request.expressions {
        let Err(code) = ask(expression.clone()).await else { continue };
        // The login or the profile may be at fault.
        ask("1".to_owned()).await.map_err(|code| refused("a query", &server.label, code))?;
        return Err(match code {
            NOT_DETERMINISTIC => invalid_expression(column, "it is not deterministic"),
            _ if is_transient(code) => refused("a query", &server.label, code),
            _ => invalid_expression(
                column,
                &format!("{} refuses it with {}", server.label, server_error(code)),
            ),
        });
    }
    for (column, default) in method.key_defaults() {
        let Err(code) = ask(default).await else { continue };
        let message = format!(
            "candidate: the default of key column {column} is not deterministic, so rows would merge by chance; give its value in spec.columns (--set {column}=…)"
        );
        return Err(match code {
            NOT_DETERMINISTIC => Rule::Y11.blocks(ErrorCode::CandidateInvalid, message),
            _ => refused("a query", &server.label, code),
        });
    }
    Ok(())
}

/// Runs the proof and the scans over no rows, so that a rebuild does not copy for a day to learn that they cannot run.
async fn try_queries(site: &impl Site, method: &Method, server: &Server) -> Result<(), Finding> {
    let mut questions = vec![Question::Source(Chunk::default()), Question::Landed(Ranges::new())];
    if method.counted.is_some() {
        questions.push(Question::Miscounted { ranges: Ranges::new(), alive_at_seconds: 0 });
    }
    for scan in method.scans.iter().cloned() {
        questions.push(Question::Scan {
            scan,
            ranges: Ranges::new(),
            ends: Ends::new(),
            keys: Keys::OfNewRows,
        });
    }
    for question in questions {
        match site.ask(method, &server.uuid, question, Effort::default()).await {
            Ok(_) => {}
            Err(code) if is_about_a_row(code) => {
                return Err(misfit(site, method, server, &Chunk::default(), code).await);
            }
            Err(code) => return Err(refused("the comparison of the two tables", &server.label, code)),
        }
    }
    Ok(())
}
