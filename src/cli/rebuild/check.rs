//! Words the `diff` with which anybody can check a finished rebuild.

use crate::api::{RebuildRisk, TableRebuild, TableRebuildStatus};
use crate::cli::diff::written;
use crate::cli::printed::shell_word;
use publication_protocol::sql::lexer::has_name;
use std::collections::BTreeSet;

/// Gives none if the new table is meant to lack or to combine some of the old one's rows, in a way that `diff` cannot be told.
pub(super) fn advice(object: &TableRebuild, status: &TableRebuildStatus) -> Option<String> {
    let spec = &object.spec;
    let accepts = |risk: RebuildRisk| spec.accept.contains(&risk);
    let left_out = status.comparison.iter().flat_map(|it| &it.columns_left_out);
    let ignored = BTreeSet::from_iter(spec.columns.keys().chain(&spec.drop_columns).chain(left_out));
    let loses_rows = match &spec.filter {
        Some(filter) => ignored.iter().any(|column| has_name(filter, column)),
        None => accepts(RebuildRisk::LostHistory),
    };
    if spec.backfill.is_some()
        || loses_rows
        || accepts(RebuildRisk::Deduplication)
        || accepts(RebuildRisk::RepeatedRows)
    {
        return None;
    }
    let [old, new] =
        [status.retained_table.as_ref()?, spec.table()].map(|table| written(&spec.database, table));
    let mut command = format!("publication-operator diff {old} {new} --allow-new-rows");
    command.extend(spec.filter.iter().map(|filter| format!(" --where {}", shell_word(filter))));
    command.extend(ignored.iter().map(|column| format!(" --ignore-column {}", shell_word(column))));
    Some(if status.copies.is_empty() {
        format!("\nTo check the rows: {command}")
    } else {
        format!(
            "\nTo list the rows of a copy that the table lacks, or that another copy has replaced, run this with each server's URL: {command} --local"
        )
    })
}
