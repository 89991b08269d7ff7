//! Writes a rebuild's status, also while a pass runs.

use super::{Context, events, status};
use crate::api::{TableRebuild, TableRebuildStatus};
use crate::clickhouse::rebuild::Servers;
use crate::controller::log;
use crate::environment::{kube_now, now};
use crate::kubernetes::leader::Pause;
use crate::kubernetes::writes::write_status;
use kube::ResourceExt;
use kube::runtime::reflector::ObjectRef;
use publication_protocol::driver::rebuild::{Report, View};
use publication_protocol::record::rebuild::Stage;
use publication_protocol::types::identity::Names;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};

const TICK: Duration = Duration::from_secs(1);
/// The servers are asked about a statement once it has run this long, and then at this interval.
const FIRST_LOOK: Duration = Duration::from_secs(2);
const LOOK_INTERVAL: Duration = Duration::from_secs(5);
/// A pass that shows no progress for this long, while no server runs its statement, has lost a connection.
const STANDSTILL: Duration = Duration::from_secs(90);

pub(super) struct Reporter<'a> {
    object: &'a TableRebuild,
    ctx: &'a Context,
    /// The last view of the running pass, and when it came.
    latest: watch::Sender<(View, Instant)>,
    /// The pass waits until the status shows its pause.
    pausing: Notify,
    /// A reporter lasts for the whole pause.
    pause: Mutex<Option<Pause>>,
}

impl<'a> Reporter<'a> {
    pub(super) fn new(object: &'a TableRebuild, ctx: &'a Context) -> Self {
        let latest = watch::Sender::new((View::default(), Instant::now()));
        Self { object, ctx, latest, pausing: Notify::new(), pause: Mutex::new(None) }
    }

    fn shown(&self) -> Option<TableRebuildStatus> {
        self.ctx.shown.get(&self.object.uid().unwrap_or_default())
    }

    pub(super) fn shows_the_pause(&self) -> bool {
        self.shown().is_some_and(|it| it.paused_since.is_some())
    }

    pub(super) fn has_ended(&self) -> bool {
        self.shown().as_ref().or(self.object.status.as_ref()).is_some_and(|it| it.completion_time.is_some())
    }

    /// True if the record has reached a stage that is news for the publication. That waits for the copy from the start, and its
    /// reads would prolong a pause that is not sealed yet.
    pub(super) fn note(&self, view: &View) -> bool {
        let stage = |view: &View| view.record.as_ref().map(|record| record.stage);
        let (before, _) = self.latest.send_replace((view.clone(), Instant::now()));
        let is_paused = view.record.as_ref().is_some_and(|record| record.paused_ms.is_some());
        let mut pause = self.pause.lock().unwrap_or_else(PoisonError::into_inner);
        *pause = is_paused.then(|| pause.take().unwrap_or_else(|| self.ctx.shared.stop.term.pause()));
        if stage(view) == Some(Stage::Paused) && !self.shows_the_pause() {
            self.pausing.notify_one();
        }
        match (stage(&before), stage(view)) {
            (None, _) | (Some(Stage::Pending), Some(Stage::Copying)) | (_, Some(Stage::Paused)) => false,
            (before, now) => before != now,
        }
    }

    pub(super) async fn show(&self, view: &View, report: &Report) -> kube::Result<()> {
        let (shared, shown) = (&self.ctx.shared, self.shown());
        let uid = self.object.uid().unwrap_or_default();
        let old = shown.as_ref().or(self.object.status.as_ref());
        let contested = self.contested(view, report);
        let report = contested.as_ref().unwrap_or(report);
        let mut new = status::project(self.object, old, (view, report), kube_now());
        new.operator = Some(shared.name.clone());
        new.operator_version = Some(env!("CARGO_PKG_VERSION").to_owned());
        if old != Some(&new) {
            if old.is_none_or(|old| (old.phase, &old.error) != (new.phase, &new.error)) {
                log::settled(
                    status::finding(view, report).as_ref(),
                    &format!("the rebuild is in phase {}", new.phase.unwrap_or_default()),
                );
            }
            write_status(&shared.client, self.object, &new, None).await?;
        }
        self.ctx.announced.update(&uid, |announced| {
            let news = announced.news(old.and_then(|it| it.phase), &new, view);
            events::send(&self.ctx.recorder, self.object, news);
        });
        shared.metrics.rebuilds.changed(shown.as_ref(), Some(&new));
        if new.completion_time.is_some() && old.is_none_or(|old| old.completion_time.is_none()) {
            shared.metrics.rebuilds.ended(&new, self.object.metadata.deletion_timestamp.is_some());
        }
        shared.metrics.rebuild_progress.show(&self.object.metadata, Some(&new));
        self.ctx.shown.set(&uid, Some(new));
        Ok(())
    }

    /// The report to show instead, if another operator keeps the rebuild from getting on.
    fn contested(&self, view: &View, report: &Report) -> Option<Report> {
        let (ctx, uid) = (self.ctx, self.shown().and(self.object.uid())?);
        let stored = ctx.rebuilds.get(&ObjectRef::from_obj(self.object))?;
        if let Some(status) = &stored.status {
            ctx.rivals.update(&uid, |rival| rival.note(&ctx.shared.name, status));
        }
        let why = ctx.rivals.get(&uid).finding(&ctx.shared.name, view, now().wall_ms)?;
        matches!(report, Report::Again(..)).then_some(Report::Again(0, Some(why)))
    }

    /// Shows the progress while the pass runs. None if the pass was dropped, which never happens while writers are paused.
    pub(super) async fn during(
        &self,
        (servers, names): (&Servers<'_>, &Names),
        is_called_off: impl Fn() -> bool,
        pass: impl Future<Output = Report>,
    ) -> Option<Report> {
        let (ended, dropped, begun) = (Notify::new(), Notify::new(), Instant::now());
        let working = async {
            let report = tokio::select! {
                report = pass => Some(report),
                () = dropped.notified() => None,
            };
            ended.notify_one();
            report
        };
        // It finishes its write, so that an older status never lands on a newer one.
        let showing = async {
            let (mut alive, mut looked) = (begun, None::<Instant>);
            loop {
                tokio::select! {
                    () = ended.notified() => break,
                    _ = timeout(TICK, self.pausing.notified()) => {}
                }
                let is_paused =
                    || self.latest.borrow().0.record.as_ref().is_some_and(|it| it.stage.may_pause());
                let (mut view, since) = self.latest.borrow().clone();
                alive = alive.max(since);
                if !is_paused() && (is_called_off() || alive.elapsed() > STANDSTILL) {
                    dropped.notify_one();
                } else if looked.is_some_and(|at| at > since && at.elapsed() < LOOK_INTERVAL) {
                    // The status has what the last look found, which is ahead of this view.
                    continue;
                } else if !is_paused() && since.elapsed() > FIRST_LOOK {
                    looked = Some(Instant::now());
                    let running = servers.running(names).await;
                    if running.values().any(|it| !it.is_empty()) {
                        alive = Instant::now();
                    }
                    view.add_running(&running, since.elapsed());
                }
                // What the last pass has found stays in the status until this one gets further.
                let has_error = self.shown().is_some_and(|it| it.error.is_some());
                let is_news = |stage: Stage| match stage {
                    // The final status never changes, so it waits for the pass's last figures.
                    Stage::Ended => false,
                    Stage::Pending | Stage::Proved | Stage::Lifting => !has_error,
                    _ => true,
                };
                if since > begun && view.record.as_ref().is_some_and(|it| is_news(it.stage)) {
                    let _ = self.show(&view, &Report::Again(0, view.copies_again())).await;
                }
            }
        };
        futures::join!(working, showing).0
    }
}
