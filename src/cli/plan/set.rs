//! `plan` of a PublicationSet: the plan of each table, and one verdict.

use super::report::Verdict;
use super::screen::{closing, sharded_table};
use super::shards::ShardedReport;
use super::{Args, manifest, planned};
use crate::api::{self, Decode, ExtendedSet};
use crate::cli::Failure;
use crate::cli::access::stated;
use crate::cli::audit::Audited;
use crate::cli::note::Note;
use crate::cli::output::tell;
use crate::cluster_access;
use crate::environment::kube_now;
use kube::{Api, Client, ResourceExt};
use publication_protocol::finding::Finding;
use serde::{Deserialize, Serialize};
use serde_json::Value;

const KIND: &str = "PublicationSet";
const WIDTH: usize = 110;
/// The first that any table has is the set's.
const WORST_FIRST: [Verdict; 4] = [Verdict::Blocked, Verdict::Unknown, Verdict::Waiting, Verdict::Admissible];

#[derive(Debug, Serialize)]
struct SetReport {
    verdict: Verdict,
    /// Namespace and name of the object; the file, where none can be read from it.
    set: String,
    /// About the set as a whole.
    findings: Vec<Note>,
    tables: Vec<Audited<ShardedReport>>,
}

/// The sets of a YAML or JSON text.
pub(super) fn documents(text: &str) -> Vec<Value> {
    let all =
        serde_yaml::Deserializer::from_str(text).map_while(|document| Value::deserialize(document).ok());
    all.filter(|document| document["kind"] == KIND).collect()
}

/// Prints the report, and returns the exit code.
pub(super) fn main(args: &Args, documents: &[Value], text: &str) -> Result<u8, Failure> {
    let report = match parse(documents, text) {
        Ok(set) => crate::cli::inspect::runtime()?.block_on(report(args, set)),
        Err(finding) => refused(super::shown(&args.filename), &finding),
    };
    tell(&report, args.output, screen)?;
    Ok(report.verdict.exit_code())
}

fn parse(documents: &[Value], text: &str) -> Result<ExtendedSet, Finding> {
    let ([document], Err(_)) = (documents, manifest::parse_extended(text)) else {
        return Err(manifest::invalid(format!(
            "the file must have exactly one {KIND} or ClusterPublication"
        )));
    };
    let version = format!("{}/{}", api::GROUP, api::VERSION);
    if document["apiVersion"] != version.as_str() {
        return Err(manifest::invalid(format!("apiVersion: must be {version}")));
    }
    let schema = api::set_spec_schema().unwrap_or_default();
    if let Some(unknown) = manifest::unknown_field("spec", &document["spec"], &schema) {
        return Err(manifest::invalid(format!("{unknown}: unknown field")));
    }
    let set = ExtendedSet::decode(document).map_err(|error| manifest::invalid(error.to_string()))?;
    cluster_access::set::check(&set)?;
    cluster_access::invocation(&set.as_whole())?;
    Ok(set)
}

fn refused(set: String, finding: &Finding) -> SetReport {
    SetReport { verdict: Verdict::Blocked, set, findings: vec![Note::of(finding, false)], tables: Vec::new() }
}

async fn report(args: &Args, mut set: ExtendedSet) -> SetReport {
    let config = args.access.config().await;
    let given = set.metadata.namespace.take().or_else(|| stated(args.namespace.as_ref()));
    set.metadata.namespace = given.or_else(|| config.as_ref().ok().map(|c| c.default_namespace.clone()));
    let client = config.and_then(|config| Ok(Client::try_from(config)?)).map_err(|why| why.to_string());
    let namespace = set.namespace().unwrap_or_default();
    let name = format!("{namespace}/{}", set.name_any());
    let mut findings = Vec::new();
    let existing = match (&client, &set.metadata.name) {
        (Ok(client), Some(own)) => {
            let found = Api::<ExtendedSet>::namespaced(client.clone(), &namespace).get_opt(own).await;
            found.unwrap_or_else(|error| {
                findings.push(super::gather::unread(&format!("{KIND} {name}"), &super::gather::said(&error)));
                None
            })
        }
        _ => None,
    };
    let identified = existing.is_some() || set.spec.invocation_id.is_some();
    match existing {
        Some(found) if found.spec == set.spec && found.additions() == set.additions() => set = found,
        Some(_) => {
            let message = format!(
                "metadata.name: a {KIND} with this name already exists with a different spec, and specs are immutable. Choose another name"
            );
            return refused(name, &manifest::invalid(message));
        }
        // What a file says of these is of the object that it was exported from.
        None => {
            (set.metadata.uid, set.metadata.creation_timestamp) =
                (Some("planned".to_owned()), Some(kube_now()));
            set.status = None;
        }
    }
    let mut tables = Vec::new();
    let all = set.tables();
    for table in all.clone() {
        let mut plan = planned(client.as_ref().map_err(String::as_str), table, &all, args.skip_checks).await;
        plan.report.report.operation.take_if(|_| !identified);
        tables.push(plan);
    }
    let has = |verdict: &Verdict| {
        (*verdict == Verdict::Unknown && !findings.is_empty())
            || tables.iter().any(|table| table.report.report.verdict == *verdict)
    };
    SetReport {
        verdict: WORST_FIRST.into_iter().find(has).unwrap_or(Verdict::Done),
        set: name,
        findings,
        tables,
    }
}

fn screen(report: &SetReport) -> String {
    let mut out = String::new();
    for Audited { report: table, audit } in &report.tables {
        let whole = audit.within(&sharded_table(&table.report, &table.shards), "Findings");
        out.push_str(whole.trim_end().trim_end_matches(&closing(table.report.verdict)));
    }
    out.push_str(&format!("Set {}\n", report.set));
    for table in report.tables.iter().map(|table| &table.report.report) {
        out.push_str(&format!("  {}: {:?}\n", table.target.as_deref().unwrap_or("-"), table.verdict));
    }
    report.findings.iter().for_each(|note| out.push_str(&format!("{}\n", note.shown(WIDTH).trim_end())));
    if !report.tables.is_empty() {
        out.push_str("  No table is swapped until all are admitted, and no old table is retired until all are swapped.\n");
    }
    format!("{out}\n{}\n", closing(report.verdict))
}
