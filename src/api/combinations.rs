//! Decides which changes one rebuild can combine, for `plan`. The CRD has its own rules for the API server.

use super::{RebuildDefinition, TableRebuildSpec};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;

/// Gives the changes that cannot go with this one. Each has the name of its option, and each pair is listed once.
fn excluded_by(change: &str) -> impl Iterator<Item = &'static str> {
    let others = match change {
        "definition" => "order_by partition_by engine",
        "where" => "rebalance",
        "backfill" => "set rebalance",
        "replicate" => "order_by partition_by engine definition drop_column set where backfill rebalance",
        _ => "",
    };
    others.split_whitespace()
}

/// Whether the spec has the field that this option sets.
fn has(spec: &TableRebuildSpec, change: &str) -> bool {
    let definition = spec.definition.as_ref();
    match change {
        "order_by" => definition.is_some_and(|it| it.order_by.is_some()),
        "partition_by" => definition.is_some_and(|it| it.partition_by.is_some()),
        "engine" => definition.is_some_and(|it| it.engine.is_some()),
        // An empty definition describes a whole table too.
        "definition" => definition.is_some_and(|it| it.sql.is_some() || *it == RebuildDefinition::default()),
        "drop_column" => !spec.drop_columns.is_empty(),
        "set" => !spec.columns.is_empty(),
        "where" => spec.filter.is_some(),
        "backfill" => spec.backfill.is_some(),
        "rebalance" => spec.rebalance.is_some(),
        "replicate" => spec.replicate.is_some(),
        _ => false,
    }
}

/// Gives the first objection to a spec that no API server has seen.
pub(crate) fn check(spec: &TableRebuildSpec) -> Result<(), Finding> {
    let clashes = |change| has(spec, change) && excluded_by(change).any(|other| has(spec, other));
    let is_implied = spec.candidate.is_none()
        && (spec.to_table.is_some()
            || ["backfill", "rebalance", "where", "replicate"].iter().any(|change| has(spec, change)));
    let (rule, message) = if clashes("replicate") {
        (
            Rule::Y21,
            "replicate: nothing else changes; leave out definition, columns, dropColumns, where, backfill and rebalance",
        )
    } else if spec.candidate.is_some() == spec.definition.is_some() && !is_implied {
        (Rule::Y16, "definition: give either definition, or a candidate that you have created")
    } else if clashes("definition") {
        (Rule::Y16, "definition: sql describes the whole table; leave out orderBy, partitionBy and engine")
    } else if clashes("where") {
        (Rule::Y18, "where: a rebalance moves every row; filter the rows with a rebuild of its own")
    } else if clashes("backfill") {
        (
            Rule::Y12,
            "backfill: the views give the rows their values and their shard; leave out columns and rebalance",
        )
    } else if spec.to_table.is_some() && (spec.candidate.is_some() || has(spec, "set")) {
        (
            Rule::Y23,
            "toTable: the table does not exist yet; leave out candidate and columns, and use definition",
        )
    } else if spec.changes_views() && has(spec, "where") {
        (Rule::Y22, "where: a new query selects its own rows; put the condition into the query")
    } else if spec.max_threads.is_some_and(|threads| !(1..=1024).contains(&threads)) {
        (Rule::Y1, "maxThreads: give 1 to 1024")
    } else {
        return Ok(());
    };
    Err(rule.blocks(ErrorCode::SpecInvalid, message))
}
