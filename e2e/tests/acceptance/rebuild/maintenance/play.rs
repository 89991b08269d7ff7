//! Leads one rebuild through the moments of its scenario.

use super::chore::{Chore, Verb};
use super::judge::{has_ids, serves, wanted_rows};
use super::sabotage::Saboteur;
use super::scenario::{Build, Moment, Scenario};
use super::writer::Writer;
use crate::rebuild::PAUSED;
use crate::rebuild::bed::LONG;
use crate::rebuild::trial::{Trial, has_outcome, is_of_test_build};
use crate::stage::expect;
use publication_e2e::error::Context;
use publication_e2e::proxy::{Fault, Installed, Rule, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};
use std::cell::OnceCell;
use std::sync::Arc;

const DIFFERENCE: &str = "the comparison found";
/// A policy or a detached part lingers for so many of the writer's inserts.
const LINGERING: u64 = 2;

pub async fn play(trial: &Trial<'_>, scenario: &Scenario) -> Result<()> {
    let writer = Writer::new(trial, &scenario.tables);
    scenario.tables.create(trial, &writer.first_inserts()).await?;
    let run = Run { trial, scenario, writer, saboteur: OnceCell::new() };
    let never_switches = scenario.sabotage.is_some_and(|it| it.chunks.is_none());
    let status = tokio::select! {
        Err(error) = run.writer.run(scenario.seed, scenario.busy_months) => Err(error),
        status = run.until_it_gives_up(), if never_switches => status,
        status = run.until_it_succeeds(), if !never_switches => status,
    }?;
    if scenario.sabotage.is_some() {
        run.saboteur.get().context("the sabotage")?.has_struck(trial)?;
    }
    if scenario.build == Build::Test { is_of_test_build(&status) } else { Ok(()) }
}

struct Run<'a> {
    trial: &'a Trial<'a>,
    scenario: &'a Scenario,
    writer: Writer<'a>,
    saboteur: OnceCell<Arc<Saboteur>>,
}

/// It holds statements until it is dropped, so that a failed seed does not hold up the others.
struct Hold(Installed);

impl Drop for Hold {
    fn drop(&mut self) {
        self.0.remove();
    }
}

impl Run<'_> {
    async fn until_it_succeeds(&self) -> Result<Value> {
        let (trial, tables) = (self.trial, &self.scenario.tables);
        let candidate = trial.definitions(&trial.candidate).await?;
        self.copy().await?;

        let pause = self
            .hold(Rule::new(Fault::HoldRequest).kind(StatementKind::Update).containing(PAUSED).lasting())?;
        let exchange = self.hold(Rule::new(Fault::HoldRequest).kind(StatementKind::Exchange))?;
        // Small chunks would only make the remaining repairs slow.
        trial.change(json!({"cutover": "Automatic", "maxChunkRows": null})).await?;
        self.reach(&pause, "the pause", |_| false).await?;
        self.at(Moment::BeforeThePause, release(pause)).await?;

        self.reach(&exchange, "the switch", |_| false).await?;
        let ids = self.writer.stop().await;
        let unfiltered = wanted_rows(trial, tables, None).await?;
        let wanted = wanted_rows(trial, tables, self.scenario.filter.as_deref()).await?;
        drop(exchange);
        let status = trial.ending().await?;
        has_outcome(&status, &["Succeeded"])?;
        has_ids(&unfiltered, ids)?;
        serves(trial, tables, &wanted)
            .await
            .map_err(|error| Error::other(format!("{error}\nstatus"), &status))?;
        trial.ends_as(&candidate).await?;
        let field = if tables.has_compared_source() { "rows" } else { "rowsLeftOut" };
        let has_compared = status["comparison"][field].as_u64() > Some(0) || wanted.concat().is_empty();
        expect(&format!("compared rows in {}", status["comparison"]), &has_compared, &true)?;
        Ok(status)
    }

    /// Cancels the rebuild after its second difference, because the last one would take minutes.
    async fn until_it_gives_up(&self) -> Result<Value> {
        let trial = self.trial;
        let target = trial.definitions(&trial.target).await?;
        self.at(Moment::BeforeTheStart, self.start()).await?;
        trial.change(json!({"cutover": "Automatic"})).await?;
        let (mut differences, mut last) = (0, None);
        let status = trial
            .watch("two differences", |status| {
                let message = status["conditions"][0]["message"].as_str().unwrap_or_default();
                let found = message.split_once(DIFFERENCE).map(|(_, found)| found.to_owned());
                differences += usize::from(found.is_some() && found != last);
                last = found;
                differences >= 2 || last.is_some() && status["outcome"].is_string()
            })
            .await?;
        trial.cancel().await?;
        let ids = self.writer.stop().await;
        trial.ends_as(&target).await?;
        has_ids(&wanted_rows(trial, &self.scenario.tables, None).await?, ids)?;
        Ok(status)
    }

    async fn start(&self) -> Result<()> {
        let spec = self.scenario.spec(&self.trial.target);
        match self.scenario.build {
            Build::Shipped => self.trial.start(spec).await,
            Build::Test => self.trial.start_in_test_build(spec).await,
        }
    }

    /// Plays the moments until the rebuild waits for its cutover.
    async fn copy(&self) -> Result<()> {
        let trial = self.trial;
        let is_caught_up = |status: &Value| status["phase"] == "CaughtUp";
        let chunk = |fault, nth| {
            self.hold(Rule::new(fault).kind(StatementKind::Insert).containing("'too late'").nth(nth))
        };
        let before = chunk(Fault::HoldRequest, 2)?;
        self.at(Moment::BeforeTheStart, self.start()).await?;
        self.reach(&before, "a chunk", is_caught_up).await?;
        let after = chunk(Fault::HoldAnswer, 1)?;
        self.at(Moment::BeforeAChunk, release(before)).await?;
        self.reach(&after, "another chunk", is_caught_up).await?;
        self.at(Moment::AfterAChunk, release(after)).await?;
        if self.scenario.step_at(Moment::Suspended).is_some() {
            trial.change(json!({"suspend": true})).await?;
            trial
                .watch("suspended", |status| status["conditions"].to_string().contains("is suspended"))
                .await?;
            self.at(Moment::Suspended, trial.change(json!({"suspend": false}))).await?;
        }
        trial.watch("caught up", is_caught_up).await?;
        self.at(Moment::CaughtUp, async { Ok(()) }).await
    }

    /// Does what the scenario has for this moment. `go_on` lets the operator continue.
    async fn at(&self, moment: Moment, go_on: impl Future<Output = Result<()>>) -> Result<()> {
        let (trial, tables) = (self.trial, &self.scenario.tables);
        let mut lingering = None;
        if let Some(step) = self.scenario.step_at(moment) {
            let begun = step.chore.begin(trial, tables).await.context(format!("{step:?}"))?;
            if step.chore.removes_ids() {
                self.writer.excuse_rows();
            }
            if step.lingers {
                lingering = Some(begun);
            } else {
                begun.finish().await?;
            }
            self.writer.send_now().await;
            if step.then_merges {
                Chore { verb: Verb::OptimizeFinal, on_candidate: false, ..step.chore }
                    .begin(trial, tables)
                    .await?;
            }
        }
        if let Some(sabotage) = self.scenario.sabotage.filter(|it| it.from == moment) {
            self.saboteur.get_or_init(|| Saboteur::install(trial, tables, sabotage));
            // The first of these inserts may have been copied already.
            self.writer.send_now().await;
            self.writer.send_now().await;
        }
        go_on.await?;
        let Some(begun) = lingering else { return Ok(()) };
        self.writer.sent(LINGERING).await;
        begun.finish().await
    }

    fn hold(&self, rule: Rule) -> Result<Hold> {
        self.trial.stage.env.rule(rule.containing(&self.trial.target)).map(Hold)
    }

    /// Waits until a statement is held, or the status shows that none will come.
    async fn reach(&self, hold: &Hold, what: &str, is_past: impl Fn(&Value) -> bool + Send) -> Result<()> {
        tokio::select! {
            status = self.trial.watch(what, is_past) => status.map(drop),
            reached = hold.0.reached(1, LONG * 2) => reached,
        }
    }
}

async fn release(hold: Hold) -> Result<()> {
    drop(hold);
    Ok(())
}
