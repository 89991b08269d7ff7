//! Resolves the name of a table, and tells what its publications say about it. Nothing here asks a server.

use super::failure::Stop;
use crate::api::{ClusterPublication, ClusterPublicationStatus, ClusterRef, Phase, TableRebuild};
use crate::planner::screen::is_partial;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(super) struct Table {
    /// Namespace and name of the PublicationCluster.
    pub(super) cluster: String,
    pub(super) database: String,
    pub(super) target: String,
}

impl Table {
    pub(super) fn of(object: &ClusterPublication) -> Self {
        let (spec, own) = (&object.spec, object.namespace().unwrap_or_default());
        let cluster = qualified(&spec.cluster_ref, &own);
        Self { cluster, database: spec.database.clone(), target: spec.target.clone() }
    }

    pub(super) fn of_rebuild(object: &TableRebuild) -> Self {
        Self::of(&crate::cluster_access::rebuild::publication(object))
    }

    /// Gives the tables that these objects name.
    pub(super) fn all(publications: &[ClusterPublication], rebuilds: &[TableRebuild]) -> BTreeSet<Self> {
        publications.iter().map(Self::of).chain(rebuilds.iter().map(Self::of_rebuild)).collect()
    }

    /// Gives the table's running rebuild, or else its newest.
    pub(super) fn latest_rebuild<'a>(&self, rebuilds: &'a [TableRebuild]) -> Option<&'a TableRebuild> {
        // A view without TO has the rebuild that gives it a table.
        let is_own = |object: &&TableRebuild| {
            let table = Self::of_rebuild(object);
            table == *self || Self { target: object.spec.target.clone(), ..table } == *self
        };
        let own = rebuilds.iter().filter(is_own);
        own.max_by_key(|object| (!has_ended(object), object.creation_timestamp()))
    }

    pub(super) fn name(&self) -> String {
        format!("{}.{}", self.database, self.target)
    }

    /// Whether `text` is TABLE or DATABASE.TABLE. Names may contain dots, so it is compared in both forms and not split.
    pub(super) fn is_called(&self, text: &str) -> bool {
        text == self.target || text == self.name()
    }

    pub(super) fn cluster_ref(&self) -> ClusterRef {
        reference(&self.cluster)
    }
}

// These arguments name a table of which the namespace may have no object yet.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub(super) struct TableArgs {
    /// The table, which on shards is the local one. Its name alone is enough once the namespace has published it.
    #[arg(value_name = "DATABASE.TABLE", group = "named_table")]
    table: Option<String>,
    /// Database of the table. Needed only if either name has a dot.
    #[arg(long, value_name = "NAME", requires = "named_table")]
    database: Option<String>,
    /// The table's name without its database.
    #[arg(long, value_name = "NAME", group = "named_table", requires = "database", hide = true)]
    target: Option<String>,
}

impl TableArgs {
    pub(super) fn is_given(&self) -> bool {
        self.table.is_some() || self.target.is_some()
    }

    pub(super) fn written(&self) -> Result<Written<'_>, String> {
        match (&self.table, self.database.clone().zip(self.target.clone())) {
            (Some(name), _) => Written::of(name, self.database.as_deref()),
            (None, Some((database, table))) => Ok(Written::Whole { database, table }),
            (None, None) => Err("name the table as DATABASE.TABLE".to_owned()),
        }
    }
}

/// A table as a command line has it.
pub(super) enum Written<'a> {
    Whole { database: String, table: String },
    WithoutDatabase(&'a str),
}

impl<'a> Written<'a> {
    pub(super) fn of(name: &'a str, database: Option<&str>) -> Result<Self, String> {
        if database.is_none() && !name.is_empty() && !name.contains('.') {
            return Ok(Self::WithoutDatabase(name));
        }
        split(name, database).map(|(database, table)| Self::Whole { database, table })
    }
}

/// Gives the database and the table, if the command line can be read in only one way.
pub(super) fn split(name: &str, database: Option<&str>) -> Result<(String, String), String> {
    match (Wanted { name, database, cluster: None }).as_written() {
        Some(names) if database.is_some() => Ok(names),
        Some((_, table)) if table.contains('.') => {
            Err(format!("{name} has several dots. Name its database with --database"))
        }
        Some((database, table)) if !database.is_empty() && !table.is_empty() => Ok((database, table)),
        _ => Err(format!("write the table {name:?} as DATABASE.TABLE")),
    }
}

/// What a command line says about its table.
pub(super) struct Wanted<'a> {
    /// It is TABLE or DATABASE.TABLE.
    pub(super) name: &'a str,
    pub(super) database: Option<&'a str>,
    /// It is NAMESPACE/NAME.
    pub(super) cluster: Option<String>,
}

impl Wanted<'_> {
    pub(super) fn matches(&self, table: &Table) -> bool {
        table.is_called(self.name)
            && self.database.is_none_or(|database| database == table.database)
            && self.cluster.iter().all(|cluster| *cluster == table.cluster)
    }

    /// Gives the database and the table by the command line alone, if it names a database.
    pub(super) fn as_written(&self) -> Option<(String, String)> {
        let (database, table) = match self.database {
            Some(database) => {
                (database, self.name.strip_prefix(&format!("{database}.")).unwrap_or(self.name))
            }
            None => self.name.split_once('.')?,
        };
        Some((database.to_owned(), table.to_owned()))
    }

    /// Refuses to choose if the command line can mean several tables.
    pub(super) fn only(&self, mut tables: BTreeSet<Table>) -> Result<Option<Table>, Stop> {
        if tables.len() <= 1 {
            return Ok(tables.pop_first());
        }
        let each =
            Vec::from_iter(tables.iter().map(|it| format!("{} on {}", it.name(), it.cluster))).join(" or ");
        Err(Stop::Refused(format!("{} can mean {each}. Choose with --database and --cluster", self.name)))
    }
}

pub(super) fn qualified(cluster: &ClusterRef, namespace: &str) -> String {
    format!("{}/{}", cluster.namespace_or(namespace), cluster.name)
}

/// Reads what [`qualified`] gives.
pub(super) fn reference(cluster: &str) -> ClusterRef {
    let (namespace, name) = cluster.split_once('/').unwrap_or_default();
    ClusterRef { name: name.to_owned(), namespace: Some(namespace.to_owned()) }
}

pub(super) fn has_ended(object: &TableRebuild) -> bool {
    object.status.as_ref().is_some_and(|status| status.completion_time.is_some())
}

/// The publications of each target.
pub(super) fn by_table(objects: Vec<ClusterPublication>) -> BTreeMap<Table, Vec<ClusterPublication>> {
    let mut tables = BTreeMap::<_, Vec<_>>::new();
    for object in objects {
        tables.entry(Table::of(&object)).or_default().push(object);
    }
    tables
}

/// The publication that was created last. Creation times have whole seconds, so the record's version breaks a tie.
pub(super) fn newest(objects: &[ClusterPublication]) -> Option<&ClusterPublication> {
    objects.iter().max_by_key(|object| {
        let version = object.status.as_ref().and_then(|status| status.authority_version);
        (object.creation_timestamp(), !object.is_finished(), version)
    })
}

pub(super) type Published<'a> = (&'a ClusterPublication, &'a ClusterPublicationStatus);

/// The objects that have published under the present control table, oldest first. Versions of the record start again when that
/// table is restored, so they only order the publications of one second (C-15).
pub(super) fn published(objects: &[ClusterPublication]) -> Vec<Published<'_>> {
    let mut all: Vec<_> =
        objects.iter().filter_map(|object| Some((object, object.status.as_ref()?))).collect();
    all.retain(|(_, status)| status.is_published() && status.authority_version.is_some());
    let newest = all.iter().max_by_key(|(_, status)| status.completion_time.clone());
    let root = newest.and_then(|(_, status)| status.control_table_root.clone());
    all.retain(|(_, status)| status.control_table_root == root);
    let unsorted = all.clone();
    all.sort_by_cached_key(|(_, status)| (place_in_time(status, &unsorted), status.authority_version));
    // If the operator's clock was set back, the retained tables still show which publication is the last.
    for _ in 0..all.len() {
        let follows_the_last = |it: &Published<'_>| all.last().is_some_and(|last| inherits(it.1, last.1));
        let Some(at) = all.iter().position(follows_the_last) else { break };
        all[at..].rotate_left(1);
    }
    all
}

/// A time at which this publication was the table's last.
fn time_as_last(status: &ClusterPublicationStatus) -> Option<&Time> {
    let ended = status.completion_time.as_ref().filter(|_| status.is_in(Phase::Completed));
    status.dispatch_time.as_ref().or(ended)
}

/// An object that was created again after later publications has no such time. It follows those with a lower version that
/// were published before it ended.
fn place_in_time<'a>(status: &'a ClusterPublicationStatus, all: &[Published<'a>]) -> Option<&'a Time> {
    time_as_last(status).or_else(|| {
        let lower = all.iter().filter(|(_, other)| other.authority_version < status.authority_version);
        let had_passed = |time: &&Time| status.completion_time.as_ref().is_none_or(|ended| *time <= ended);
        lower.filter_map(|(_, other)| time_as_last(other)).filter(had_passed).max()
    })
}

/// Whether `later` found the table that `earlier` had retained. An object without a dispatch shows the list of a later time.
fn inherits(later: &ClusterPublicationStatus, earlier: &ClusterPublicationStatus) -> bool {
    later.dispatch_time.is_some()
        && later.operation_id != earlier.operation_id
        && later.retained.iter().any(|kept| Some(&kept.operation_id) == earlier.operation_id.as_ref())
}

/// The rows of the whole table after the last of these publications, if they were counted.
pub(super) fn rows(published: &[Published<'_>]) -> Option<i64> {
    let ((object, status), earlier) = published.split_last()?;
    counted_rows(object, status).or_else(|| {
        // A rollback restores the table that the operation which it names has replaced.
        let is_whole = !is_partial(&object.spec.candidate, &object.spec.target);
        let undone = &object.spec.restore.as_ref().filter(|_| is_whole)?.operation_id;
        let at = earlier.iter().position(|(_, its)| its.operation_id.as_ref() == Some(undone))?;
        let (_, before) = earlier[..at].last()?;
        (uuid(before) == uuid(status)).then(|| rows(&earlier[..at]))?
    })
}

/// The rows of the whole table after this publication, if it has counted them itself.
pub(super) fn counted_rows(object: &ClusterPublication, status: &ClusterPublicationStatus) -> Option<i64> {
    if let Some(change) = &status.change {
        return Some(change.rows);
    }
    if let Some(counted) = object.annotations().get(crate::api::TABLE_ROWS_ANNOTATION) {
        return counted.parse().ok();
    }
    // `spec.rows` counts only the new partitions.
    object.spec.rows.exact.filter(|_| !is_partial(&object.spec.candidate, &object.spec.target))
}

/// Of the table that the publication has left under the target's name.
pub(super) fn uuid(status: &ClusterPublicationStatus) -> Option<&str> {
    status.desired.as_ref().map(|table| table.uuid.as_str())
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use serde_json::{Value, json};

    pub(in crate::cli) fn at(hour: u32) -> String {
        format!("2026-11-30T{hour:02}:00:00Z")
    }

    pub(in crate::cli) fn id(n: u32) -> String {
        n.to_string().repeat(64)
    }

    /// Publication `n` of `db.t` is from hour `n`, has the operation id `nn…`, and publishes `n` hundred rows as the table
    /// `uuid-n`. The fields of `spec` and `status` replace its own.
    pub(in crate::cli) fn object(n: u32, spec: &Value, status: &Value) -> ClusterPublication {
        let mut object = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublication",
            "metadata": {"name": format!("t-{n}"), "namespace": "p", "creationTimestamp": at(n)},
            "spec": {
                "clusterRef": {"name": "c"}, "database": "db", "target": "t", "candidate": format!("t__pub_{n}"),
                "rows": {"exact": n * 100},
            },
            "status": {
                "outcome": "Succeeded", "phase": "Completed", "operationId": id(n), "authorityVersion": n,
                "dispatchTime": at(n), "desired": {"uuid": format!("uuid-{n}"), "digest": ""},
            },
        });
        for (part, fields) in [("spec", spec), ("status", status)] {
            object[part].as_object_mut().unwrap().extend(fields.as_object().cloned().unwrap_or_default());
        }
        serde_json::from_value(object).unwrap()
    }

    /// Publication `n` undoes publication `undone`, and so restores the table `uuid-<table>`.
    pub(in crate::cli) fn rollback(n: u32, undone: u32, table: u32) -> ClusterPublication {
        let spec = json!({"restore": {"operationId": id(undone)}, "rows": {"min": 0}});
        object(n, &spec, &json!({"desired": {"uuid": format!("uuid-{table}"), "digest": ""}}))
    }

    // proves: C-15
    #[test]
    fn neither_restarted_versions_nor_a_wrong_clock_change_the_order() {
        let order = |statuses: [Value; 3]| {
            let objects = Vec::from_iter((1..).zip(&statuses).map(|(n, it)| object(n, &Value::Null, it)));
            Vec::from_iter(published(&objects).iter().map(|(object, _)| object.name_any())).join(" ")
        };
        let version = |version: u32| json!({"authorityVersion": version});
        let recreated = |version: u32, phase: Option<&str>| json!({"authorityVersion": version, "dispatchTime": null, "completionTime": at(9), "phase": phase});
        let same_second = |version: u32| json!({"authorityVersion": version, "dispatchTime": at(1)});
        let kept =
            json!([{"operationId": id(2), "table": "t__retired_2", "uuid": "uuid-1", "until": at(23)}]);
        for statuses in [
            [version(3), version(7), version(4)],
            [version(3), version(7), recreated(4, Some("Completed"))],
            [version(3), recreated(7, None), version(11)],
            [
                version(3),
                version(7),
                json!({"authorityVersion": 11, "dispatchTime": at(0), "retained": kept}),
            ],
        ] {
            assert_eq!(order(statuses.clone()), "t-1 t-2 t-3", "{statuses:?}");
        }
        assert_eq!(order([same_second(11), same_second(7), same_second(3)]), "t-3 t-2 t-1");
    }

    #[test]
    fn rows_are_those_of_the_whole_table_or_unknown() {
        let plain = |n| object(n, &Value::Null, &Value::Null);
        let rows_after = |objects: &[ClusterPublication]| rows(&published(objects));
        assert_eq!(rows_after(&[plain(2), plain(1)]), Some(200));
        assert_eq!(rows_after(&[object(1, &json!({"rows": {"min": 1, "max": 9}}), &Value::Null)]), None);

        assert_eq!(rows_after(&[plain(1), plain(2), rollback(3, 2, 1)]), Some(100));
        assert_eq!(rows_after(&[plain(1), plain(2), rollback(3, 2, 1), rollback(4, 3, 2)]), Some(200));
        assert_eq!(rows_after(&[plain(1), plain(3), rollback(4, 3, 2)]), None, "its publication is deleted");

        let (day, same) = (json!({"candidate": "t__part_2"}), json!({"uuid": "uuid-1", "digest": ""}));
        let uncounted = object(2, &day, &json!({"desired": same}));
        assert_eq!(rows_after(&[plain(1), uncounted.clone()]), None);
        assert_eq!(rows_after(&[plain(1), uncounted, plain(3), rollback(4, 3, 1)]), None);
        assert_eq!(rows_after(&[plain(1), object(2, &day, &json!({"change": {"rows": 130}}))]), Some(130));
    }
}
