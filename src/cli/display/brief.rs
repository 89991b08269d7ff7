//! What `publish` and `rollback` show: what the publication waits for, and a summary at the end. A terminal has one line of progress too.

use super::changes::seconds;
use super::live::{Size, fitted};
use super::screen::{error_part, is_checking, stuck_part, warning_part};
use super::view::View;
use super::watch::{Followed, Shown, Viewer};
use crate::api::{ChangeStatus, CheckStatus, ClusterPublication, Outcome, RetainedStatus};
use crate::cli::colour::draws;
use crate::cli::failure::Failure;
use crate::cli::output::{CLEAR_LINE, for_people, put};
use crate::cli::printed::shell_word;
use crate::cli::target::split;
use crate::planner::screen::is_partial;
use crate::presentation::audit::{AuditView, change_rows, rollup_row};
use crate::presentation::text::{columns, screen};
use kube::ResourceExt;
use std::time::{Duration, Instant};

/// Most waits are over sooner, and are not worth lines that stay on the screen.
const EXPLAIN_AFTER: Duration = Duration::from_secs(3);
/// A running operator writes a status at once.
const UNSEEN_AFTER: Duration = Duration::from_secs(10);
const UNSEEN: &str = "The operator has not seen the publication yet. Check that it runs, and that it watches this namespace.\n";
/// How often a log gets the line of progress.
const LOG_EVERY: Duration = Duration::from_secs(30);

pub(in crate::cli) struct Brief<K> {
    object: K,
    /// What the command counted itself. A status has the rows only if there are checks or an approval.
    counted: Option<ChangeStatus>,
    evolved: bool,
    /// It had succeeded before this run, so another table may be live by now.
    is_repeat: bool,
    /// When the command began, which may have loaded the candidate since.
    begun: Instant,
    logged: Instant,
    /// The code or cause of the present wait.
    wait: Option<String>,
    /// When to explain that wait, unless that is done.
    explain_at: Option<Instant>,
    /// The last explanation, which the summary does not repeat.
    explained: String,
}

impl<K: Followed> Brief<K> {
    pub(in crate::cli) fn new(
        object: &K,
        begun: Instant,
        counted: Option<ChangeStatus>,
        evolved: bool,
    ) -> Self {
        let now = Instant::now();
        let (wait, explain_at, explained) = (None, Some(now + UNSEEN_AFTER), String::new());
        let is_repeat = object.shown().whole().is_final();
        Self {
            object: object.clone(),
            counted,
            evolved,
            is_repeat,
            begun,
            logged: now,
            wait,
            explain_at,
            explained,
        }
    }

    fn summary(&self) -> String {
        let object = &self.object;
        let (shown, tables) = (object.shown(), object.publications());
        let whole = shown.whole();
        let (name, namespace) = (object.name_any(), object.namespace().unwrap_or_default());
        let mut out: String =
            tables.iter().map(|table| table_summary(table, self.counted.as_ref(), self.is_repeat)).collect();
        out += &shown.rollups();
        let took =
            (!self.is_repeat).then(|| format!(" in {:.0} s", self.begun.elapsed().as_secs_f64().max(1.0)));
        out += &format!("Succeeded{}.\n{}", took.unwrap_or_default(), warning_part(whole));
        out.extend(how_to_undo(object, self.evolved));
        out + &format!("Details:     publication-operator status {name} -n {namespace}\n")
    }
}

impl<K: Followed> Viewer<K> for Brief<K> {
    fn next(&mut self, object: &K) -> Result<bool, Failure> {
        self.object = object.clone();
        self.tick(false)
    }

    fn tick(&mut self, silent: bool) -> Result<bool, Failure> {
        let shown = self.object.shown();
        let view = shown.whole();
        let wait = view.error.as_ref().map(|error| error.code.clone()).or(view.cause.clone());
        if wait != self.wait {
            (self.wait, self.explain_at) = (wait, Some(Instant::now() + EXPLAIN_AFTER));
        }
        let (is_checking, step) = (is_checking(view), view.rollup_step());
        let mut explained = String::new();
        if self.explain_at.take_if(|at| !is_checking && step.is_none() && *at <= Instant::now()).is_some() {
            self.explained = if view.is_unseen() && !silent { UNSEEN.to_owned() } else { trouble(view) };
            explained =
                if self.explained.is_empty() { explained } else { for_people(&screen(&self.explained)) };
        }
        let doing = match (&self.wait, &view.replicas_committed) {
            _ if silent => "the API server is not responding".to_owned(),
            _ if is_checking => "running the checks".to_owned(),
            (Some(wait), _) => step.map_or_else(|| format!("waiting ({wait})"), str::to_owned),
            (None, Some(count)) => format!("published on {count} replicas"),
            (None, None) => "waiting for the operator".to_owned(),
        };
        let line = screen(&format!("  {}  {doing}", seconds(self.begun.elapsed())));
        if !draws() {
            if self.logged.elapsed() >= LOG_EVERY {
                (explained, self.logged) = (explained + &line, Instant::now());
            }
            return Ok(put(&explained)?);
        }
        // A line that wraps could not be drawn over.
        let line = fitted(&line, &[], "", Size { rows: usize::MAX, ..Size::now() }).concat();
        Ok(put(&format!("{CLEAR_LINE}{explained}{line}"))?)
    }

    fn end(&mut self) -> Result<(), Failure> {
        let shown = self.object.shown();
        let text = match shown.whole().outcome {
            Some(Outcome::Succeeded) => self.summary(),
            _ if self.object.publications().iter().all(has_sent_nothing) => {
                refusal(&self.object, &self.explained)
            }
            _ => shown.screen(),
        };
        put(&format!("{}{}", if draws() { CLEAR_LINE } else { "" }, for_people(&screen(&text))))?;
        Ok(())
    }
}

/// A line with the command that undoes a publication. None unless every old table is kept.
pub(in crate::cli) fn how_to_undo<K: Followed>(object: &K, evolved: bool) -> Option<String> {
    let (shown, tables) = (object.shown(), object.publications());
    let (whole, namespace) = (shown.whole(), object.namespace().unwrap_or_default());
    let what = match tables.as_slice() {
        [table] if K::kind(&()) == "ClusterPublication" => {
            let (spec, id) = (&table.spec, whole.operation.as_deref().unwrap_or_default());
            let cluster = format!("{}/{}", spec.cluster_ref.namespace_or(&namespace), spec.cluster_ref.name);
            let mut table = shell_word(&whole.target);
            if split(&whole.target, None).is_err() {
                table += &format!(" --database {}", shell_word(&spec.database));
            }
            let evolve = if evolved { " --evolve" } else { "" };
            format!("{table} --cluster {cluster} --to {id:.12}{evolve}")
        }
        _ => format!("set/{}", object.name_any()),
    };
    let is_kept = tables.iter().all(|table| kept_until(table).is_some());
    is_kept.then(|| format!("To undo it:  publication-operator rollback {what} -n {namespace}\n"))
}

/// Otherwise the state of each replica matters, and the whole status is shown.
fn has_sent_nothing(table: &ClusterPublication) -> bool {
    table.status.as_ref().is_some_and(|status| !status.holds_record() && status.dispatch_time.is_none())
}

fn trouble(view: &View) -> String {
    error_part(view) + &stuck_part(view)
}

fn refusal<K: Followed>(object: &K, explained: &str) -> String {
    let shown = object.shown();
    let state = match shown.whole().outcome {
        Some(_) => "was not published. The live table is unchanged",
        None => "is not published yet",
    };
    let mut out = String::new();
    for table in object.publications() {
        out += &format!("{} {state}.\n", View::of(&table).target);
        if let Some(change) = AuditView::of(table.status.as_ref()).change {
            out += &columns("  ", &change_rows(&change));
        }
    }
    let (name, namespace) = (object.name_any(), object.namespace().unwrap_or_default());
    let error = trouble(shown.whole());
    let error = if error == explained { "" } else { &error };
    format!("{out}{error}Details:     publication-operator status {name} -n {namespace}\n")
}

fn table_summary(table: &ClusterPublication, counted: Option<&ChangeStatus>, is_repeat: bool) -> String {
    let (view, audit) = (View::of(table), AuditView::of(table.status.as_ref()));
    let row = |name: &str, value: String| [name.to_owned(), value];
    let restored = table.status.as_ref().and_then(|status| status.restored_rows);
    let mut rows = match (&audit.change, counted, table.spec.rows.exact.or(restored)) {
        (Some(change), ..) => change_rows(change),
        // Only the rows were counted.
        (None, Some(counted), _) => change_rows(counted).into_iter().take(1).collect(),
        (None, None, exact) => exact.map(|exact| row("rows", exact.to_string())).into_iter().collect(),
    };
    rows.extend(view.replicas_committed.map(|count| row("replicas", count)));
    rows.extend(audit.rollups.iter().map(|rollup| row("rollup", rollup_row(rollup).join(": "))));
    rows.extend(audit.checks.iter().chain(&audit.references).map(check_row));
    let partial = is_partial(&view.candidate, &view.target);
    let old = if partial { "old partitions" } else { "old table" };
    match kept_until(table) {
        Some(until) if table.spec.retain.is_none() => {
            rows.push(row(
                old,
                format!("kept until {until}, unless a later publication or rebuild ends that"),
            ));
        }
        Some(until) => rows.push(row(old, format!("kept until {until}"))),
        None if table.status.as_ref().is_some_and(|status| status.predecessor.is_some()) => {
            let due = |kept: &RetainedStatus| {
                format!("not kept, but still in {} until the operator has dropped that table", kept.table)
            };
            rows.push(row(old, own_retained(table).map_or_else(|| "not kept".to_owned(), due)));
        }
        None => {}
    }
    let (what, state) = match (partial, is_repeat) {
        (false, false) => ("", "is live"),
        (true, false) => ("Partitions of ", "are live"),
        (false, true) => ("", "was published by an earlier run"),
        (true, true) => ("Partitions of ", "were published by an earlier run"),
    };
    format!("{what}{} {state}.\n{}", view.target, columns("  ", &rows))
}

pub(in crate::cli) fn check_row(check: &CheckStatus) -> [String; 2] {
    let message = check.message.as_deref().map(|message| format!(": {message}")).unwrap_or_default();
    ["check".to_owned(), format!("{} {}{message}", check.name, check.result)]
}

fn kept_until(table: &ClusterPublication) -> Option<String> {
    let (status, own) = (table.status.as_ref()?, own_retained(table)?);
    // The twin of a publication without retention is listed until the operator has dropped it.
    (Some(&own.until) > status.completion_time.as_ref()).then(|| own.until.0.to_string())
}

fn own_retained(table: &ClusterPublication) -> Option<&RetainedStatus> {
    let status = table.status.as_ref()?;
    status.retained.iter().find(|kept| Some(&kept.operation_id) == status.operation_id.as_ref())
}
