//! `tables`: one row for each target, from the publications and sets in Kubernetes, and one for its last rebuild. ClickHouse is not asked.

use super::access::Access;
use super::exit::{block_on, could_not_tell};
use super::failure::Failure;
use super::output::{Format, tell};
use super::shared::SharedOptions;
use super::target::{self, Table};
use super::{named, rebuild};
use crate::api::{ClusterPublication, Outcome, RebuildPhase, TableRebuild};
use crate::environment::kube_now;
use crate::presentation::text::columns;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use publication_protocol::types::cause::FindingCause;
use serde::Serialize;
use std::collections::BTreeSet;
use std::process::ExitCode;

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    #[arg(namespace_option())]
    namespace: Option<String>,
    /// Read the publications of every namespace.
    #[arg(short = 'A', long)]
    all_namespaces: bool,
    #[arg(output_option())]
    output: Format,
    #[command(flatten)]
    access: Access,
}

#[derive(Debug, Serialize)]
struct Tables {
    /// None stands for all.
    namespace: Option<String>,
    tables: Vec<Row>,
    rebuilds: Vec<Rebuild>,
}

/// A table's running rebuild, or else its newest.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Rebuild {
    #[serde(flatten)]
    table: Table,
    #[serde(flatten)]
    last: Last,
    /// It is the name of the command that starts such a rebuild.
    kind: &'static str,
    phase: RebuildPhase,
    suspended: bool,
    rows_copied: i64,
    rows_left: i64,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    #[serde(flatten)]
    table: Table,
    /// These three describe the last publication that succeeded.
    rows: Option<i64>,
    published_at: Option<Time>,
    rollback: bool,
    retained: Vec<String>,
    leftover_candidates: BTreeSet<String>,
    last_publication: Last,
    /// The last publication only waits for its rebuild, so its error code is no sign of trouble.
    #[serde(skip)]
    awaits_rebuild: bool,
}

/// The newest publication or rebuild, however it ends.
#[derive(Debug, Serialize)]
struct Last {
    namespace: String,
    name: String,
    outcome: Option<Outcome>,
    /// The error code.
    code: Option<String>,
}

pub(super) fn main(args: &Args) -> ExitCode {
    let told = block_on(show(args));
    told.map_or_else(|error| could_not_tell(&error), |()| ExitCode::SUCCESS)
}

async fn show(args: &Args) -> Result<(), Failure> {
    let (client, namespace) = args.access.connect(args.namespace.as_ref()).await?;
    let namespace = (!args.all_namespaces).then_some(namespace);
    let objects = named::all(&client, namespace.as_deref()).await?;
    let rebuilds = named::rebuilds(&client, namespace.as_deref()).await?;
    let now = kube_now();
    tell(&Tables::new(namespace, objects, &rebuilds, &now), args.output, |tables| tables.screen(&now))
}

impl Tables {
    fn new(
        namespace: Option<String>,
        objects: Vec<ClusterPublication>,
        rebuilds: &[TableRebuild],
        now: &Time,
    ) -> Self {
        let tables = target::by_table(objects).into_iter();
        let rebuilt = Table::all(&[], rebuilds);
        let latest =
            rebuilt.iter().filter_map(|table| table.latest_rebuild(rebuilds)).map(Rebuild::of).collect();
        Self {
            namespace,
            rebuilds: latest,
            tables: tables.filter_map(|(table, own)| Row::new(table, &own, rebuilds, now)).collect(),
        }
    }

    fn screen(&self, now: &Time) -> String {
        let heading = [
            "NAMESPACE",
            "TABLE",
            "CLUSTER",
            "ROWS",
            "AGE",
            "RETAINED",
            "LEFTOVER",
            "LAST OUTCOME",
            "LAST PUBLICATION",
        ];
        let of_rebuilds = [
            "NAMESPACE",
            "TABLE",
            "CLUSTER",
            "KIND",
            "PHASE",
            "ROWS COPIED",
            "ROWS LEFT",
            "OUTCOME",
            "LAST REBUILD",
        ];
        let lists = [
            self.list(heading, self.tables.iter().map(|row| row.cells(now))),
            self.list(of_rebuilds, self.rebuilds.iter().map(Rebuild::cells)),
        ];
        match (&self.namespace, &lists) {
            (None, [None, None]) => "No namespace has a publication or a rebuild.".to_owned(),
            (Some(namespace), [None, None]) => {
                format!(
                    "Namespace {namespace} has no publication or rebuild. Choose another with -n, or all with -A."
                )
            }
            _ => Vec::from_iter(lists.into_iter().flatten()).join("\n"),
        }
    }

    /// Gives None if there is no row. The first column is shown only for all namespaces.
    fn list(&self, heading: [&str; 9], rows: impl Iterator<Item = [String; 9]>) -> Option<String> {
        let rows = Vec::from_iter(std::iter::once(heading.map(str::to_owned)).chain(rows));
        (rows.len() > 1).then(|| match self.namespace {
            None => columns("", &rows),
            Some(_) => columns("", &Vec::from_iter(rows.into_iter().map(|[_, rest @ ..]| rest))),
        })
    }
}

impl Last {
    /// `open` is the word for an object that has no outcome yet.
    fn outcome_or(&self, open: &'static str) -> String {
        let code = self.code.as_ref().map(|code| format!(" ({code})")).unwrap_or_default();
        format!("{}{code}", self.outcome.map_or(open, Into::into))
    }
}

impl Rebuild {
    fn of(object: &TableRebuild) -> Self {
        let status = object.status.clone().unwrap_or_default();
        Self {
            table: Table::of_rebuild(object),
            last: Last {
                namespace: object.namespace().unwrap_or_default(),
                name: object.name_any(),
                outcome: status.outcome,
                code: status.error.map(|error| error.code),
            },
            kind: rebuild::tasks::command_of(&object.spec),
            phase: status.phase.unwrap_or_default(),
            suspended: object.spec.suspend,
            rows_copied: status.rows_copied.unwrap_or(0),
            rows_left: status.rows_left.unwrap_or(0),
        }
    }

    fn cells(&self) -> [String; 9] {
        [
            self.last.namespace.clone(),
            self.table.name(),
            self.table.cluster.clone(),
            self.kind.to_owned(),
            self.phase.to_string(),
            self.rows_copied.to_string(),
            self.rows_left.to_string(),
            self.last.outcome_or(if self.suspended { "Suspended" } else { "Running" }),
            self.last.name.clone(),
        ]
    }
}

impl Row {
    fn new(
        table: Table,
        objects: &[ClusterPublication],
        rebuilds: &[TableRebuild],
        now: &Time,
    ) -> Option<Self> {
        let (newest, published) = (target::newest(objects)?, target::published(objects));
        let (status, live) = (newest.status.as_ref(), published.last());
        let retained = live.iter().flat_map(|(_, status)| &status.retained).filter(|kept| kept.until > *now);
        let cause = status
            .filter(|it| it.outcome.is_none())
            .and_then(|it| it.cause.as_ref()?.parse::<FindingCause>().ok());
        Some(Self {
            table,
            rows: target::rows(&published).or_else(|| rebuilt_rows(live?.0, rebuilds)),
            published_at: live.and_then(|(_, status)| status.dispatch_time.clone()),
            rollback: live.is_some_and(|(object, _)| object.spec.restore.is_some()),
            retained: retained.map(|kept| kept.table.clone()).collect(),
            leftover_candidates: leftover(objects),
            last_publication: Last {
                namespace: newest.namespace().unwrap_or_default(),
                name: named::shown(newest),
                outcome: status.and_then(|status| status.outcome),
                code: status.and_then(|status| status.error.as_ref()).map(|error| error.code.clone()),
            },
            awaits_rebuild: matches!(cause, Some(FindingCause::AwaitsCopy | FindingCause::AwaitsPause)),
        })
    }

    fn cells(&self, now: &Time) -> [String; 9] {
        let last = &self.last_publication;
        let or_dash = |cell: Option<String>| cell.unwrap_or_else(|| "-".to_owned());
        let age = self.published_at.as_ref().map(|at| age(now.0.as_second() - at.0.as_second()));
        [
            last.namespace.clone(),
            self.table.name(),
            self.table.cluster.clone(),
            or_dash(self.rows.map(|rows| rows.to_string())),
            or_dash(age) + if self.rollback { " (rollback)" } else { "" },
            self.retained.len().to_string(),
            self.leftover_candidates.len().to_string(),
            if self.awaits_rebuild { "Running".to_owned() } else { last.outcome_or("Running") },
            last.name.clone(),
        ]
    }
}

/// Gives the rows at the switch of the publication's rebuild. A backfill has counted only those of its sources.
fn rebuilt_rows(publication: &ClusterPublication, rebuilds: &[TableRebuild]) -> Option<i64> {
    let uid = &publication.spec.rebuild.as_ref()?.uid;
    let own =
        rebuilds.iter().find(|it| it.metadata.uid.as_ref() == Some(uid) && it.spec.backfill.is_none())?;
    let compared = own.status.as_ref()?.comparison.as_ref()?;
    Some(compared.rows + compared.rows_left_out - compared.rows_expiring.unwrap_or(0))
}

/// The candidates that only failed publications name, and that were not pruned.
fn leftover(objects: &[ClusterPublication]) -> BTreeSet<String> {
    let (unused, others): (Vec<_>, Vec<_>) = objects.iter().partition(|it| {
        it.has_left_its_candidate() && !it.annotations().contains_key(&it.pruned_annotation())
    });
    let names = |objects: Vec<&ClusterPublication>| -> BTreeSet<String> {
        objects.iter().map(|object| object.spec.candidate.clone()).collect()
    };
    &names(unused) - &names(others)
}

/// In the largest unit of which it has at least two.
pub(super) fn age(seconds: i64) -> String {
    let units = [(86_400, 'd'), (3_600, 'h'), (60, 'm')];
    let (length, unit) = units.into_iter().find(|(length, _)| seconds >= 2 * length).unwrap_or((1, 's'));
    format!("{}{unit}", seconds.max(0) / length)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::target::tests::{at, id, object, rollback};
    use serde_json::{Value, json};

    fn failed(n: u32, spec: &Value) -> ClusterPublication {
        let error = json!({"code": "SUPERSEDED", "message": ""});
        object(n, spec, &json!({"outcome": "Failed", "phase": null, "dispatchTime": null, "error": error}))
    }

    #[test]
    fn a_row_shows_what_is_live_beside_the_newest_outcome() {
        let kept = |hour| json!({"operationId": id(2), "table": "old", "uuid": "", "until": at(hour)});
        let (other, new) = (json!({"target": "u"}), json!({"target": "v"}));
        let mut undone = rollback(3, 2, 1);
        undone.spec.target = "u".to_owned();
        let objects = vec![
            failed(3, &Value::Null),
            object(2, &Value::Null, &json!({"retained": [kept(11), kept(13)]})),
            object(1, &other, &Value::Null),
            object(2, &other, &Value::Null),
            undone,
            object(4, &new, &json!({"outcome": null})),
        ];
        let now = Time(at(12).parse().unwrap());
        let wanted = "\
            TABLE  CLUSTER  ROWS  AGE            RETAINED  LEFTOVER  LAST OUTCOME         LAST PUBLICATION\n\
            db.t   p/c      200   10h            1         1         Failed (SUPERSEDED)  t-3\n\
            db.u   p/c      100   9h (rollback)  0         0         Succeeded            t-3\n\
            db.v   p/c      -     -              0         0         Running              t-4\n";
        assert_eq!(Tables::new(Some("p".into()), objects.clone(), &[], &now).screen(&now), wanted);
        assert!(Tables::new(None, objects, &[], &now).screen(&now).contains("\np          db.t "));
    }

    #[test]
    fn a_publication_that_waits_for_its_rebuild_shows_no_code() {
        let now = Time(at(12).parse().unwrap());
        let shows_code = |cause: Option<&str>| {
            let error = json!({"code": "CANDIDATE_NOT_CONVERGED", "message": ""});
            let waiting = object(1, &Value::Null, &json!({"outcome": null, "error": error, "cause": cause}));
            Tables::new(None, vec![waiting], &[], &now).screen(&now).contains("CANDIDATE_NOT_CONVERGED")
        };
        assert_eq!([Some("AwaitsCopy"), Some("AwaitsPause"), None].map(shows_code), [false, false, true]);
    }

    #[test]
    fn a_candidate_that_may_still_be_needed_is_no_leftover() {
        let objects = [
            failed(1, &Value::Null),
            failed(2, &json!({"restore": {"operationId": id(1)}})),
            object(3, &Value::Null, &json!({"outcome": "Failed"})),
            failed(4, &Value::Null),
            object(
                5,
                &json!({"candidate": "t__pub_4"}),
                &json!({"outcome": "Blocked", "dispatchTime": null}),
            ),
        ];
        assert_eq!(Vec::from_iter(leftover(&objects)), ["t__pub_1"]);
    }

    #[test]
    fn an_age_is_short_and_never_negative() {
        assert_eq!([-3, 119, 120, 47 * 3_600, 48 * 3_600].map(age), ["0s", "119s", "2m", "47h", "2d"]);
    }
}
