//! `plan -f` of a TablePlacement: where the table is, and the statements that would move it. Reads only.

use super::Answer;
use super::manifest::{self, object_names};
use super::report::Verdict;
use crate::api::{self, PublicationCluster, Reclaim, TablePlacement};
use crate::clickhouse::{Authority, ReplicaCatalog, sql};
use crate::cluster_access::credentials::connect_as_caller;
use crate::cluster_access::{self, no_cluster};
use crate::presentation::note::{Level, Note};
use crate::presentation::text::columns;
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use publication_protocol::driver::placement::{Preview, preview};
use publication_protocol::observation::inventory::Replica;
use publication_protocol::placement::{Planned, Step};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::{Finding, Severity};
use publication_protocol::types::rule::Rule;
use serde::Serialize;
use serde_json::Value;
use std::sync::Arc;

pub(crate) const KIND: &str = "TablePlacement";
const WIDTH: usize = 110;

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    verdict: Verdict,
    /// Namespace and name of the object.
    placement: String,
    /// Database and name.
    table: String,
    /// As in the object's status.
    holders: Vec<String>,
    wanted: Vec<String>,
    surplus: Vec<String>,
    bytes_to_fetch: u64,
    reclaim: Reclaim,
    findings: Vec<Note>,
    statements: Vec<Statement>,
}

#[derive(Debug, Serialize)]
struct Statement {
    /// `add` or `reclaim`.
    step: &'static str,
    /// Where it runs.
    replica: String,
    sql: String,
}

pub(crate) async fn answer(
    client: Result<&Client, &str>,
    document: &Value,
    namespace: Option<String>,
) -> Result<Answer, Box<dyn std::error::Error>> {
    let parsed = manifest::object::<TablePlacement>(document).and_then(|mut object| {
        object.metadata.namespace = namespace;
        object_names(&object.metadata, &object.spec.cluster_ref.name, None)?;
        Ok(object)
    });
    let report = match parsed {
        Ok(object) => Report::of(&object, look(client?, &object).await?),
        Err(why) => {
            let object = TablePlacement::new("", api::TablePlacementSpec::default());
            Report::of(&object, Err(Note::of(&why, false)))
        }
    };
    Ok(Answer::new(report.verdict, &report, report.screen()))
}

async fn look(client: &Client, object: &TablePlacement) -> kube::Result<Result<Preview, Note>> {
    let (namespace, spec) = (object.namespace().unwrap_or_default(), &object.spec);
    let refused = |finding: Finding| Note::of(&finding, finding.code == ErrorCode::EndpointUnavailable);
    let found = Api::<PublicationCluster>::namespaced(client.clone(), &namespace)
        .get_opt(&spec.cluster_ref.name)
        .await?;
    let Some(cluster) = found else {
        return Ok(Err(refused(no_cluster(&namespace, &spec.cluster_ref.name))));
    };
    let all =
        Api::<TablePlacement>::namespaced(client.clone(), &namespace).list(&ListParams::default()).await?;
    let own = all.items.iter().find(|other| other.name_any() == object.name_any());
    let is_rival = |other: &&TablePlacement| {
        (&other.spec.cluster_ref, &other.spec.database, &other.spec.table)
            == (&spec.cluster_ref, &spec.database, &spec.table)
            && other.name_any() != object.name_any()
            && own.is_none_or(|own| other.rank() < own.rank())
    };
    if let Some(rival) = all.items.iter().filter(is_rival).min_by_key(|rival| rival.rank()) {
        let message =
            format!("table: TablePlacement {} already places it; change that object", rival.name_any());
        return Ok(Err(refused(Rule::V1.blocks(ErrorCode::SpecInvalid, message))));
    }
    // Nothing is written, so the owner's Kubernetes cluster does not matter.
    let request = match cluster_access::placement::request(object, &cluster, "") {
        Ok(request) => request,
        Err(finding) => return Ok(Err(refused(finding))),
    };
    let connection = match connect_as_caller(client, &cluster).await {
        Ok(connection) => Arc::new(connection),
        // What the caller may not read, the operator may.
        Err(finding) => {
            let own = finding.severity == Severity::Wait || finding.code == ErrorCode::ReferenceDenied;
            return Ok(Err(Note::of(&finding, own)));
        }
    };
    let (control, catalog) = (Authority::new(Arc::clone(&connection)), ReplicaCatalog::new(connection));
    Ok(preview(&request, &control, &catalog).await.map_err(refused))
}

impl Report {
    fn of(object: &TablePlacement, found: Result<Preview, Note>) -> Self {
        let (view, planned, findings) = match found {
            Ok(preview) => (preview.view, preview.statements, Vec::new()),
            Err(note) => (Default::default(), Vec::new(), vec![note]),
        };
        let verdict = match findings.first().map(|note| note.level) {
            Some(Level::Block) => Verdict::Blocked,
            Some(Level::Unknown) => Verdict::Unknown,
            Some(_) => Verdict::Waiting,
            None if planned.is_empty() => Verdict::Done,
            None => Verdict::Admissible,
        };
        let names = |replicas: &[Replica]| replicas.iter().map(Replica::endpoint).collect();
        Self {
            verdict,
            placement: format!("{}/{}", object.namespace().unwrap_or_default(), object.name_any()),
            table: format!("{}.{}", object.spec.database, object.spec.table),
            holders: names(&view.holders),
            wanted: names(&view.wanted),
            surplus: names(&view.surplus),
            bytes_to_fetch: view.bytes_to_fetch,
            reclaim: object.spec.reclaim.unwrap_or_default(),
            findings,
            statements: planned.iter().map(statement).collect(),
        }
    }

    fn screen(&self) -> String {
        let mut out = match self.table.as_str() {
            "." => format!("no valid {KIND} found\n"),
            table => format!("{}: the replicas of {table}\n", self.placement),
        };
        if self.bytes_to_fetch > 0 {
            out.push_str(&format!("  {} bytes to fetch\n", self.bytes_to_fetch));
        }
        out.push_str(&replicas(&self.holders, &self.wanted, &self.surplus));
        if !self.findings.is_empty() {
            out.push_str("\nFindings\n");
            out.extend(self.findings.iter().map(|note| note.shown(WIDTH)));
        }
        let when =
            if self.reclaim == Reclaim::Automatic { "then" } else { "after `publication-operator reclaim`" };
        let parts = [("add", "add replicas".to_owned()), ("reclaim", format!("drop surplus copies, {when}"))];
        for (step, purpose) in parts {
            let own = self.statements.iter().filter(|statement| statement.step == step);
            let rows: Vec<_> =
                own.map(|statement| [statement.replica.clone(), statement.sql.clone()]).collect();
            if !rows.is_empty() {
                out.push_str(&format!("\nStatements that would {purpose}\n{}", columns("  ", &rows)));
            }
        }
        let closing = match self.verdict {
            Verdict::Admissible => "Admissible: nothing blocks this placement.",
            Verdict::Done => "Done already: the table is on exactly these replicas.",
            Verdict::Blocked => "Blocked: fix the BLOCK finding before you apply it.",
            Verdict::Waiting => "Waiting: if you apply it now, it starts when the WAIT finding clears.",
            Verdict::Unknown => "Could not tell: the UNKNOWN finding shows what could not be read.",
        };
        format!("{out}\n{closing} Nothing was written. (exit code {})\n", self.verdict.exit_code())
    }
}

fn statement(planned: &Planned) -> Statement {
    let sql = match &planned.step {
        Step::Send(statement) => sql::local::statement(statement),
        Step::Sync(table) => sql::local::sync_replica(table),
    };
    let step = if planned.reclaims { "reclaim" } else { "add" };
    Statement { step, replica: planned.replica.endpoint(), sql: sql.text().to_owned() }
}

/// The part of a screen that says what each replica is. Those that neither have nor get the table are left out.
pub(crate) fn replicas(holders: &[String], wanted: &[String], surplus: &[String]) -> String {
    let row = |name: &String| {
        let role = match (wanted.contains(name), holders.contains(name)) {
            (true, true) => "holder",
            (true, false) => "wanted; does not serve the table yet",
            (false, true) => "surplus; serves the table until it is reclaimed",
            (false, false) => "surplus; does not serve the table",
        };
        [name.clone(), role.to_owned()]
    };
    let rows: Vec<_> = wanted.iter().chain(surplus).map(row).collect();
    if rows.is_empty() { String::new() } else { format!("\nReplicas\n{}", columns("  ", &rows)) }
}
