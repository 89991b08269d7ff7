//! Tells the author about the new definition, and refuses its effects that are easy to overlook (Y-9, Y-11, Y-16).

use super::scene::Scene;
use crate::admission::preflight::columns::uuids_as_text;
use crate::driver::rebuild::port::Process;
use crate::driver::rebuild::request::Request;
use crate::observation::rebuild::{Both, Table};
use crate::rebuild::candidate::mapping::Mapping;
use crate::rebuild::candidate::redesign::deduplication::Windows;
use crate::rebuild::candidate::redesign::difference::{alter_instead, difference};
use crate::rebuild::candidate::redesign::ttl::may_lose_rows;
use crate::rebuild::candidate::redesign::{deduplication, on_every_server, shape_of};
use crate::rebuild::comparison::identity::{Scan, may_revive_rows};
use crate::rebuild::method::Method;
use crate::rebuild::writers::Profile;
use crate::sql::engine::{Engine, EngineName};
use crate::sql::lexer::has_name;
use crate::sql::quoting::identifier;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use std::collections::BTreeSet;

pub(super) fn changes(request: &Request, tables: Both<&Table>) -> Result<Vec<String>, Finding> {
    let (old, new) = (shape_of(&tables.old.create_query)?, shape_of(&tables.new.create_query)?);
    let table = on_every_server(tables.old, &request.names.cluster);
    let mut lines = difference(&old, &new);
    if !request.flow.has_work_of_its_own() {
        lines.extend(alter_instead(&table, &old, &new));
    }
    Ok(lines)
}

pub(super) fn check_ttl(request: &Request, mapping: &Mapping) -> Result<(), Finding> {
    if request.accepted.contains(&Risk::LostHistory) || !may_lose_rows(mapping) {
        return Ok(());
    }
    let field = if request.definition.is_some() { "definition" } else { "candidate" };
    let message = format!(
        "{field}: its TTL may delete rows that the target keeps; add LostHistory to spec.accept if you mean that"
    );
    Err(Rule::Y16.blocks(ErrorCode::RowCountMismatch, message).unless_accepted(Risk::LostHistory))
}

/// It fails if the new table turns the deduplication of inserts on or off unasked, and otherwise gives a warning about that.
pub(super) fn check_windows(
    request: &Request,
    tables: Both<&Table>,
    servers: &[Profile],
) -> Result<Option<String>, Finding> {
    let windows = tables.map(Windows::of);
    servers
        .iter()
        .try_for_each(|server| deduplication::check(&windows, &server.windows, &request.accepted))?;
    Ok(servers.iter().find_map(|server| deduplication::warning(&windows, &server.windows)))
}

/// Gives the method a scan for rows that would come back in a plain MergeTree. It fails if no scan can find them.
pub(super) fn guard_replaced_rows(request: &Request, method: &mut Method) -> Result<(), Finding> {
    if request.accepted.contains(&Risk::RepeatedRows)
        || method.runs_views()
        || !may_revive_rows(&method.mapping)
    {
        return Ok(());
    }
    let scan = Scan::of_revived_rows(&method.mapping).filter(|_| method.keeps_rows_in_place());
    let message = "candidate: if a sorting key has rows in several partitions, a MergeTree shows those that FINAL hides; \
        change the engine in a rebuild of its own that keeps the columns of both keys, or add RepeatedRows to spec.accept";
    method.scans.push(scan.ok_or_else(|| {
        Rule::Y11.blocks(ErrorCode::RowCountMismatch, message).unless_accepted(Risk::RepeatedRows)
    })?);
    Ok(())
}

/// A Distributed table that has a new UUID column as String must change after the switch. If it changed first, ClickHouse would refuse its
/// inserts into a FixedString, and store them in a String with another spelling. This gives a warning once accepted (Y-9).
pub(super) fn check_distributed(scene: &Scene<'_, impl Process>) -> Result<Option<String>, Finding> {
    let (mut columns, mut afterwards) = (BTreeSet::new(), BTreeSet::new());
    let is_above = |it: &&Table| {
        it.engine.is_distributed() && scene.inlets.after(&it.name).any(|to| scene.inlets.is_end(to))
    };
    for pair in scene.pairs()? {
        for above in pair.server.tables.iter().filter(is_above) {
            for column in uuids_as_text(&above.create_query, pair.tables.map(|it| it.create_query.as_str())) {
                afterwards.insert(after_the_switch(above, &column, &scene.request.names.cluster));
                columns.insert(column);
            }
        }
    }
    if columns.is_empty() {
        return Ok(None);
    }
    let afterwards = Vec::from_iter(afterwards).join(" ");
    if scene.request.accepted.contains(&Risk::ChangedColumns) {
        return Ok(Some(format!(
            "after the switch: {afterwards} readers get UUIDs with dashes from the switch on"
        )));
    }
    let conversions = Vec::from_iter(columns.iter().map(|it| format!("--set {it}={it}"))).join(" ");
    let message = format!(
        "candidate: a Distributed table has {} as String, and must keep that type until the switch, or its inserts would fail or change. \
         (1) Check that writers send only UUIDs, because any other text will fail and stop its queue. Readers will get them with dashes, \
         and functions such as uniq() fail while the types differ. \
         (2) Rebuild with ChangedColumns in spec.accept, and with the conversion in spec.columns: {conversions} \
         (3) After the switch: {afterwards}",
        Vec::from_iter(columns).join(", ")
    );
    Err(Rule::Y9.blocks(ErrorCode::DependentsPresent, message).unless_accepted(Risk::ChangedColumns))
}

fn after_the_switch(above: &Table, column: &str, cluster: &str) -> String {
    if Engine::parse(&above.engine_full).arguments.get(3).is_some_and(|key| has_name(key, column)) {
        let (database, table) = (&above.name.database, &above.name.table);
        return format!(
            "leave {column} a String in {database}.{table}, because its sharding key would select other shards for a UUID;"
        );
    }
    format!("ALTER TABLE {} MODIFY COLUMN {} UUID;", on_every_server(above, cluster), identifier(column))
}
