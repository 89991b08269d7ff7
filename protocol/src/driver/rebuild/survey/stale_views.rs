//! Finds the rollups that would no longer agree with a target whose rows change, because a rebuild runs no view (N-10).

use super::scene::{Scene, listed};
use crate::driver::rebuild::port::Tables;
use crate::observation::rebuild::{SnapshotRequest, Table};
use crate::rebuild::method::Method;
use crate::rebuild::table::expression::{bare, reads, selects};
use crate::rebuild::table::query::text_of;
use crate::sql::table::column::Column;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;

/// Gives the method a warning that names them. It refuses unless `StaleViews` is accepted, or a plain rebuild has begun.
pub(super) async fn check(
    scene: &Scene<'_, impl Tables>,
    method: &mut Method,
    has_begun: bool,
) -> Result<(), Finding> {
    let request = scene.request;
    let unfired = "views that read the table are not fired, so these may need a backfill next";
    let Some(warning) = listed(unfired, &scene.inlets.fed_by_end()) else { return Ok(()) };
    let (rule, field) = if request.flow.origin.replaces_the_targets_rows() {
        (Rule::Y12, "backfill")
    } else if request.filter.is_some() {
        (Rule::N10, "where")
    } else if a_view_reads_a_converted_column(scene, &method.mapping.old.columns).await? {
        (Rule::N10, "columns")
    } else {
        return Ok(());
    };
    let message = format!("{field}: {warning}; add StaleViews to spec.accept");
    method.warnings.push(warning);
    if request.accepted.contains(&Risk::StaleViews) || (has_begun && rule == Rule::N10) {
        return Ok(());
    }
    Err(rule.blocks(ErrorCode::DependentsPresent, message).unless_accepted(Risk::StaleViews))
}

async fn a_view_reads_a_converted_column(
    scene: &Scene<'_, impl Tables>,
    columns: &[Column],
) -> Result<bool, Finding> {
    let (names, expressions) = (&scene.request.names, &scene.request.expressions);
    let is_converted = |column: &Column| {
        expressions
            .get(&column.name)
            .is_some_and(|expression| bare(expression).as_ref() != Some(&column.name))
    };
    if !columns.iter().any(is_converted) {
        return Ok(false);
    }
    let views = Vec::from_iter(scene.inlets.graph.routes_from(&names.target_name()).cloned());
    let snapshot =
        scene.port.snapshot(&SnapshotRequest::without_parts(names, views.clone())).await.whole()?;
    let changes = |column: &Column| {
        is_converted(column)
            || (column.is_alias() && reads(&column.default, columns).into_iter().any(is_converted))
    };
    let reads_one = |view: &Table| {
        text_of(&view.create_query).is_none_or(|text| selects(text, columns).into_iter().any(changes))
    };
    Ok(snapshot.among(&views).into_iter().any(|(_, view)| reads_one(view)))
}
