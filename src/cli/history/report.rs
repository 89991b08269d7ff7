//! What `history` prints, and which table `rollback` restores. Pure.

use crate::api::{ClusterPublication, ClusterPublicationStatus, Phase, RetainedStatus};
use crate::cli::named;
use crate::cli::printed::shell_word;
use crate::cli::target::{Table, published, rows, uuid};
use crate::planner::screen::is_partial;
use crate::presentation::text::columns;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use publication_protocol::admission::partitions;
use publication_protocol::types::text::amount;
use serde::Serialize;

/// Hex digits of an operation id on a screen, and in a whole one.
const SHORT_ID: usize = 12;
const WHOLE_ID: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(super) enum Source {
    /// The status of the newest publication in the namespace.
    Status,
    Keeper,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(super) enum State {
    Live,
    Retained,
    /// Its time is over. The operator has dropped it, or is about to.
    Expired,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Generation {
    state: State,
    table: String,
    /// The ClusterPublication that published it, if that still exists.
    published_by: Option<String>,
    published_at: Option<Time>,
    /// Whether that publication was a rollback.
    rollback: bool,
    /// Whether a rebuild has published it or, if it is not live, replaced it.
    #[serde(skip)]
    by_rebuild: bool,
    /// As of that publication.
    rows: Option<i64>,
    /// What a rollback names in `restore.operationId`.
    replaced_by: Option<String>,
    until: Option<Time>,
    /// T-5: set if the table holds only so many partitions.
    #[serde(skip_serializing_if = "Option::is_none")]
    partition_count: Option<i64>,
    /// Their ids, unless the status had no room for them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    partitions: Vec<String>,
}

impl Generation {
    /// The table's name, with its partitions if it is a twin.
    fn label(&self) -> String {
        match self.partition_count {
            None => self.table.clone(),
            Some(count) if self.partitions.is_empty() => {
                format!("{} ({})", self.table, amount(count, "partition"))
            }
            Some(_) => format!("{} ({})", self.table, partitions::shown(&self.partitions)),
        }
    }
}

#[derive(Debug, Serialize)]
pub(super) struct History {
    #[serde(flatten)]
    pub(super) table: Table,
    source: Source,
    /// The operation that published the live table.
    #[serde(skip)]
    last: Option<String>,
    /// Newest first.
    generations: Vec<Generation>,
}

/// The object that has published another table than `status` shows, if that is the live one.
pub(super) fn replaced_since(
    status: &ClusterPublicationStatus,
    objects: &[ClusterPublication],
) -> Option<String> {
    let (object, last) = published(objects).pop()?;
    let is_same =
        last.operation_id == status.operation_id || uuid(last).is_some_and(|live| Some(live) == uuid(status));
    (!is_same).then(|| named::shown(object))
}

/// An object that has replaced partitions of the table after `status`. That leaves the table's UUID as it was.
pub(super) fn partitions_replaced_since(
    status: &ClusterPublicationStatus,
    objects: &[ClusterPublication],
) -> Option<String> {
    let later = published(objects).into_iter().skip_while(|(_, its)| its.operation_id != status.operation_id);
    let mut partial =
        later.skip(1).filter(|(object, _)| is_partial(&object.spec.candidate, &object.spec.target));
    partial.next().map(|(object, _)| named::shown(object))
}

impl History {
    pub(super) fn of_status(
        table: Table,
        objects: &[ClusterPublication],
        now: &Time,
    ) -> Result<Self, String> {
        match published(objects).last() {
            Some((_, status)) if status.is_in(Phase::Completed) || !status.retained.is_empty() => {
                // Without the phase, the live table is from a later publication, whose object is gone.
                let last = status.operation_id.clone().filter(|_| status.is_in(Phase::Completed));
                Ok(Self::new(table, Source::Status, last, &status.retained, objects, now))
            }
            Some((object, _)) => Err(format!(
                "the status of {} does not say what {} retains. Read the Keeper record with --live",
                object.name_any(),
                table.name()
            )),
            None => Err(format!(
                "no ClusterPublication of {} in this namespace has succeeded. Read the Keeper record with --live",
                table.name()
            )),
        }
    }

    pub(super) fn new(
        table: Table,
        source: Source,
        last: Option<String>,
        retained: &[RetainedStatus],
        objects: &[ClusterPublication],
        now: &Time,
    ) -> Self {
        let published = published(objects);
        let is_rebuild = |operation: Option<&String>| {
            published
                .iter()
                .any(|(it, its)| it.spec.rebuild.is_some() && its.operation_id.as_ref() == operation)
        };
        let generation = |state, table: &str, is: &dyn Fn(&ClusterPublicationStatus) -> bool| {
            let until_then = published.iter().rposition(|(_, status)| is(status)).map(|at| &published[..=at]);
            let found = until_then.and_then(<[_]>::last);
            Generation {
                state,
                table: table.to_owned(),
                published_by: found.map(|(object, _)| named::shown(object)),
                published_at: found.and_then(|(_, status)| status.dispatch_time.clone()),
                rollback: found.is_some_and(|(object, _)| object.spec.restore.is_some()),
                by_rebuild: is_rebuild(last.as_ref()),
                rows: until_then.and_then(rows),
                replaced_by: None,
                until: None,
                partition_count: None,
                partitions: Vec::new(),
            }
        };
        let live = generation(State::Live, &table.target, &|status| status.operation_id == last);
        // A later status may have had no room for a list that an earlier one has.
        let listed = |kept: &RetainedStatus| {
            let all = std::iter::once(kept).chain(published.iter().flat_map(|(_, status)| &status.retained));
            let mut same = all.filter(|its| its.operation_id == kept.operation_id);
            let found = same.find(|its| !its.partitions.is_empty());
            found.into_iter().flat_map(|its| &its.partitions).map(|id| id.0.clone()).collect()
        };
        let old = retained.iter().rev().map(|kept| Generation {
            replaced_by: Some(kept.operation_id.clone()),
            by_rebuild: is_rebuild(Some(&kept.operation_id)),
            until: (!kept.has_late_writes).then(|| kept.until.clone()),
            partition_count: kept.partition_count,
            partitions: listed(kept),
            ..generation(
                if kept.until > *now || kept.has_late_writes { State::Retained } else { State::Expired },
                &kept.table,
                &|status| uuid(status) == Some(&kept.uuid),
            )
        });
        let generations = std::iter::once(live).chain(old).collect();
        Self { table, source, last, generations }
    }

    /// Y-10: the table that this operation has replaced, if restoring it goes back past a rebuild.
    pub(super) fn before_a_rebuild(&self, operation: &str) -> Option<&str> {
        let at = self.generations.iter().position(|kept| kept.replaced_by.as_deref() == Some(operation))?;
        let (kept, since) = (&self.generations[at], &self.generations[..=at]);
        (kept.partition_count.is_none() && since.iter().any(|it| it.by_rebuild)).then_some(&kept.table)
    }

    /// The name of the table that this operation has replaced.
    pub(super) fn replaced_by(&self, operation: &str) -> Option<&str> {
        Some(&self.generations.iter().find(|kept| kept.replaced_by.as_deref() == Some(operation))?.table)
    }

    /// T-5: the partitions that a rollback of this operation lists; none for a whole table.
    pub(super) fn partitions_of(&self, operation: &str) -> Result<&[String], String> {
        match self.generations.iter().find(|kept| kept.replaced_by.as_deref() == Some(operation)) {
            Some(kept) if kept.partition_count.is_some() && kept.partitions.is_empty() => Err(format!(
                "the status does not list the partitions of {}. Read them with --live",
                kept.table
            )),
            kept => Ok(kept.map_or(&[], |kept| kept.partitions.as_slice())),
        }
    }

    /// The operation whose old table is restored, and that table for people. `to` is an id or its beginning; without it,
    /// the last publication is undone.
    pub(super) fn restorable(&self, to: Option<&str>) -> Result<(String, String), String> {
        let name = self.table.name();
        let list = format!("`publication-operator history {}` lists the retained tables", shell_word(&name));
        let live = self.generations.first().and_then(|live| live.published_by.as_ref());
        if let (None, Some(set)) = (to, live.filter(|by| named::set_name(by).is_some())) {
            return Err(format!(
                "{name} was published together with the other tables of {set}. Restore all of them with \
                 `publication-operator rollback {set}`, or only this one with --to {}",
                short(self.last.as_deref().unwrap_or_default())
            ));
        }
        let wanted = to.or(self.last.as_deref()).unwrap_or("none");
        let mut found = (self.generations.iter())
            .filter_map(|kept| Some((kept, kept.replaced_by.as_ref().filter(|id| id.starts_with(wanted))?)));
        match (found.next(), found.next(), to) {
            (Some(_), Some(_), _) => {
                Err(format!("--to {wanted} matches several operations. Give more of the id"))
            }
            (Some((kept, _)), ..) if kept.state == State::Expired => Err(format!(
                "{} expired at {}, so {name} stays as it is. {list}",
                kept.table,
                shown(kept.until.as_ref())
            )),
            (Some((kept, id)), ..) => {
                let by = kept
                    .published_by
                    .as_ref()
                    .map(|by| format!(", which {by} published"))
                    .unwrap_or_default();
                Ok((id.clone(), format!("{}{by}", kept.label())))
            }
            // The publication may be another namespace's. The operator knows.
            (None, _, Some(id)) if id.len() == WHOLE_ID => {
                Ok((id.to_owned(), format!("the table that operation {} replaced", short(id))))
            }
            (None, _, Some(id)) => {
                Err(format!("{name} retains no table that operation {id} replaced. {list}"))
            }
            (None, _, None) if self.last.is_none() => Err(format!(
                "no object in this namespace has published the live table of {name}. {list}; choose one with --to"
            )),
            (None, _, None) => Err(format!(
                "{name} does not retain the table that its last publication replaced: it was empty, had a retention of 0, or has expired. {list}; choose one with --to"
            )),
        }
    }
}

fn short(id: &str) -> &str {
    id.get(..SHORT_ID).unwrap_or(id)
}

fn shown(time: Option<&Time>) -> String {
    time.map_or_else(|| "-".to_owned(), |time| time.0.to_string())
}

pub(super) fn table(history: &History) -> String {
    let heading = ["STATE", "TABLE", "PUBLISHED BY", "PUBLISHED AT", "REPLACED BY", "KEPT UNTIL", "ROWS"]
        .map(str::to_owned);
    let row = |generation: &Generation| {
        [
            format!("{:?}", generation.state),
            generation.label(),
            generation.published_by.clone().unwrap_or_else(|| "-".to_owned())
                + if generation.rollback { " (rollback)" } else { "" },
            shown(generation.published_at.as_ref()),
            generation.replaced_by.as_deref().map_or("-", short).to_owned(),
            shown(generation.until.as_ref()),
            generation.rows.map_or_else(|| "-".to_owned(), |rows| rows.to_string()),
        ]
    };
    let rows: Vec<_> = std::iter::once(heading).chain(history.generations.iter().map(row)).collect();
    let source = match history.source {
        Source::Status => "as of the last publication in this namespace",
        Source::Keeper => "from its Keeper record",
    };
    format!("{} on {}, {source}\n\n{}", history.table.name(), history.table.cluster, columns("", &rows))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::target::tests::{self as fixture, at, id, rollback};
    use serde_json::{Value, json};

    /// Publication `n` lists the tables that these publications replaced, with their last hour.
    fn object(n: u32, retained: &[(u32, u32)]) -> ClusterPublication {
        let kept = |(by, hour): &(u32, u32)| json!({"operationId": id(*by), "table": format!("t__retired_{by}"), "uuid": format!("uuid-{}", by - 1), "until": at(*hour)});
        fixture::object(n, &Value::Null, &json!({"retained": retained.iter().map(kept).collect::<Value>()}))
    }

    fn history(objects: &[ClusterPublication]) -> History {
        let table = Table { cluster: "p/c".into(), database: "db".into(), target: "t".into() };
        History::of_status(table, objects, &Time(at(12).parse().unwrap())).unwrap()
    }

    #[test]
    fn the_newest_publication_says_what_is_retained() {
        let history = history(&[object(3, &[(2, 11), (3, 20)]), object(2, &[(2, 11)])]);
        let wanted = "db.t on p/c, as of the last publication in this namespace\n\n\
            STATE     TABLE         PUBLISHED BY  PUBLISHED AT          REPLACED BY   KEPT UNTIL            ROWS\n\
            Live      t             t-3           2026-11-30T03:00:00Z  -             -                     300\n\
            Retained  t__retired_3  t-2           2026-11-30T02:00:00Z  333333333333  2026-11-30T20:00:00Z  200\n\
            Expired   t__retired_2  -             -                     222222222222  2026-11-30T11:00:00Z  -\n";
        assert_eq!(table(&history), wanted);
        assert_eq!(history.restorable(None).unwrap().0, "3".repeat(WHOLE_ID));
        assert!(history.restorable(Some("22")).unwrap_err().contains("expired at 2026-11-30T11:00:00Z"));
        assert!(history.restorable(Some("7")).unwrap_err().contains("retains no table"));
    }

    #[test]
    fn a_rollback_is_marked_and_has_the_rows_of_the_table_that_it_restored() {
        let shown = table(&history(&[object(1, &[]), object(2, &[]), rollback(3, 2, 1)]));
        assert!(shown.contains("t-3 (rollback)") && shown.ends_with(" 100\n"), "{shown}");
    }

    // proves: R-6
    #[test]
    fn a_rollback_never_goes_further_back_than_it_was_asked_to() {
        // It was created again, and publication 3 was not.
        let mut again = object(2, &[(2, 20), (3, 20)]);
        again.status.iter_mut().for_each(|status| status.phase = None);
        let rebuilt = history(&[again]);
        assert!(rebuilt.restorable(None).unwrap_err().contains("choose one with --to"));
        assert_eq!(rebuilt.restorable(Some("3")).unwrap().0, "3".repeat(WHOLE_ID));

        let history = history(&[object(3, &[(2, 20)])]);
        assert!(history.restorable(None).unwrap_err().contains("choose one with --to"));
        assert_eq!(history.restorable(Some("2")).unwrap().0, "2".repeat(WHOLE_ID));
    }
}
