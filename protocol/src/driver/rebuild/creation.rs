//! Creates the candidate of a rebuild whose spec names none, and drops it if the rebuild ends without a switch (Y-16).

use super::failure::{done, refused, result_of};
use super::pair::{Pair, table_on};
use super::port::{NewTable, Queries, Rows, Statement, Statements, Tables, TextOf};
use super::reader::{NOT_DETERMINISTIC, Reader};
use super::request::Request;
use super::run::Run;
use super::settings::LATE_MS;
use super::stop::{Step, Stop, waits};
use super::survey::{changes_a_query, check_copies};
use crate::driver::intent::invariant;
use crate::observation::rebuild::{Server, SnapshotRequest, Table, TableSnapshot};
use crate::rebuild::candidate::redesign::difference::{difference, own_elements};
use crate::rebuild::candidate::redesign::limits::{
    OWN_CANDIDATE, check_keys, check_origin, check_settings, new_functions,
};
use crate::rebuild::candidate::redesign::{Redesign, Refusal, invalid, shape_of};
use crate::rebuild::method::Method;
use crate::record::rebuild::{Conversion, Creation, Origin, Rebuild, Stage};
use crate::sql::engine::Engine;
use crate::sql::parse::TableName;
use crate::sql::quoting::literal;
use crate::sql::secrets::{self, Secret};
use crate::sql::shape::Shape;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::{FenceToken, Names};
use crate::types::rule::Rule;
use crate::types::server_error::QueryError::{Code, NoAnswer};
use crate::types::server_error::{QueryError, SYNTAX_ERROR};
use std::collections::BTreeSet;

const SEE_THE_LOG: &str =
    "for the server's message, try the CREATE on a test server, or see system.query_log";

/// Decides what to create, or refuses the definition. It only reads.
pub(super) async fn prepare(
    port: &(impl Tables + Rows),
    request: &Request,
    redesign: &Redesign,
) -> Result<Creation, Finding> {
    let snapshot = definitions(port, &request.names).await?;
    match request.flow.origin {
        Origin::Copies => check_copies(port, &request.names, &snapshot).await?,
        Origin::Target | Origin::Views(_) => {}
    }
    let targets = targets(&request.names, &snapshot)?;
    let &(server, target) = targets.first().ok_or_else(invariant)?;
    let reader = Reader { port, method: &Method::default(), server };
    let wrong = |why: String| invalid(&redesign.fields(Into::into), &why);

    check_request(request, &snapshot, target)?;
    changes_a_query(port, request).await?;
    let old = shape_of(&target.create_query)?;
    let draft = redesign.draft(&old, &request.dropped_columns).map_err(Refusal::finding)?;
    if let Some(Secret { function, .. }) = secrets::find(&draft).first() {
        return Err(wrong(format!(
            "it has a password or a key in {function}(), which the query log and Keeper would show; {OWN_CANDIDATE}"
        )));
    }
    let printed = reader.ask().text(TextOf::Formatted(draft.clone())).await.map_err(|error| match reader
        .refused(error)
    {
        why if why.code != ErrorCode::CapabilityMissing => why,
        _ => wrong(format!(
            "ClickHouse cannot parse it as one CREATE TABLE: {error}; {}",
            hint(port, redesign, &draft)
        )),
    })?;
    let mut new = redesign.shape(&printed.unwrap_or_default()).map_err(Refusal::finding)?;

    check_origin(redesign, &new, target).map_err(Refusal::finding)?;
    check_keys(&new).map_err(wrong)?;
    follow_storage_policy(&reader, target, &old, &mut new).await?;
    check_settings(&old, &new).map_err(wrong)?;
    for function in new_functions(&old, &new).map_err(wrong)? {
        match reader.try_function(&function).await {
            Err(NOT_DETERMINISTIC) => {
                return Err(wrong(format!(
                    "a new expression calls {function}(), which is not deterministic; use only the row's columns, or {OWN_CANDIDATE}"
                )));
            }
            // This is a keyword, or a function with a syntax of its own.
            Ok(()) | Err(Code(SYNTAX_ERROR)) => {}
            Err(error) => return Err(reader.refused(error)),
        }
    }
    new.keep_deduplication_of(&old);
    match request.flow.origin {
        Origin::Copies if old.is_replicated => new.is_replicated = true,
        Origin::Copies => {
            let configuration = port.configurations().await?.remove(&server.uuid).ok_or_else(invariant)?;
            new.replicate(&configuration.plain_window);
        }
        Origin::Target | Origin::Views(_) => {}
    }
    Ok(like(port, &old, new, &targets).await)
}

/// Decides on a table with the definition `new`, beside these tables with the definition `old`.
pub(super) async fn like(
    port: &impl Tables,
    old: &Shape,
    mut new: Shape,
    tables: &[(&Server, &Table)],
) -> Creation {
    let needed = |table: &Shape| Engine::parse(table.get("ENGINE =")).settings_for_a_copy(&table.sql());
    for setting in needed(&new) {
        if needed(old).contains(&setting) && port.has_table_setting(setting).await {
            new.add_setting(setting, "1");
        }
    }
    Creation {
        uuid: random_uuid(port),
        definition: new.sql(),
        is_replicated: new.is_replicated,
        target_designs: tables.iter().map(|(_, table)| table.design()).collect(),
    }
}

pub(super) fn random_uuid(port: &impl Tables) -> String {
    let hex = FenceToken::draw(&port.random()).to_string();
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}

/// Says where the server has found the mistake, or else how to find out.
fn hint(port: &impl Rows, redesign: &Redesign, draft: &str) -> String {
    port.clue().and_then(|it| it.explain(redesign, draft)).unwrap_or_else(|| SEE_THE_LOG.to_owned())
}

/// If only one of the definitions names the policy that the target has by default, the new one follows the target's.
async fn follow_storage_policy(
    reader: &Reader<'_, impl Rows>,
    target: &Table,
    old: &Shape,
    new: &mut Shape,
) -> Result<(), Finding> {
    const POLICY: &str = "storage_policy";
    match (old.settings().get(POLICY), new.settings().get(POLICY)) {
        (Some(own), None) if own == "'default'" => new.add_setting(POLICY, own),
        (None, Some(named)) => {
            let used = reader
                .ask()
                .text(TextOf::StoragePolicy(target.name.clone()))
                .await
                .map_err(|it| reader.refused(it))?;
            if used.is_some_and(|it| literal(&it) == *named) {
                new.remove_setting(POLICY);
            }
        }
        _ => {}
    }
    Ok(())
}

/// Refuses what no definition can make right.
fn check_request(request: &Request, snapshot: &TableSnapshot, target: &Table) -> Result<(), Finding> {
    let names = &request.names;
    if let Some(advice) = target.name_instead() {
        return Err(Rule::Y16.blocks(ErrorCode::TargetInvalid, format!("target: {advice}")));
    }
    if !request.expressions.is_empty() {
        let why = "a repeated object would convert the values a second time; give spec.candidate, or run --set with your own ClickHouse login";
        return Err(invalid("columns", why));
    }
    let mut tables = snapshot.servers.iter().flat_map(|it| &it.tables);
    match tables.find_map(|it| it.failed_audit(&names.target, &names.cluster)) {
        // A backfill or a rebalance never ends as unchanged, and may be the repair.
        Some(why) if !request.flow.has_work_of_its_own() => {
            Err(Rule::Y8.blocks(ErrorCode::IdentityDrift, format!("target: {why}")))
        }
        _ => Ok(()),
    }
}

async fn definitions(port: &impl Tables, names: &Names) -> Result<TableSnapshot, Finding> {
    port.snapshot(&SnapshotRequest::without_parts(names, Vec::new())).await.whole()
}

fn targets<'a>(names: &Names, snapshot: &'a TableSnapshot) -> Result<Vec<(&'a Server, &'a Table)>, Finding> {
    snapshot.servers.iter().map(|server| Ok((server, table_on(server, names, &names.target)?))).collect()
}

fn candidate(names: &Names) -> TableName {
    TableName { database: names.database.clone(), table: names.candidate.clone() }
}

/// Sends the CREATE to each server that lacks the table. Once all have it, this says whether there is anything to rebuild.
pub(super) async fn create(run: &mut Run<'_, impl Statements + Rows>, creation: &Creation) -> Step<bool> {
    let (request, table) = (run.request, candidate(&run.request.names));
    let snapshot = definitions(run.port, &request.names).await?;
    let mut lacking = targets(&request.names, &snapshot)?;
    lacking.retain(|(server, _)| server.named(&table).is_none());
    let Some(&(server, target)) = lacking.first() else {
        return has_work(run, &Pair::all(&request.names, &snapshot)?).await;
    };
    if target.in_replicated_database {
        if lacking.len() < snapshot.servers.len() {
            return Err(
                waits(Rule::Y16, format!("waiting for {} to create the candidate", server.label)).into()
            );
        }
        lacking.truncate(1);
    }
    let mut orders = Vec::new();
    for (server, target) in &lacking {
        orders.push(run.journal.order(&server.uuid, Statement::Create(new_table(&table, creation, target)?)));
    }
    run.save().await?;
    // The pass may be dropped before the answers come, and a late CREATE must not follow the DROP.
    let late_until_ms = *run.late_until_ms;
    *run.late_until_ms = run.now_ms() + LATE_MS;
    let results = Vec::from_iter(run.journal.send(orders).await?.into_iter().map(result_of));
    if !results.contains(&Err(NoAnswer)) {
        *run.late_until_ms = late_until_ms;
    }
    for ((server, _), result) in lacking.iter().zip(results) {
        result.map_err(|error| not_created(run.port, request, server, error))?;
    }
    Err(Stop::Later(0, None))
}

pub(super) fn new_table(name: &TableName, creation: &Creation, target: &Table) -> Result<NewTable, Finding> {
    let (old, mut new) = (shape_of(&target.create_query)?, shape_of(&creation.definition)?);
    new.is_replicated = creation.is_replicated;
    let engine = Engine::of_table(&target.engine_full, &target.uuid);
    Ok(NewTable {
        name: name.clone(),
        is_view: false,
        uuid: (!target.in_replicated_database).then(|| creation.uuid.clone()),
        definition: new.sql_beside(&engine, target.in_replicated_database),
        target: target.name.clone(),
        flattens_nested: old.flattens_nested(),
        has_new_elements: own_elements(&new, &old).next().is_some(),
        has_new_ttl: !old.has_ttls_of(&new),
    })
}

fn not_created(port: &impl Rows, request: &Request, server: &Server, error: QueryError) -> Stop {
    let why = refused("the CREATE of the candidate", &server.label, error);
    match (why.code, &request.definition) {
        (ErrorCode::AccessDenied, _) if request.flow.origin.unites_copies() => Stop::Wait(why.remedied(
            "The rebuildUser may not create tables. The platform team allows that with the statements that `grants --replicate` prints.",
        )),
        (ErrorCode::AccessDenied, _) => Stop::Wait(why.remedied(
            "The rebuildUser may not create tables. The platform team allows that with the statements that `grants --rebuild-creates` prints. Or create the candidate with your own ClickHouse login.",
        )),
        (ErrorCode::CapabilityMissing, _) if request.flow.origin.unites_copies() => {
            let message = format!(
                "replicate: {} refuses the replicated table with {error}; each server needs the macro shard, and a value of the macro replica that no other of its shard has",
                server.label
            );
            Stop::Fail(Rule::Y21.blocks(ErrorCode::CandidateInvalid, message))
        }
        (ErrorCode::CapabilityMissing, Some(redesign)) => {
            let why = format!("{} refuses the table with {error}; {}", server.label, hint(port, redesign, ""));
            Stop::Fail(invalid(&redesign.fields(Into::into), &why))
        }
        _ => Stop::Wait(why),
    }
}

async fn has_work(run: &Run<'_, impl Statements + Rows>, pairs: &[Pair<'_>]) -> Step<bool> {
    let mut differs = changes_a_query(run.port, run.request).await?;
    for Pair { server, tables } in pairs {
        if !is_own(&run.record, tables.new) {
            let message = format!(
                "candidate: another table has its name on {}; create a new TableRebuild",
                server.label
            );
            return Err(Stop::Fail(Rule::Y16.blocks(ErrorCode::CandidateInvalid, message)));
        }
        let (old, new) = (shape_of(&tables.old.create_query)?, shape_of(&tables.new.create_query)?);
        differs |= !difference(&old, &new).is_empty() || old.has_any(&run.request.dropped_columns);
    }
    if let Some(why) = super::repeat::refusal(&run.journal, run.request, differs).await? {
        return Err(Stop::Fail(why));
    }
    let Request { flow, queries, filter, .. } = run.request;
    Ok(differs || (flow.has_work_of_its_own() && queries.is_empty()) || filter.is_some())
}

/// The definition was made from the target's and checked against it, so the switch would undo a later ALTER.
pub(super) fn check_unaltered(creation: &Creation, pairs: &[Pair<'_>]) -> Step<()> {
    if BTreeSet::from_iter(pairs.iter().map(|it| it.tables.old.design())) == creation.target_designs {
        return Ok(());
    }
    let message = "target: it was altered after the candidate was created; start the rebuild again";
    Err(Stop::Fail(Rule::Y3.blocks(ErrorCode::IdentityDrift, message)))
}

/// A Replicated database chooses the UUID itself. Until the record has that, the name decides, because no EXCHANGE can have used it.
fn is_own(record: &Rebuild, candidate: &Table) -> bool {
    match (&record.conversion, &record.creation) {
        (Some(Conversion { linked: Some(_), .. }), _) => false,
        (Some(_), _) if record.stage == Stage::Ended => false,
        (Some(Conversion { table: creation, .. }), _) | (None, Some(creation)) => {
            candidate.in_replicated_database || candidate.uuid == creation.uuid
        }
        (None, None) => record.owns_candidate && record.uuids.new.contains(&candidate.uuid),
    }
}

/// The table that the rebuild creates in its present phase.
fn created(record: &Rebuild) -> TableName {
    if record.conversion.is_some() { record.names.target_name() } else { candidate(&record.names) }
}

/// The servers that must get a DROP for the table that this rebuild has created.
pub(super) fn holders<'a>(record: &Rebuild, snapshot: &'a TableSnapshot) -> Vec<&'a Server> {
    let mut found = snapshot.among(&[created(record)]);
    // If its name holds another table anywhere, somebody has exchanged tables by hand, and its replicas may be in use.
    if !found.iter().all(|(_, it)| is_own(record, it)) {
        return Vec::new();
    }
    if found.iter().any(|(_, it)| it.in_replicated_database) {
        found.truncate(1);
    }
    found.into_iter().map(|(server, _)| server).collect()
}

/// Sends the DROP to these servers.
pub(super) async fn drop_on(run: &Run<'_, impl Statements>, servers: &[&Server]) -> Step<()> {
    let order = |it: &&Server| run.journal.order(&it.uuid, Statement::Drop(created(&run.record)));
    for (server, outcome) in servers.iter().zip(run.journal.send(servers.iter().map(order).collect()).await?)
    {
        done("the DROP of the candidate", &server.label, outcome)?;
    }
    Ok(())
}
