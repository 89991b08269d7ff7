//! Previews a TableRebuild for `plan -f`: what there is to copy, the writers, and the first objection.

use super::gather::{Look, said, unread};
use super::manifest::{self, object_names};
use super::{Answer, report::Verdict};
use crate::api::{PublicationCluster, TableRebuild, combinations};
use crate::clickhouse::rebuild::Servers;
use crate::cluster_access::credentials::{Asker, connect, connect_as_caller};
use crate::cluster_access::{no_cluster, rebuild};
use crate::presentation::note::{Level, Note};
use crate::presentation::text::{screen, size};
use kube::{Api, ResourceExt};
use publication_protocol::driver::rebuild::{View, plan};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use serde::Serialize;
use serde_json::Value;
use std::sync::Arc;

pub(super) const KIND: &str = "TableRebuild";
const WIDTH: usize = 110;

#[derive(Serialize)]
struct Report {
    verdict: Verdict,
    /// Namespace and name of the object.
    rebuild: String,
    table: String,
    /// These two are absent if an objection came before they were known, and without a candidate.
    rows: Option<u64>,
    bytes: Option<u64>,
    writers: Vec<String>,
    warnings: Vec<String>,
    findings: Vec<Note>,
}

pub(super) async fn answer(look: Look<'_>, document: &Value, namespace: Option<String>) -> Answer {
    let (mut view, text) =
        (View::default(), |pointer| document.pointer(pointer).and_then(Value::as_str).unwrap_or_default());
    let rebuild = format!("{}/{}", namespace.as_deref().unwrap_or_default(), text("/metadata/name"));
    let table = format!("{}.{}", text("/spec/database"), text("/spec/target"));
    let objection = match parse(document, namespace) {
        Ok(object) => survey(look, &object, &mut view).await.err(),
        Err(why) => Some(Box::new(Note::of(&why, false))),
    };
    let verdict = match objection.as_ref().map(|note| note.level) {
        Some(Level::Block) => Verdict::Blocked,
        Some(Level::Unknown) => Verdict::Unknown,
        Some(_) => Verdict::Waiting,
        None => Verdict::Admissible,
    };
    let was_surveyed = objection.is_none() && !text("/spec/candidate").is_empty();
    let [rows, bytes] = [view.rows_left, view.bytes].map(|n| (n > 0 || was_surveyed).then_some(n));
    let mut text = format!("{KIND} {rebuild} rebuilds {table}\n");
    text.extend(rows.map(|rows| format!("  rows to copy: {rows}\n")));
    text.extend(bytes.map(|bytes| format!("  uncompressed: {}\n", size(bytes.cast_signed()))));
    text.extend(view.writers.iter().map(|writer| format!("  writer: {writer}\n")));
    text.extend(view.warnings.iter().map(|warning| format!("  warning: {warning}\n")));
    text.extend(objection.iter().map(|note| format!("\nFindings\n{}", note.shown(WIDTH))));
    text += &format!(
        "\n{verdict:?}: exit code {}. The admission of the rebuild's publication is checked when it starts.\n",
        verdict.exit_code()
    );
    let findings = objection.into_iter().map(|note| *note).collect();
    let report = Report {
        verdict,
        rebuild,
        table,
        rows,
        bytes,
        writers: view.writers,
        warnings: view.warnings,
        findings,
    };
    Answer::new(verdict, &report, screen(&text))
}

fn parse(value: &Value, namespace: Option<String>) -> Result<TableRebuild, Finding> {
    let mut object: TableRebuild = manifest::object(value)?;
    object.metadata.namespace = namespace;
    let cluster = &object.spec.cluster_ref;
    object_names(&object.metadata, &cluster.name, cluster.namespace.as_deref())?;
    combinations::check(&object.spec)?;
    Ok(object)
}

async fn survey(look: Look<'_>, object: &TableRebuild, view: &mut View) -> Result<(), Box<Note>> {
    let found = |why: Finding| Note::of(&why, false);
    let client = look.client.map_err(|why| unread("the Kubernetes API", why))?;
    let (own, name) = (object.namespace().unwrap_or_default(), &object.spec.cluster_ref.name);
    let home = object.spec.cluster_ref.namespace_or(&own);
    look.operator.map_or(Ok(()), |scope| scope.covers(home, name)).map_err(found)?;
    let cluster = Api::<PublicationCluster>::namespaced(client.clone(), home).get_opt(name).await;
    let cluster =
        cluster.map_err(|error| unread(&format!("PublicationCluster {home}/{name}"), &said(&error)))?;
    let cluster = cluster.ok_or_else(|| found(no_cluster(home, name)))?;
    let (connection, asker) = match look.operator {
        Some(_) => (connect(client, &cluster).await, Asker::Operator),
        None => (connect_as_caller(client, &cluster).await, Asker::Caller),
    };
    // What the caller may not read, the operator may.
    let connection = connection.map_err(|why| Note::of(&why, why.code == ErrorCode::ReferenceDenied))?;
    let mut servers = Servers::new(Arc::new(connection));
    let mut request = rebuild::request(object, &cluster, "").map_err(found)?;
    rebuild::permit((client, asker), (object, &cluster), &mut request, &mut servers).await.map_err(found)?;
    Ok(plan(&servers, &request, view).await.map_err(found)?)
}
