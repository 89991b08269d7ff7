//! the driver publishes only the content that was checked and approved. Single stories, and a simulation in which
//! writers, approvers, the platform and crashes come between any two port calls.
#![allow(clippy::unwrap_used)]

use crate::support::contents::{Contents, Rows, approval};
use futures::task::noop_waker;
use publication_protocol::admission::checks::{ApprovalNeed, Audit, Check, CheckTerms, Test};
use publication_protocol::driver::{Conclusion, End};
use publication_protocol::receipt::{Document, Scene, of};
use publication_protocol::record::CheckOutcome;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use std::pin::Pin;
use std::task::{Context, Poll};

type Pass = Pin<Box<dyn Future<Output = Conclusion>>>;

fn terms(warns: bool, approval: ApprovalNeed) -> CheckTerms {
    let mut terms = CheckTerms::default();
    terms.list = vec![Check::new("key".into(), Test::Unique(vec!["id".into()]), warns)];
    terms.approval = approval;
    terms
}

fn step(pass: &mut Pass) -> Option<Conclusion> {
    match pass.as_mut().poll(&mut Context::from_waker(&noop_waker())) {
        Poll::Ready(conclusion) => Some(conclusion),
        Poll::Pending => None,
    }
}

fn finish(mut pass: Pass) -> Conclusion {
    (0..1_000).find_map(|_| step(&mut pass)).expect("a pass ends")
}

fn code(conclusion: &Conclusion) -> Option<ErrorCode> {
    conclusion.report.findings.first().map(|finding| finding.code)
}

/// One pass that asks for the queries, and their results for the next one.
fn measure(c: &Contents, terms: &mut CheckTerms) {
    let first = finish(c.begin(terms));
    assert_eq!((first.report.end, code(&first)), (End::Waiting, Some(ErrorCode::ChecksRunning)));
    terms.measured = Some(c.measure(&first.audit.unwrap()));
}

fn approve(c: &Contents, terms: &mut CheckTerms) {
    let waiting = finish(c.begin(terms));
    assert_eq!((waiting.report.end, code(&waiting)), (End::Waiting, Some(ErrorCode::ApprovalRequired)));
    terms.approvals.push(approval(waiting.audit.unwrap().approval_digest.unwrap()));
}

/// The pass, stopped when it has taken the record.
fn until_prepared(c: &Contents, terms: &CheckTerms) -> Pass {
    let mut pass = c.begin(terms);
    while c.phase().as_deref() != Some("PREPARED") {
        assert_eq!(step(&mut pass), None);
    }
    pass
}

// proves: R-1
#[test]
fn a_publication_without_checks_reads_no_content() {
    for approval in [ApprovalNeed::Never, ApprovalNeed::OnWarning] {
        let (c, mut terms) = (Contents::new(), CheckTerms::default());
        terms.approval = approval;
        let done = finish(c.begin(&terms));
        assert_eq!((done.report.end, c.reads(), done.audit), (End::Succeeded, 0, None));
        assert!(done.extension.checked.is_none());
    }
}

// proves
#[test]
fn a_failed_check_blocks_without_the_record_until_the_candidate_is_corrected() {
    let (c, mut terms) = (Contents::new(), terms(false, ApprovalNeed::Never));
    c.write(2);
    measure(&c, &mut terms);
    let failed = finish(c.begin(&terms));
    assert_eq!(
        (failed.report.end, code(&failed), c.phase()),
        (End::Stalled, Some(ErrorCode::CheckFailed), None)
    );
    assert_eq!(failed.report.findings[0].message, "check key: 2 rows repeat the key of another row");
    c.write(0);
    measure(&c, &mut terms);
    let done = finish(c.begin(&terms));
    assert_eq!((done.report.end, c.world.publications()), (End::Succeeded, 1));
    assert_eq!(done.extension.checked.unwrap().results[0].result, CheckOutcome::Passed);
}

// proves: R-2, D-1
#[test]
fn a_change_after_the_record_was_taken_releases_it() {
    let changes: [fn(&Contents); 2] = [|c| c.write(1), |c| c.rows().other_table += 1];
    for (change, restarted) in changes.into_iter().flat_map(|change| [(change, false), (change, true)]) {
        let (c, mut terms) = (Contents::new(), terms(false, ApprovalNeed::Never));
        measure(&c, &mut terms);
        let pass = until_prepared(&c, &terms);
        change(&c);
        terms.measured = None;
        let ended = finish(if restarted { c.begin(&terms) } else { pass });
        assert_eq!((code(&ended), ended.audit), (Some(ErrorCode::ChecksRunning), None));
        assert_eq!((c.phase().as_deref(), c.world.publications()), (Some("RELEASED"), 0));
    }
}

// proves: R-2
#[test]
fn a_restart_after_the_record_was_taken_needs_no_measurement() {
    let (c, mut terms) = (Contents::new(), terms(false, ApprovalNeed::Always));
    measure(&c, &mut terms);
    approve(&c, &mut terms);
    drop(until_prepared(&c, &terms));
    terms.measured = None;
    let done = finish(c.begin(&terms));
    assert_eq!(done.report.end, End::Succeeded);
    assert_eq!(done.extension.checked.unwrap().approval.as_ref(), terms.approvals.first());
}

// proves: R-4
#[test]
fn an_approval_is_for_one_content_and_one_result() {
    let (c, mut terms) = (Contents::new(), terms(true, ApprovalNeed::OnWarning));
    c.write(1);
    measure(&c, &mut terms);
    approve(&c, &mut terms);
    c.write(1);
    measure(&c, &mut terms);
    let stale = finish(c.begin(&terms));
    assert!(stale.report.findings[0].message.contains("PublicationApproval yes is stale"), "{stale:?}");
    approve(&c, &mut terms);
    // The same content version, but a query that reads another table finds more after a restart.
    (c.rows().bad, terms.measured) = (2, None);
    measure(&c, &mut terms);
    approve(&c, &mut terms);
    assert_eq!(c.phase(), None, "waiting holds no record");
    let done = finish(c.begin(&terms));
    assert_eq!((done.report.end, done.report.warnings[0].code), (End::Succeeded, ErrorCode::CheckFailed));
}

// proves: R-4, D-1
#[test]
fn an_approval_that_is_withdrawn_or_newly_demanded_releases_the_record() {
    for before in [ApprovalNeed::Always, ApprovalNeed::Never] {
        let (c, mut terms) = (Contents::new(), terms(false, before));
        measure(&c, &mut terms);
        if before == ApprovalNeed::Always {
            approve(&c, &mut terms);
        }
        drop(until_prepared(&c, &terms));
        (terms.approval, terms.approvals) = (ApprovalNeed::Always, Vec::new());
        assert_eq!(code(&finish(c.begin(&terms))), Some(ErrorCode::ApprovalRequired));
        assert_eq!((c.phase().as_deref(), c.world.publications()), (Some("RELEASED"), 0));
    }
}

/// The receipt of a publication that was checked and approved.
pub fn approved_receipt() -> Document {
    let (c, mut terms) = (Contents::new(), terms(false, ApprovalNeed::Always));
    measure(&c, &mut terms);
    approve(&c, &mut terms);
    let done = finish(c.begin(&terms));
    let scene = Scene::of_report(&done.report, "p/c".into(), "0", c.world.lock().now.wall_ms).unwrap();
    of(scene, None)
}

/// One run of the simulation. The judge knows the true rows and what each person was shown, and reads no digest.
struct Run {
    c: Contents,
    terms: CheckTerms,
    random: u64,
    /// The audit whose queries are running.
    running: Option<Audit>,
    /// The digest in the status, and the rows that its results are about.
    shown: Option<(Digest, Rows)>,
    /// The rows that each existing approval was given for.
    approved: Vec<Rows>,
}

impl Run {
    fn draw(&mut self, below: u64) -> u64 {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % below
    }

    /// Once the last check has begun nothing can protect the table from a writer, so `writes` is false from then on.
    fn disturb(&mut self, writes: bool) {
        match self.draw(60) {
            0 | 1 if writes => {
                let bad = self.draw(2);
                self.c.write(bad);
            }
            2 if writes => self.c.rows().other_table += 1,
            3 => (self.terms.approvals, self.approved) = (Vec::new(), Vec::new()),
            4 => self.terms.approval = ApprovalNeed::Always,
            5..=30 => self.help(),
            _ => {}
        }
    }

    /// The queries end, and a person approves what the status shows.
    fn help(&mut self) {
        if let Some(audit) = self.running.take() {
            self.terms.measured = Some(self.c.measure(&audit));
        }
        if let Some((digest, rows)) = self.shown.take() {
            self.terms.approvals.push(approval(digest));
            self.approved.push(rows);
        }
    }

    /// One pass, unless the process dies in it.
    fn pass(&mut self, calm: bool) {
        let (need, approved, warns) = (self.terms.approval, self.approved.clone(), self.terms.list[0].warns);
        let (mut pass, calls) = (self.c.begin(&self.terms), self.c.world.lock().trace.len());
        let mut read = (self.c.reads(), self.c.rows().clone());
        let conclusion = loop {
            let ended = step(&mut pass);
            if self.c.world.publications() > 0 {
                let rows = self.c.rows().clone();
                assert!(rows.bad == 0 || warns, "published rows that fail their check");
                let needs = need == ApprovalNeed::Always || (need == ApprovalNeed::OnWarning && rows.bad > 0);
                assert!(!needs || approved.contains(&rows), "published {rows:?}, approved {approved:?}");
                return;
            }
            if self.c.reads() != read.0 {
                read = (self.c.reads(), self.c.rows().clone());
            }
            let last_check_began = self.c.world.lock().trace[calls..].contains(&"scan");
            match ended {
                Some(conclusion) => break conclusion,
                None if calm => {}
                // A crash between the dispatching write and its statement needs a verdict, which is another story.
                None if self.c.phase().as_deref() != Some("DISPATCHING") && self.draw(25) == 0 => {
                    (self.terms.measured, self.running) = (None, None);
                    return;
                }
                None => self.disturb(!last_check_began),
            }
        };
        assert_ne!(
            self.c.phase().as_deref(),
            Some("PREPARED"),
            "it waits with the record held: {conclusion:?}"
        );
        if code(&conclusion) == Some(ErrorCode::ChecksRunning) {
            self.running = conclusion.audit.map(|audit| *audit);
        } else {
            self.shown = conclusion.audit.and_then(|audit| Some((audit.approval_digest?, read.1)));
        }
    }
}

// proves
#[test]
fn simulated_writers_approvers_and_crashes_never_get_unchecked_rows_published() {
    let (mut released, mut in_the_storm) = (0, 0);
    for seed in 0..300_u64 {
        let need = [ApprovalNeed::Never, ApprovalNeed::OnWarning, ApprovalNeed::Always][(seed % 3) as usize];
        let terms = terms(seed % 2 == 0, need);
        let mut run =
            Run { c: Contents::new(), terms, random: seed, running: None, shown: None, approved: Vec::new() };
        let open = |run: &Run| run.c.world.publications() == 0;
        for _ in 0..12 {
            if open(&run) {
                run.pass(false);
            }
        }
        in_the_storm += u32::from(!open(&run));
        run.c.write(0);
        for _ in 0..5 {
            if open(&run) {
                run.pass(true);
                run.help();
            }
        }
        assert!(!open(&run), "seed {seed}: good rows with an approval are published in the end");
        run.c.world.judge();
        released += u32::from(run.c.world.phases().iter().any(|phase| phase == "RELEASED"));
    }
    assert!(
        released > 20 && in_the_storm > 100,
        "the races happen: {released} released, {in_the_storm} published"
    );
}
