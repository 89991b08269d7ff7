//! `plan` of a PublicationSet: the plan of each table, and one verdict.

use super::gather::Look;
use super::report::{Report, Verdict};
use super::screen::{closing, table};
use super::{Answer, PLANS_AT_ONCE, manifest, planned};
use crate::api::{self, PublicationSet};
use crate::cluster_access;
use crate::environment::kube_now;
use crate::presentation::note::Note;
use futures::{StreamExt, stream};
use kube::{Api, ResourceExt};
use publication_protocol::types::finding::Finding;
use serde::Serialize;
use serde_json::Value;

pub(super) const KIND: &str = "PublicationSet";
const WIDTH: usize = 110;

#[derive(Debug, Serialize)]
struct SetReport {
    verdict: Verdict,
    /// Namespace and name of the object; the file, where none can be read from it.
    set: String,
    /// About the set as a whole.
    findings: Vec<Note>,
    tables: Vec<Report>,
}

pub(super) async fn answer(
    look: Look<'_>,
    file: &str,
    document: &Value,
    namespace: Option<String>,
) -> Answer {
    let report = match parse(document, namespace) {
        Ok(set) => report(look, set).await,
        Err(finding) => refused(file.to_owned(), &finding),
    };
    Answer::new(report.verdict, &report, screen(&report))
}

fn parse(document: &Value, namespace: Option<String>) -> Result<PublicationSet, Finding> {
    manifest::check_fields(document, api::set_spec_schema())?;
    let mut set =
        api::decode::<PublicationSet>(document).map_err(|error| manifest::invalid(error.to_string()))?;
    set.metadata.namespace = namespace;
    let cluster = &set.spec.cluster_ref;
    manifest::object_names(&set.metadata, &cluster.name, cluster.namespace.as_deref())?;
    cluster_access::set::check(&set)?;
    cluster_access::invocation(&set.as_whole())?;
    Ok(set)
}

fn refused(set: String, finding: &Finding) -> SetReport {
    SetReport { verdict: Verdict::Blocked, set, findings: vec![Note::of(finding, false)], tables: Vec::new() }
}

async fn report(look: Look<'_>, mut set: PublicationSet) -> SetReport {
    let namespace = set.namespace().unwrap_or_default();
    let name = format!("{namespace}/{}", set.name_any());
    let mut findings = Vec::new();
    let existing = match (look.client, set.metadata.name.as_ref().filter(|name| !name.is_empty())) {
        (Ok(client), Some(own)) => {
            let found = Api::<PublicationSet>::namespaced(client.clone(), &namespace).get_opt(own).await;
            found.unwrap_or_else(|error| {
                findings.push(super::gather::unread(&format!("{KIND} {name}"), &super::gather::said(&error)));
                None
            })
        }
        _ => None,
    };
    let identified = existing.is_some() || set.spec.invocation_id.is_some();
    match existing {
        Some(found) if found.spec == set.spec => set = found,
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
    let all = set.tables();
    let plans = Vec::from_iter(all.iter().map(|table| Box::pin(planned(look, table, &all))));
    let mut tables: Vec<Report> = stream::iter(plans).buffered(PLANS_AT_ONCE).collect().await;
    for plan in &mut tables {
        plan.operation.take_if(|_| !identified);
    }
    let mut verdicts: Vec<Verdict> = tables.iter().map(|table| table.verdict).collect();
    verdicts.extend(findings.first().map(|_| Verdict::Unknown));
    SetReport { verdict: Verdict::worst(&verdicts), set: name, findings, tables }
}

fn screen(report: &SetReport) -> String {
    let mut out = String::new();
    for plan in &report.tables {
        out.push_str(table(plan).trim_end().trim_end_matches(&closing(plan.verdict)));
    }
    out.push_str(&format!("Set {}\n", report.set));
    for table in &report.tables {
        out.push_str(&format!("  {}: {:?}\n", table.target.as_deref().unwrap_or("-"), table.verdict));
    }
    report.findings.iter().for_each(|note| out.push_str(&format!("{}\n", note.shown(WIDTH).trim_end())));
    if !report.tables.is_empty() {
        out.push_str("  No table is swapped until all are admitted, and no old table is retired until all are swapped.\n");
    }
    format!("{out}\n{}\n", closing(report.verdict))
}
