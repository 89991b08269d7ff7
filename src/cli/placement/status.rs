//! `status` of a TablePlacement. ClickHouse is not asked.

use super::{get, named, until};
use crate::api::{ConditionType, TablePlacement, TablePlacementStatus, is_true};
use crate::cli::failure::Failure;
use crate::cli::output::{Format, put, tell};
use crate::planner::placement::replicas;
use crate::presentation::pages::{find, remedy};
use crate::presentation::text::{columns, wrapped};
use kube::{Api, ResourceExt};
use serde::Serialize;

const WIDTH: usize = 110;

/// One object.
#[derive(Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct View {
    /// Namespace and name.
    placement: String,
    /// Database and name.
    table: String,
    /// The status describes the present spec.
    pub(super) current: bool,
    #[serde(flatten)]
    pub(super) status: TablePlacementStatus,
}

impl View {
    pub(super) fn of(object: &TablePlacement) -> Self {
        let status = object.status.clone().unwrap_or_default();
        Self {
            placement: format!("{}/{}", object.namespace().unwrap_or_default(), object.name_any()),
            table: format!("{}.{}", object.spec.database, object.spec.table),
            current: status.observed_generation.is_some()
                && status.observed_generation == object.metadata.generation,
            status,
        }
    }

    pub(super) fn is(&self, condition: ConditionType) -> bool {
        self.current && is_true(&self.status.conditions, condition)
    }

    pub(super) fn is_settled(&self) -> bool {
        self.is(ConditionType::Ready) && self.status.transition != Some(true)
    }

    pub(super) fn screen(&self) -> String {
        let status = &self.status;
        let mut out = format!("{}: the replicas of {}\n", self.placement, self.table);
        if !self.current {
            out.push_str("  The operator has not seen this spec yet.\n");
        }
        let facts = [
            ("transition", status.transition.map(|open| if open { "open" } else { "none" }.to_owned())),
            (
                "to fetch",
                status.bytes_to_fetch.filter(|bytes| *bytes > 0).map(|bytes| format!("{bytes} bytes")),
            ),
            ("operation", status.operation_id.clone()),
            ("evidence", status.evidence_digest.clone()),
        ];
        let facts: Vec<_> =
            facts.into_iter().filter_map(|(name, value)| Some([name.to_owned(), value?])).collect();
        out.push_str(&columns("  ", &facts));
        out.push_str(&replicas(&status.holders, &status.wanted, &status.surplus));
        if let Some(error) = &status.error {
            out.push_str(&format!("\n{}\n{}", error.code, wrapped("  ", &error.message, WIDTH)));
            if let Some(remedy) = error.remedy.clone().or_else(|| find(&error.code).map(remedy)) {
                out.push_str(&wrapped("  ", &format!("-> {remedy}"), WIDTH));
            }
        }
        if !status.conditions.is_empty() {
            let heading = ["TYPE", "STATUS", "REASON", "MESSAGE"].map(str::to_owned);
            let rows = status
                .conditions
                .iter()
                .map(|c| [&c.type_, &c.status, &c.reason, &c.message].map(Clone::clone));
            out.push_str("\nConditions\n");
            out.push_str(&columns("  ", &std::iter::once(heading).chain(rows).collect::<Vec<_>>()));
        }
        out
    }
}

/// Prints the status. With `watch` it prints each change too, until the table is where the spec wants it.
///
/// False if a bare name is not that of a TablePlacement which the caller may read.
pub(in crate::cli) async fn show(
    api: &Api<TablePlacement>,
    name: &str,
    output: Format,
    watch: bool,
) -> Result<bool, Failure> {
    let (name, is_meant) = named(name).map_or((name, false), |name| (name, true));
    let object = match get(api, name).await {
        Err(_) if !is_meant => return Ok(false),
        found => found?,
    };
    if !watch {
        return tell(&View::of(&object), output, View::screen).map(|()| true);
    }
    let mut shown: Option<View> = None;
    until(api, name, |object| {
        let view = View::of(object);
        if shown.as_ref() != Some(&view) {
            let between = match output {
                Format::Table if shown.is_some() => "\n",
                Format::Yaml => "---\n",
                _ => "",
            };
            put(between)?;
            tell(&view, output, View::screen)?;
        }
        Ok(shown.insert(view).is_settled().then_some(true))
    })
    .await
}
