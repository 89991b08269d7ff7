//! U-1, U-2: whether a publication leaves an orphan, before the record is taken and with all records held.

use super::link::{Binding, Resolved};
use super::measured::attempt;
use super::survey::{Link, Survey};
use super::table::Unusable;
use super::{CHILDREN_MAX, shown};
use crate::admission::checks::{Audit, Job, Measured, Measurement, Query, Scan, explain, lacks_connection};
use crate::admission::revalidation::Revalidation;
use crate::record::{CheckKind, CheckOutcome, References, Scanned};
use crate::sql::parse::TableName;
use crate::types::canonical::{Canonical, Digest};
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::rule::Rule;
use crate::types::text::amount;

/// What became of one reference. Counts only, never a value.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ReferenceResult {
    /// Its name in the child's spec.
    pub name: String,
    /// None if there is nothing to scan.
    pub result: Option<CheckOutcome>,
    /// Orphans.
    pub count: u64,
    /// Both tables, or what is wrong.
    pub message: String,
}

/// The state of a publication's references.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Assessment {
    /// The target's own references, then those of its live children.
    pub results: Vec<ReferenceResult>,
    /// The scans that have not passed.
    pub jobs: Vec<Job>,
    /// Worst first.
    pub findings: Vec<Finding>,
    /// Jobs that are worth running again after a pause.
    retry: Vec<String>,
    /// One of the findings waits for a connection between servers.
    lacks_connection: bool,
    /// What the record will hold.
    pub(crate) references: References,
    /// U-3: the tables on the other side that the operation does not publish.
    pub(crate) guests: Vec<TableName>,
}

type Found = Result<u64, (Severity, String)>;

impl Survey {
    /// Judges a complete survey.
    pub(crate) fn assess(&self, measured: Option<&Measured>) -> Assessment {
        let mut all = Assessment { references: self.references(), ..Assessment::default() };
        let (mut bindings, mut busy) = (Vec::new(), false);
        for link in self.links() {
            let other = if link.outgoing { &link.reference.parent } else { link.child };
            let resolved = self.has_room(link).and_then(|()| self.resolve(link));
            let resolved = match resolved {
                Ok(resolved) => resolved,
                Err(why) => {
                    all.refuse(link, why);
                    continue;
                }
            };
            let exists = link.outgoing || resolved.scan.is_some();
            if exists && self.publishing(other).is_none() && !all.guests.contains(other) {
                all.guests.push(other.clone());
            }
            bindings.push(resolved.binding);
            busy |= self.judge(&mut all, link, resolved, measured);
        }
        let scanned = Scanned { binding: digest(&bindings, busy), busy };
        all.references.scanned = (!bindings.is_empty()).then(|| Box::new(scanned));
        all.findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
        all
    }

    fn has_room(&self, link: Link<'_>) -> Result<(), Unusable> {
        let parent = &link.reference.parent;
        let listed = self.standing_of(parent).map_or(&[][..], |it| &it.references.children);
        if listed.len() < CHILDREN_MAX || listed.contains(link.child) {
            return Ok(());
        }
        Err(Unusable::Wrong(format!(
            "at most {CHILDREN_MAX} tables may refer to {}; its next publication forgets those that were dropped",
            shown(parent)
        )))
    }

    /// Returns whether the result is older than the rows of a live table.
    fn judge(&self, all: &mut Assessment, link: Link<'_>, it: Resolved, measured: Option<&Measured>) -> bool {
        let Some((scan, server)) = it.scan.map(Box::new).zip(self.inventory.replicas.first()) else {
            all.add(link, None, 0, between(link));
            return false;
        };
        let attempt = attempt(it.binding, measured);
        let (server, replica) = (server.server_uuid.clone(), self.inventory.name_of(server));
        let query = Query { server, replica, scan: Scan::Orphans(scan) };
        let rows = it.child_rows.filter(|_| !attempt.busy);
        let found = match (it.filtered, it.lagging, attempt.measurement) {
            (Some(table), ..) => {
                let why =
                    format!("a row policy hides rows of {table} from the operator's user; exempt that user");
                all.not_run(link, Severity::Block, why);
                return false;
            }
            (None, Some(table), None) => {
                all.not_run(
                    link,
                    Severity::Wait,
                    format!("the replicas of {table} do not have the same parts yet"),
                );
                return false;
            }
            (None, _, measurement) => measurement.map(|measurement| found(measurement, &query.scan, rows)),
        };
        all.lacks_connection |=
            matches!(attempt.measurement, Some(Err(why)) if lacks_connection(why, Some(&query.scan)));
        let passed = found == Some(Ok(0));
        if matches!(found, Some(Err(_))) || attempt.busy {
            all.retry.push(attempt.job.clone());
        }
        match found {
            None => all.add(link, Some(CheckOutcome::Running), 0, between(link)),
            Some(Ok(0)) if attempt.busy => {
                let why = format!(
                    "{}: a live table is being written to; its newest rows were not checked",
                    between(link)
                );
                all.findings.push(rule(link).warns(ErrorCode::CheckNotRun, about(link, &why)));
                all.add(link, Some(CheckOutcome::Warned), 0, why);
            }
            Some(Ok(0)) => all.add(link, Some(CheckOutcome::Passed), 0, between(link)),
            Some(Ok(count)) => all.violated(link, count, orphans(link, count)),
            Some(Err((severity, why))) => all.not_run(link, severity, why),
        }
        if !passed {
            all.jobs.push(Job { name: attempt.job, kind: CheckKind::Reference, queries: vec![query] });
        }
        attempt.busy
    }

    /// D-1, with all records held: whether the tables are still those that were scanned.
    pub(crate) fn confirm(&self, scanned: &Scanned) -> Revalidation {
        let mut bindings = Vec::new();
        for link in self.links() {
            match self.resolve(link) {
                Ok(resolved) => bindings.push(resolved.binding),
                Err(Unusable::Unread(finding)) => return Revalidation::Unreadable(finding),
                Err(Unusable::Wrong(_)) => {}
            }
        }
        if digest(&bindings, scanned.busy) == scanned.binding {
            return Revalidation::Holds;
        }
        let message = "references: a table changed after it was scanned for orphans; scanning again";
        Revalidation::Changed(Rule::R2.waits(ErrorCode::ChecksRunning, message))
    }
}

impl Assessment {
    fn add(&mut self, link: Link<'_>, result: Option<CheckOutcome>, count: u64, message: String) {
        if result == Some(CheckOutcome::Running) {
            let finding = about(link, &format!("scanning {} for orphans", shown(link.child)));
            self.findings.push(rule(link).waits(ErrorCode::ChecksRunning, finding));
        }
        self.results.push(ReferenceResult { name: link.reference.name.clone(), result, count, message });
    }

    fn violated(&mut self, link: Link<'_>, count: u64, why: String) {
        self.findings.push(rule(link).blocks(ErrorCode::ReferenceViolated, about(link, &why)));
        self.add(link, Some(CheckOutcome::Failed), count, why);
    }

    fn not_run(&mut self, link: Link<'_>, severity: Severity, why: String) {
        self.findings.push(Finding::new(
            severity,
            ErrorCode::CheckNotRun,
            rule(link).id(),
            about(link, &why),
        ));
        self.add(link, Some(CheckOutcome::NotRun), 0, why);
    }

    fn refuse(&mut self, link: Link<'_>, why: Unusable) {
        match why {
            Unusable::Wrong(why) => self.violated(link, 0, why),
            Unusable::Unread(finding) => {
                self.add(link, Some(CheckOutcome::NotRun), 0, finding.message.clone());
                self.findings.push(finding);
            }
        }
    }

    /// Adds the references to the audit of the checks. Nobody is asked for an approval until both have passed.
    pub(crate) fn add_to(&self, audit: &mut Audit) {
        if self.findings.iter().any(|finding| finding.severity > Severity::Warn) {
            audit.findings.retain(|finding| finding.code != ErrorCode::ApprovalRequired);
            (audit.approval_digest, audit.checked.approval) = (None, None);
        }
        audit.findings.extend(self.findings.iter().cloned());
        audit.findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
        audit.lacks_connection |= self.lacks_connection;
        audit.jobs.extend(self.jobs.iter().cloned());
        audit.not_run.extend(self.retry.iter().map(|job| (job.clone(), String::new())));
        audit.references.clone_from(&self.results);
    }
}

/// How many orphans a scan found, or why that is not known. `rows` is how many rows the child has.
fn found(measurement: &Measurement, scan: &Scan, rows: Option<u64>) -> Found {
    match (measurement.as_deref().map_err(|why| explain(why, Some(scan)))?, rows) {
        ([(read, _)], Some(rows)) if *read != rows => Err((
            Severity::Block,
            format!("the scan read {read} of {}; a row policy may hide rows from it", amount(rows, "row")),
        )),
        ([(_, orphans)], _) => Ok(*orphans),
        _ => Err((Severity::Block, "the scan gave no result".to_owned())),
    }
}

fn digest(bindings: &[Binding], busy: bool) -> Digest {
    let add = |all: Canonical, binding: &Binding| {
        let all = all.bytes(binding.tables.bytes());
        if busy { all } else { all.bytes(binding.live.bytes()) }
    };
    bindings.iter().fold(Canonical::new("references/v1"), add).digest()
}

fn rule(link: Link<'_>) -> Rule {
    if link.outgoing { Rule::U1 } else { Rule::U2 }
}

fn about(link: Link<'_>, text: &str) -> String {
    let name = &link.reference.name;
    if link.outgoing {
        format!("reference {name}: {text}")
    } else {
        format!("reference {name} of {}: {text}", shown(link.child))
    }
}

fn between(link: Link<'_>) -> String {
    format!("{} -> {}", shown(link.child), shown(&link.reference.parent))
}

fn orphans(link: Link<'_>, count: u64) -> String {
    let (child, parent) = (shown(link.child), shown(&link.reference.parent));
    let rows = amount(count, "row");
    if link.outgoing {
        format!("{rows} of {child} would have no parent in {parent}")
    } else {
        format!(
            "{rows} of {child} would lose their parent in {parent}; keep the keys, or publish both tables in one set"
        )
    }
}
