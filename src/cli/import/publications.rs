//! Plans, creates and follows the ClusterPublications of an import, and finds those of earlier runs.

use super::Args;
use crate::api::{
    COPIED_FROM_ANNOTATION, ClusterPublication, ClusterRef, IMPORTED_FROM_ANNOTATION, Outcome, PlanMode,
    PublicationRisk, Retain, TABLE_ROWS_ANNOTATION,
};
use crate::cli::display::view::View;
use crate::cli::display::watch::{Viewer, follow};
use crate::cli::exit::exit_code;
use crate::cli::failure::{Failure, Stop};
use crate::cli::output::note;
use crate::cli::remote_plan::ask;
use crate::cli::submit::{Kube, Options, Rows, Spec, Submission};
use crate::cli::target::{Table, qualified};
use crate::import::{Ready, Report, each, each_statement};
use crate::presentation::note::Level;
use kube::ResourceExt;
use kube::api::ListParams;
use publication_protocol::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A publication has this annotation if its target was empty at the last look, and the user has not let it be replaced.
const EMPTY_TARGET_ANNOTATION: &str = "clickhouse.dpone.dev/empty-target";
/// Such a target is retained for this long, so that a later run can still look into it.
const EMPTY_TARGET_RETENTION: Duration = Duration::from_secs(7 * 86_400);

pub(super) struct Publications<'a> {
    args: &'a Args,
    kube: Kube,
    cluster: ClusterRef,
    options: Options,
}

/// What earlier runs have asked the operator for.
#[derive(Default)]
pub(super) struct Earlier {
    pub pending: Vec<ClusterPublication>,
    /// These candidates are the operator's, because their publications have not failed.
    pub submitted: BTreeSet<String>,
    /// These are the digests of the sources from which tables were published.
    pub published: BTreeSet<String>,
    /// These retained tables were replaced because they were empty. Each has the name of its target.
    pub old_tables: BTreeMap<String, String>,
}

impl<'a> Publications<'a> {
    pub(super) fn new(args: &'a Args, kube: Kube, cluster: ClusterRef) -> Self {
        Self { args, kube, cluster, options: Options::default() }
    }

    pub(super) async fn earlier(&self) -> Result<Earlier, Stop> {
        let (mut earlier, cluster) = (Earlier::default(), qualified(&self.cluster, self.kube.namespace()));
        for object in self.kube.api::<ClusterPublication>().list(&ListParams::default()).await? {
            let table = Table::of(&object);
            let is_here = table.cluster == cluster && table.database == self.args.names().0;
            let Some(digest) =
                object.annotations().get(IMPORTED_FROM_ANNOTATION).filter(|_| is_here).cloned()
            else {
                continue;
            };
            // After `LATE_WRITES` the table is published, and the look into its old table reports the rows.
            let outcome = object
                .status
                .as_ref()
                .and_then(|it| it.is_published().then_some(Outcome::Succeeded).or(it.outcome));
            earlier
                .submitted
                .extend((outcome != Some(Outcome::Failed)).then(|| object.spec.candidate.clone()));
            earlier.old_tables.extend(empty_old_table(&object).map(|it| (it, object.spec.target.clone())));
            match outcome {
                Some(Outcome::Succeeded) => _ = earlier.published.insert(digest),
                Some(Outcome::Failed) => {}
                Some(Outcome::Blocked) | None => earlier.pending.push(object),
            }
        }
        Ok(earlier)
    }

    /// A publication of a killed run changes its target whenever it ends, so nothing may begin before that. Gives an exit code.
    pub(super) async fn await_earlier(&self, report: &mut Report) -> Result<u8, Stop> {
        for object in self.earlier().await?.pending {
            note(&format!("Waiting for the ClusterPublication {} of an earlier run.", object.name_any()));
            let view = self.outcome(&object, self.deadline()).await?;
            if !matches!(view.outcome, Some(Outcome::Succeeded | Outcome::Failed)) {
                report.errors.push(self.trouble(&object, &view));
                return Ok(exit_code(view.outcome));
            }
        }
        Ok(0)
    }

    /// Gives the report what the operator would refuse, and tells which empty targets it would refuse for an earlier write.
    pub(super) async fn plan(
        &self,
        candidates: &[Ready],
        report: &mut Report,
    ) -> Result<BTreeSet<String>, Stop> {
        let plan = async |ready: &'_ Ready| {
            let submission = self.submission(ready, ready.replaces);
            submission.rehearse(&submission.spec).await?;
            let manifest = submission.manifest(&submission.spec);
            Ok::<_, Stop>((
                ready.table.clone(),
                ask(self.kube.client(), self.kube.namespace(), &manifest, PlanMode::Full).await,
            ))
        };
        let (mut written_before, mut to_approve) = (BTreeSet::new(), BTreeSet::new());
        for (table, answer) in each(candidates, plan).await? {
            let answer = answer.map_err(|why| {
                Stop::Unknown(format!("the operator did not plan the publication of {table}: {why}"))
            })?;
            for finding in answer.findings() {
                if finding.rule == Rule::R4.id() {
                    to_approve.insert(table.clone());
                } else if finding.level == Level::Block && finding.rule == Rule::X6.id() {
                    written_before.insert(table.clone());
                } else if finding.level == Level::Block {
                    let is_older = finding.rule == Rule::X5.id();
                    let remedy = if is_older {
                        Some(
                            "`import --cancel` drops the working table, which is older than its target"
                                .to_owned(),
                        )
                    } else {
                        finding.remedy
                    };
                    let remedy = remedy.map(|it| format!(". {it}")).unwrap_or_default();
                    report.errors.push(format!(
                        "the operator would block the publication of {table}: {}{remedy}",
                        finding.message
                    ));
                }
            }
        }
        if !to_approve.is_empty() {
            let names = Vec::from_iter(to_approve).join(", ");
            report.warnings.push(format!(
                "the writers stay stopped until a reviewer gives an approval for the publication of {names}"
            ));
        }
        Ok(written_before)
    }

    pub(super) async fn create(
        &self,
        candidates: &[Ready],
        written_before: &BTreeSet<String>,
    ) -> Result<Vec<ClusterPublication>, Stop> {
        let create = async |ready: &'_ Ready| {
            let submission = self.submission(ready, ready.replaces || written_before.contains(&ready.table));
            let mut annotations = vec![(IMPORTED_FROM_ANNOTATION, ready.source_digest.clone())];
            annotations
                .extend(ready.partitions.is_empty().then(|| (TABLE_ROWS_ANNOTATION, ready.rows.to_string())));
            annotations.extend(ready.structure.clone().map(|digest| (COPIED_FROM_ANNOTATION, digest)));
            annotations.extend(is_empty_table(ready).then(|| (EMPTY_TARGET_ANNOTATION, "true".to_owned())));
            submission.create(&submission.spec, &annotations).await
        };
        each_statement(candidates, create).await
    }

    /// Gives the highest exit code of the publications.
    pub(super) async fn follow(
        &self,
        objects: &[ClusterPublication],
        report: &mut Report,
        published: &mut dyn FnMut(&str),
    ) -> Result<u8, Stop> {
        let (mut code, deadline) = (0, self.deadline());
        for object in objects {
            let view = self.outcome(object, deadline).await?;
            if view.outcome == Some(Outcome::Succeeded) || view.has_late_writes() {
                published(&object.spec.candidate);
            }
            // The caller looks into the old table of a target that was empty, and says what to do with its rows.
            let is_looked_into =
                view.has_late_writes() && object.annotations().contains_key(EMPTY_TARGET_ANNOTATION);
            if view.outcome != Some(Outcome::Succeeded) && !is_looked_into {
                report.errors.push(self.trouble(object, &view));
                code = code.max(exit_code(view.outcome));
            }
        }
        Ok(code)
    }

    /// Even an empty target is retained, because a row can reach it until the swap.
    fn submission(&self, ready: &Ready, discards_writes: bool) -> Submission<'_> {
        let rows = if ready.is_exact {
            Rows { exact: Some(ready.rows), min: None, ..Rows::ANY }
        } else {
            Rows { max: Some(ready.rows), ..Rows::ANY }
        };
        let retention = match ready.replaces {
            true => self.args.retain,
            false if is_empty_table(ready) => EMPTY_TARGET_RETENTION,
            // The operator keeps old partitions that were written to.
            false => Duration::ZERO,
        };
        let spec = Spec {
            cluster_ref: Some(self.cluster.clone()),
            database: Some(self.args.names().0.to_owned()),
            target: Some(ready.target.clone()),
            partitions: ready.partitions.clone(),
            empty_partitions: ready.empty_partitions.clone(),
            candidate: Some(ready.candidate.clone()),
            rows: Some(rows),
            retain: Some(Retain::of(retention)),
            // A candidate with partitions is newer than the writes that the user lets be replaced.
            discard_writes: discards_writes && ready.partitions.is_empty(),
            // The tables of the views are imported too.
            accept: vec![PublicationRisk::StaleViews],
            ..Spec::default()
        };
        Submission::through(self.kube.clone(), &self.options, spec, &[])
    }

    fn deadline(&self) -> Option<tokio::time::Instant> {
        self.args.timeout.map(|it| tokio::time::Instant::now() + it)
    }

    async fn outcome(
        &self,
        object: &ClusterPublication,
        deadline: Option<tokio::time::Instant>,
    ) -> Result<View, Stop> {
        let (api, name) = (self.kube.api::<ClusterPublication>(), object.name_any());
        let (now, mut last) = (api.get(&name).await?, Last { view: View::of(object) });
        let missing = || Failure::from(format!("the ClusterPublication {name} was deleted"));
        let late = async {
            match deadline {
                Some(deadline) => tokio::time::sleep_until(deadline).await,
                None => std::future::pending().await,
            }
        };
        follow(&mut last, (api, &now), |_| true, missing, late).await?;
        Ok(last.view)
    }

    fn trouble(&self, object: &ClusterPublication, view: &View) -> String {
        let what = match view.outcome {
            Some(Outcome::Failed) => "has failed",
            Some(Outcome::Blocked) => "is blocked",
            _ => "has not finished",
        };
        let cause =
            view.error.as_ref().map(|it| format!(": {} ({})", it.message, it.code)).unwrap_or_default();
        format!(
            "the publication of {} {what}{cause}. See `publication-operator status {} -n {}`, and then run the command again",
            object.spec.target,
            object.name_any(),
            self.kube.namespace()
        )
    }
}

fn is_empty_table(ready: &Ready) -> bool {
    !ready.replaces && ready.partitions.is_empty()
}

/// Gives the name under which the publication has retained a target that was empty at the last look.
fn empty_old_table(object: &ClusterPublication) -> Option<String> {
    let status =
        object.status.as_ref().filter(|_| object.annotations().contains_key(EMPTY_TARGET_ANNOTATION))?;
    let own = status.retained.iter().find(|it| Some(&it.operation_id) == status.operation_id.as_ref())?;
    Some(own.table.clone())
}

/// Keeps the last status of a publication, and says only what it waits for.
struct Last {
    view: View,
}

impl Viewer<ClusterPublication> for Last {
    fn next(&mut self, object: &ClusterPublication) -> Result<bool, Failure> {
        let (view, code) = (View::of(object), |view: &View| view.error.as_ref().map(|it| it.code.clone()));
        if let Some(error) =
            view.error.as_ref().filter(|_| view.outcome.is_none() && code(&view) != code(&self.view))
        {
            note(&format!("{} waits: {}", view.publication, error.message));
        }
        self.view = view;
        Ok(true)
    }

    fn tick(&mut self, _: bool) -> Result<bool, Failure> {
        Ok(true)
    }

    fn end(&mut self) -> Result<(), Failure> {
        Ok(())
    }
}
