//! Y: from a TableRebuild to what the protocol asks for, to its publication, and to the user that copies the rows.

use super::credentials::{Asker, connect_rebuild_user};
use super::{checks, not_admitted, scope, selected_labels};
use crate::api::tracking::inherited_labels;
use crate::api::{
    ClusterPublication, ClusterPublicationSpec, Cutover, PublicationCluster, RebuildDefinition, RebuildRef,
    RebuildRisk, RowExpectation, TableRebuild, TableRebuildSpec,
};
use crate::clickhouse::Authority;
use crate::clickhouse::rebuild::Servers;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::runtime::reflector::ObjectRef;
use kube::{Client, ResourceExt};
use publication_protocol::driver::ports::ControlTable;
use publication_protocol::driver::rebuild::{Readiness, Request, Wish};
use publication_protocol::rebuild::candidate::redesign::Redesign;
use publication_protocol::record::Owner;
use publication_protocol::record::rebuild::{Destination, Flow, Origin, Rebuild, WantedQuery};
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::canonical::{Canonical, Digest};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::{CANDIDATE_INFIX, RootId, ServerUuid};
use publication_protocol::types::risk::Risk;
use publication_protocol::types::rule::Rule;
use serde_json::json;
use std::collections::BTreeSet;

const PAUSE_SECONDS: u64 = 10;
/// With this annotation, tests show that the comparison is enough by itself. The binary that ships ignores it.
const ONLY_COMPARISON: &str = "clickhouse.dpone.dev/test-only-comparison";
/// With this one, a table of a million rows is treated like one of a billion. The binary that ships ignores it too.
const SMALL_THRESHOLDS: &str = "clickhouse.dpone.dev/test-small-thresholds";

pub(crate) fn cluster_of(object: &TableRebuild) -> ObjectRef<PublicationCluster> {
    let reference = &object.spec.cluster_ref;
    ObjectRef::new(&reference.name).within(reference.namespace_or(&object.namespace().unwrap_or_default()))
}

/// The table that the spec names, or else the one that the operator creates for this object.
pub(crate) fn candidate(object: &TableRebuild) -> String {
    let uid = object.uid().unwrap_or_default().replace('-', "");
    object
        .spec
        .candidate
        .clone()
        .unwrap_or_else(|| format!("{}{CANDIDATE_INFIX}{uid:0<16.16}", object.spec.table()))
}

pub(crate) fn redesign(definition: RebuildDefinition) -> Redesign {
    Redesign {
        order_by: definition.order_by,
        partition_by: definition.partition_by,
        engine: definition.engine,
        sql: definition.sql,
    }
}

/// The publication that switches the table.
pub(crate) fn publication(object: &TableRebuild) -> ClusterPublication {
    let (spec, name, uid) = (object.spec.clone(), object.name_any(), object.uid().unwrap_or_default());
    let own = format!("{}-{uid:.8}", format!("{name:.200}").trim_end_matches(['.', '-']));
    let mut publication = ClusterPublication::new(
        &own,
        ClusterPublicationSpec {
            cluster_ref: spec.cluster_ref,
            database: spec.database,
            target: object.spec.table().clone(),
            candidate: candidate(object),
            // No table has this many rows, so only the rebuild's proof lets the candidate pass.
            rows: RowExpectation { min: Some(1 << 53), ..RowExpectation::default() },
            invocation_id: Some(format!("rebuild:{uid}")),
            rebuild: Some(RebuildRef { name, uid }),
            checks: spec.checks,
            approval: spec.approval,
            retain: spec.retain,
            ..ClusterPublicationSpec::default()
        },
    );
    publication.metadata.namespace = object.namespace();
    publication.metadata.labels = Some(inherited_labels(object)).filter(|it| !it.is_empty());
    publication
}

/// A pause must be lifted also while the cluster is not ready.
pub(crate) fn last_root(cluster: &PublicationCluster) -> Result<RootId, Finding> {
    let shown =
        cluster.status.as_ref().and_then(|status| RootId::try_from(status.control_table_root.clone()?).ok());
    shown.map_or_else(|| super::root(cluster), Ok)
}

/// The request as far as the object says it. It only lifts a pause until [`permit`] has passed.
pub(crate) fn request(
    object: &TableRebuild,
    cluster: &PublicationCluster,
    kube_uid: &str,
) -> Result<Request, Finding> {
    let (spec, publication) = (&object.spec, publication(object));
    let risk = |risk: &RebuildRisk| match risk {
        RebuildRisk::LostInserts => Risk::LostInserts,
        RebuildRisk::RepeatedInserts => Risk::RepeatedInserts,
        RebuildRisk::Deduplication => Risk::Deduplication,
        RebuildRisk::ChangedColumns => Risk::ChangedColumns,
        RebuildRisk::LostHistory => Risk::LostHistory,
        RebuildRisk::MixedReads => Risk::MixedReads,
        RebuildRisk::OtherBatches => Risk::OtherBatches,
        RebuildRisk::UncheckedKeys => Risk::UncheckedKeys,
        RebuildRisk::RepeatedRows => Risk::RepeatedRows,
        RebuildRisk::ManyPartitions => Risk::ManyPartitions,
        RebuildRisk::RecomputedValues => Risk::RecomputedValues,
        RebuildRisk::StaleViews => Risk::StaleViews,
    };
    let created = object.creation_timestamp().map_or(0, |at| at.0.as_millisecond());
    Ok(Request {
        root: last_root(cluster)?,
        names: super::names(&publication, &cluster.spec.cluster_name)?,
        owner: Owner {
            kube_uid: kube_uid.to_owned(),
            namespace: object.namespace().unwrap_or_default(),
            name: object.name_any(),
            uid: object.uid().unwrap_or_default(),
            created_ms: created.try_into().unwrap_or(0),
        },
        generation: object.metadata.generation.unwrap_or(0),
        wish: Wish::Lift,
        publication: publication.name_any(),
        readiness: Readiness::of(None, None),
        recreated_as: None,
        databases: Vec::new(),
        workload: None,
        definition: spec.candidate.is_none().then(|| redesign(spec.definition.clone().unwrap_or_default())),
        dropped_columns: spec.drop_columns.clone(),
        expressions: spec.columns.clone(),
        accepted: spec.accept.iter().map(risk).collect(),
        max_pause_ms: 1_000
            * spec.max_pause_seconds.and_then(|it| it.try_into().ok()).unwrap_or(PAUSE_SECONDS),
        bytes_per_second: spec.max_bytes_per_second.as_ref().and_then(bytes),
        max_chunk_rows: spec.max_chunk_rows.and_then(|it| it.try_into().ok()),
        max_threads: spec.max_threads.and_then(|it| it.try_into().ok()),
        filter: spec.filter.clone(),
        queries: spec
            .queries()
            .iter()
            .map(|view| WantedQuery { view: view.name.clone(), query: view.query.clone() })
            .collect(),
        undoes_queries: spec.undoes_queries(),
        inner_view: spec
            .to_table
            .as_ref()
            .map(|_| TableName { database: spec.database.clone(), table: spec.target.clone() }),
        manual: spec.cutover == Some(Cutover::Manual),
        only_compares: cfg!(debug_assertions) && object.annotations().contains_key(ONLY_COMPARISON),
        threshold_halvings: if cfg!(debug_assertions) && object.annotations().contains_key(SMALL_THRESHOLDS) {
            10
        } else {
            0
        },
        flow: flow(spec),
    })
}

/// Two objects with the same digest ask for the same change. The control table stores it, so it must not change (Y-20).
pub(crate) fn digest(object: &TableRebuild) -> Digest {
    let (spec, namespace) = (&object.spec, object.namespace());
    let variant = if spec.replicate.is_some() {
        json!("replicate")
    } else if spec.changes_views() {
        json!({"views": spec.queries()})
    } else {
        json!([spec.backfill.is_some(), spec.rebalance])
    };
    let mut change =
        json!([variant, spec.definition, spec.candidate, spec.columns, spec.drop_columns, spec.filter]);
    change.sort_all_objects();
    let of_object = Canonical::new("rebuild-spec/v1").maybe(namespace.as_deref()).text(&object.name_any());
    of_object.text(&change.to_string()).digest()
}

/// Translates `backfill`, `rebalance` and `replicate`, of which the CRD allows only one.
pub(crate) fn flow(spec: &TableRebuildSpec) -> Flow<BTreeSet<String>, TableName> {
    let (origin, destination) = match (&spec.backfill, spec.rebalance.clone()) {
        (Some(it), _) => {
            (Origin::Views(it.keep_partitions.iter().cloned().collect()), Destination::SameShard)
        }
        (None, Some(it)) => {
            let database = it.database.unwrap_or_else(|| spec.database.clone());
            (
                Origin::Target,
                Destination::ByKey(TableName {
                    database,
                    table: it.distributed.unwrap_or_else(|| spec.table().clone()),
                }),
            )
        }
        (None, None) if spec.replicate.is_some() => (Origin::Copies, Destination::SameShard),
        (None, None) => (Origin::Target, Destination::SameShard),
    };
    Flow { origin, destination }
}

fn bytes(quantity: &IntOrString) -> Option<u64> {
    match quantity {
        IntOrString::Int(bytes) => u64::try_from(*bytes).ok(),
        IntOrString::String(text) => crate::api::size::bytes(text).ok(),
    }
}

/// The platform lets this rebuild run. Gives the request its databases and its workload, and the servers their `rebuildUser`.
pub(crate) async fn permit(
    (client, asker): (&Client, Asker),
    (object, cluster): (&TableRebuild, &PublicationCluster),
    request: &mut Request,
    servers: &mut Servers<'_>,
) -> Result<(), Finding> {
    let (own, database) = (&request.owner.namespace, &request.names.database);
    let (namespace, labels) =
        (cluster.namespace().unwrap_or_default(), selected_labels(client, cluster, own).await?);
    let rules = cluster.spec.access.iter().filter(|rule| rule.namespaces.matches(&namespace, own, &labels));
    let admitting: Vec<_> =
        rules.clone().filter(|rule| rule.admits(&namespace, own, &labels, database)).collect();
    if admitting.is_empty() {
        return Err(not_admitted(cluster, own, database));
    }
    let user = admitting.iter().find_map(|rule| rule.rebuild_user.as_ref());
    let user = user.ok_or_else(|| {
        let message = format!("clusterRef: the access entry for database {database} has no rebuildUser; ask the platform to add one, which `init --rebuilds` does");
        Rule::Y1.blocks(ErrorCode::ReferenceDenied, message)
    })?;
    if request.flow.destination.crosses_shards() && cluster.spec.accept.internal_replication_off {
        let message = "rebalance: without internal_replication, each replica would store every moved row again; turn it on, and remove accept.internalReplicationOff";
        return Err(Rule::Y14.blocks(ErrorCode::UnsupportedTopology, message));
    }
    servers.user = Some(connect_rebuild_user(client, cluster, &user.secret_ref.name, asker).await?);
    servers.memory_bytes = checks::limits(cluster).memory_bytes;
    let mut entries = admitting.iter().filter(|rule| rule.rebuild_user.is_some());
    request.workload = entries.find_map(|it| Some(it.hold_writers.as_ref()?.workload.clone()));
    // `grants` lets the operator pause tables only there.
    request.databases = rules
        .filter(|rule| rule.rebuild_user.is_some())
        .flat_map(|rule| &rule.databases)
        .filter_map(scope)
        .collect();
    check_no_secrets(&object.spec)?;
    checks::list(&object.spec.checks).map(drop)
}

fn check_no_secrets(spec: &TableRebuildSpec) -> Result<(), Finding> {
    let columns = spec.columns.values().map(|sql| ("columns", sql));
    let queries = spec.queries().iter().map(|view| ("backfill.views", &view.query));
    columns.chain(queries).chain(spec.filter.iter().map(|sql| ("where", sql))).try_for_each(|(field, sql)| {
        checks::check_no_secret(sql)
            .map_err(|why| Rule::Y1.blocks(ErrorCode::SpecInvalid, format!("{field}: {why}")))
    })
}

/// The request for a rebuild that is known only from its record.
pub(crate) fn from_record(record: &Rebuild, root: RootId, wish: Wish) -> Request {
    Request {
        root,
        names: record.names.clone(),
        owner: record.owner.clone(),
        generation: 0,
        wish,
        publication: record.publication.clone(),
        readiness: Readiness::of(None, None),
        recreated_as: None,
        databases: Vec::new(),
        workload: None,
        definition: None,
        dropped_columns: Vec::new(),
        expressions: [].into(),
        accepted: [].into(),
        max_pause_ms: 0,
        bytes_per_second: None,
        max_chunk_rows: None,
        max_threads: None,
        filter: None,
        queries: Vec::new(),
        undoes_queries: false,
        inner_view: None,
        manual: true,
        only_compares: false,
        threshold_halvings: 0,
        flow: Flow { origin: if record.replicates { Origin::Copies } else { Origin::Target }, ..Flow::PLAIN },
    }
}

/// The payload of a rebuild's row in its newest version.
pub(crate) async fn stored(
    control: &Authority,
    key: &str,
) -> Result<Option<publication_protocol::record::RawRow>, Finding> {
    let read = control.read_all(key).await;
    if let Some((endpoint, failure)) = read.failures.first().filter(|_| read.rows.is_empty()) {
        return Err(publication_protocol::observation::unread::read_failure(endpoint, *failure));
    }
    let rows = read.rows.into_iter().filter_map(|(_, row): (ServerUuid, _)| row);
    Ok(rows.max_by_key(|found| found.version).map(|found| found.row))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expression_with_a_key_is_refused_without_it() {
        let refusal = |field: &str, value| {
            let spec = json!({"clusterRef": {"name": "c"}, "database": "d", "target": "t", field: value});
            check_no_secrets(&serde_json::from_value(spec).unwrap()).err().map(|why| why.message)
        };
        let sql = "decrypt('aes-128-ecb', a, 'hunter2hunter2xx')";
        for (field, value) in [
            ("columns", json!({"a": sql})),
            ("where", json!(format!("{sql} != ''"))),
            ("backfill", json!({"views": [{"query": format!("SELECT {sql} AS a FROM s")}]})),
        ] {
            let message = refusal(field, value).unwrap();
            assert!(message.starts_with(field) && !message.contains("hunter2"), "{message}");
        }
        assert_eq!(refusal("columns", json!({"a": "lower(password)"})), None);
    }

    #[test]
    fn a_rate_has_the_units_of_a_quantity() {
        let of = |text: &str| bytes(&IntOrString::String(text.to_owned()));
        assert_eq!(
            [of("7"), of("2k"), of("100Mi"), of("1G"), of("1X")],
            [Some(7), Some(2_000), Some(100 << 20), Some(1_000_000_000), None]
        );
    }
}
