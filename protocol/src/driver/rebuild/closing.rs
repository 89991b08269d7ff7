//! Closes the writers' workload before a pause, so that their inserts wait and are not refused (Y-17).

use super::failure::done;
use super::port::RebuildPorts;
use super::run::Run;
use super::settings::set_rates;
use super::stop::{POLL_MS, Step, waits, within};
use crate::observation::rebuild::Server;
use crate::rebuild::writers::workload::{Occupant, SET_UP, Traffic, Workload, closed_rate, unusable};
use crate::record::rebuild::Rate;
use crate::types::finding::Finding;
use crate::types::rule::Rule;
use futures_util::future::{Either, join_all, select, try_join_all};
use std::pin::pin;

/// The first closing waits this long for an idle workload, and each further one as much longer.
const PATIENCE_MS: u64 = 300;
const POLL_MS_MAX: u64 = 200;
const TAKE_IT_OUT: &str = "Run long queries outside the workload, or raise maxPauseSeconds (--max-pause). If a busy Distributed table keeps it from draining, turn off its writer's distributed_foreground_insert.";

/// The workload on all servers.
pub(super) struct Closing<'a, P> {
    port: &'a P,
    name: &'a str,
    servers: &'a [Server],
    /// The oldest query that was waited for, which the status names.
    obstacle: Option<Occupant>,
}

impl<'a, P: RebuildPorts> Closing<'a, P> {
    pub(super) fn new(port: &'a P, name: &'a str, servers: &'a [Server]) -> Self {
        Self { port, name, servers, obstacle: None }
    }

    /// Waits for the queries that are running now, and gives the time that this took. The workload is open, so no writer waits.
    pub(super) async fn outlast_running_queries(&mut self, limit_ms: u64) -> Step<u64> {
        let (port, begun_ms) = (self.port, self.port.now().boot_ms);
        let ended = async {
            let (mut running, mut poll_ms) = (occupants(self.read().await?), 0);
            while !running.is_empty() {
                poll_ms = POLL_MS_MAX.min(poll_ms + POLL_MS);
                port.sleep(poll_ms).await;
                self.note(&running);
                let now = occupants(self.read().await?);
                running.retain(|earlier| now.iter().any(|it| it.id == earlier.id));
            }
            Ok::<_, Finding>(())
        };
        within(port, limit_ms, ended).await.ok_or_else(|| self.is_busy())??;
        Ok(port.now().boot_ms - begun_ms)
    }

    /// Returns when the workload is closed and idle everywhere, and gives the time for which writers have waited by then.
    ///
    /// A query can hold a slot on one server while it waits for one on another. Only opening the workload ends that.
    pub(super) async fn close(&mut self, run: &mut Run<'_, P>) -> Step<u64> {
        let (first_ms, limit_ms) = (run.now_ms(), run.request.max_pause_ms);
        let mut patience_ms = 0;
        loop {
            let query_ms = self.outlast_running_queries(limit_ms).await?;
            let own = self.remember(run).await?;
            let begun = self.port.now();
            patience_ms += PATIENCE_MS;
            let is_idle = self.try_closing(run, &own, patience_ms + 2 * query_ms).await;
            if matches!(is_idle, Ok(true)) {
                run.record.paused_ms = Some(begun.wall_ms);
                return Ok(run.now_ms() - begun.boot_ms);
            }
            // No table is paused yet, so the writers need not wait for the lifting.
            let opened = self.set(run, &own, |_, rate| rate.clone()).await;
            is_idle.and(opened)?;
            if run.now_ms() > first_ms + limit_ms || self.port.is_interrupted() {
                return Err(self.is_busy().into());
            }
        }
    }

    /// Stores the workload's own rate on each server. The rebuild has the turn to pause, so no other can have closed it.
    async fn remember(&self, run: &mut Run<'_, P>) -> Step<Vec<(Workload, Rate)>> {
        let rates = &mut run.record.held.get_or_insert_default().rates;
        let mut own = Vec::new();
        for (server, Traffic { workload, .. }) in self.servers.iter().zip(self.read().await?) {
            let rate = if workload.is_closed() {
                rates.get(&server.uuid).cloned().ok_or_else(|| {
                    unusable(self.name, &server.label, "is closed already")
                        .remedied("Give it its own max_queries_per_second and max_burst_queries again.")
                })?
            } else {
                workload
                    .rate()
                    .ok_or_else(|| unusable(self.name, &server.label, "has changed").remedied(SET_UP))?
            };
            rates.insert(server.uuid.clone(), rate.clone());
            own.push((workload, rate));
        }
        run.save().await.map(|()| own)
    }

    /// It is true if the workload has become idle in time.
    async fn try_closing(
        &mut self,
        run: &mut Run<'_, P>,
        own: &[(Workload, Rate)],
        patience_ms: u64,
    ) -> Step<bool> {
        let (port, begun_ms, limit_ms) = (self.port, run.now_ms(), run.request.max_pause_ms);
        let closed = async {
            self.set(run, own, |server, _| closed_rate(server)).await?;
            self.spend_the_last_admission().await?;
            self.obstacle = None;
            // On slow servers, the operator's own requests must not use up the patience.
            let requests_ms = 2 * (run.now_ms() - begun_ms);
            Ok(within(port, patience_ms + requests_ms, self.drain()).await.transpose()?.is_some())
        };
        within(port, limit_ms, closed).await.unwrap_or(Ok(false))
    }

    async fn set(
        &self,
        run: &mut Run<'_, P>,
        own: &[(Workload, Rate)],
        rate: fn(usize, &Rate) -> Rate,
    ) -> Step<()> {
        if !run.journal.is_fresh() {
            run.save().await?;
        }
        let mut changes = Vec::new();
        for (at, (server, (workload, own))) in self.servers.iter().zip(own).enumerate() {
            changes.push((server, workload.clone(), rate(at, own)));
        }
        set_rates(run, changes).await
    }

    /// A closed workload admits one more query. If a writer's comes first, ours waits with the others, and nobody reads its answer.
    async fn spend_the_last_admission(&self) -> Result<(), Finding> {
        let enter = |server: &'a Server| async move {
            let outcome = self.port.enter_workload(&server.uuid, self.name).await;
            done("a query in the writers' workload", &server.label, outcome)
        };
        let entered = try_join_all(Vec::from_iter(self.servers.iter().map(enter)));
        let shown = async {
            while !self.read().await?.iter().all(Traffic::admits_nothing) {
                self.port.sleep(POLL_MS).await;
            }
            Ok(())
        };
        match select(pin!(entered), pin!(shown)).await {
            Either::Left((entered, _)) => entered.map(drop),
            Either::Right((shown, _)) => shown,
        }
    }

    /// Returns when the workload was idle both before and after a flush of the asynchronous inserts.
    async fn drain(&mut self) -> Result<(), Finding> {
        if !self.is_idle().await? {
            // Some of the running inserts may be waiting for their flush.
            self.flush().await?;
            self.until_idle().await?;
        }
        self.flush().await?;
        self.until_idle().await
    }

    async fn until_idle(&mut self) -> Result<(), Finding> {
        while !self.is_idle().await? {
            self.port.sleep(POLL_MS).await;
        }
        Ok(())
    }

    async fn is_idle(&mut self) -> Result<bool, Finding> {
        let traffic = self.read().await?;
        let is_idle = traffic.iter().all(Traffic::is_idle);
        self.note(&occupants(traffic));
        Ok(is_idle)
    }

    async fn flush(&self) -> Result<(), Finding> {
        let flushes = Vec::from_iter(self.servers.iter().map(|it| self.port.flush_inserts(&it.uuid)));
        let outcomes = join_all(flushes).await;
        let mut each = self.servers.iter().zip(outcomes);
        each.try_for_each(|(server, outcome)| done("SYSTEM FLUSH ASYNC INSERT QUEUE", &server.label, outcome))
    }

    async fn read(&self) -> Result<Vec<Traffic>, Finding> {
        let reads = Vec::from_iter(self.servers.iter().map(|it| self.port.traffic(&it.uuid, self.name)));
        try_join_all(reads).await
    }

    fn note(&mut self, running: &[Occupant]) {
        self.obstacle = running.iter().max_by_key(|it| it.elapsed_ms).cloned();
    }

    fn is_busy(&self) -> Finding {
        let obstacle = self.obstacle.as_ref().map_or(
            "a slow server, or an asynchronous insert with distributed_foreground_insert = 1,".to_owned(),
            Occupant::text,
        );
        waits(Rule::Y17, format!("{obstacle} keeps the workload {} busy", self.name)).remedied(TAKE_IT_OUT)
    }
}

fn occupants(traffic: Vec<Traffic>) -> Vec<Occupant> {
    traffic.into_iter().flat_map(|it| it.running).collect()
}
