//! The step of a case file that runs a command.

use super::{Player, Step};
use crate::bed::NAMESPACE;
use crate::command::{Outcome, Running, WITHIN, words};
use crate::stage::{Server, Stage};
use kube::api::ListParams;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::poll::eventually;
use publication_e2e::proxy::{Fault, Installed, Rule};
use publication_e2e::{Error, Result, paths};
use rustix::process::Signal;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;

/// A refusal and a `--dry-run` must change nothing. After a `--finish` of the database with exit code 0,
/// every new replica must have the rows of each table that is not skipped, and no working table or candidate.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Run {
    /// It gets `-o json`, unless `text` is set.
    run: String,
    text: bool,
    /// The command is that of the last release. Only the files in `upgrade/` may ask for it.
    released: bool,
    variables: BTreeMap<String, String>,
    meanwhile: Vec<Meanwhile>,
    /// One of these is the exit code. The default is 0, or 1 with `refuses`. `null` is an end by a signal.
    exit: Vec<Option<i32>>,
    /// For each list, one `error:` has all its words.
    refuses: Vec<Vec<String>>,
    /// The same, for a run that may have changed something.
    errors: Vec<Vec<String>>,
    /// The report has these fields.
    json: Option<Value>,
    /// The report of each of these tables has these fields.
    tables: BTreeMap<String, Value>,
    says: Vec<String>,
    never: Vec<String>,
    /// These tables are not compared afterwards.
    unequal: Vec<String>,
    /// The `diff` that the run prints must exit with 0.
    diff: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Meanwhile {
    at: Moment,
    /// The command waits while these run.
    #[serde(default)]
    steps: Vec<Step>,
    then: Option<End>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Moment {
    /// The command runs `--stop-writers $ask`.
    Asked,
    /// The command has sent a statement with these texts to the source, which does not have it yet.
    BeforeOld(Vec<String>),
    BeforeNew(Vec<String>),
    /// The source has answered such a statement, and the command does not have the answer yet.
    AfterOld(Vec<String>),
    AfterNew(Vec<String>),
    /// The command has created a ClusterPublication. It does not wait for the steps.
    Submitted,
    /// The command has started. It does not wait for the steps.
    Now,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum End {
    Kill,
    Interrupt,
}

impl Moment {
    fn hold(&self, stage: &Stage<'_>) -> Option<Installed> {
        let (server, fault, texts) = match self {
            Self::Asked | Self::Submitted | Self::Now => return None,
            Self::BeforeOld(texts) => (Server::Old(0), Fault::HoldRequest, texts),
            Self::BeforeNew(texts) => (Server::New(0), Fault::HoldRequest, texts),
            Self::AfterOld(texts) => (Server::Old(0), Fault::HoldAnswer, texts),
            Self::AfterNew(texts) => (Server::New(0), Fault::HoldAnswer, texts),
        };
        Some(stage.proxy(server)?.rule(texts.iter().fold(Rule::new(fault), Rule::containing)))
    }
}

impl Run {
    pub async fn play(mut self, player: &mut Player<'_, '_>) -> Result<Outcome> {
        let before = player.stage.new.inventory().await?;
        let outcome = self.perform(player).await?;
        self.check(&outcome)?;
        if !self.refuses.is_empty() || self.run.contains("--dry-run") {
            outcome.require(player.stage.new.inventory().await? == before, "no change on the new cluster")?;
        }
        if self.diff {
            outcome.passes_its_diff(player.stage).await?;
        }
        let words = words(&self.run);
        if outcome.exit == Some(0) && words.contains(&"--finish") && words[1] == player.stage.old.database {
            let skipped = words.windows(2).filter(|pair| pair[0] == "--skip").map(|pair| pair[1].to_owned());
            let left_out = Vec::from_iter(skipped.chain(self.unequal));
            let left = "SHOW TABLES WHERE match(name, '__pub_|__part_import_')";
            let left = player.stage.new.sql(0, left).await?;
            outcome.require(left.is_empty(), &format!("no {left}"))?;
            player
                .stage
                .has_arrived(&left_out)
                .await
                .map_err(|error| outcome.lacks(&format!("equal rows ({error})")))?;
        }
        Ok(outcome)
    }

    async fn perform(&mut self, player: &mut Player<'_, '_>) -> Result<Outcome> {
        let line = if self.text { self.run.clone() } else { format!("{} -o json", self.run) };
        let is_proxied =
            self.meanwhile.iter().any(|it| matches!(it.at, Moment::BeforeNew(_) | Moment::AfterNew(_)));
        let mut events = std::mem::take(&mut self.meanwhile).into_iter().peekable();
        let mut held = events.peek().and_then(|event| event.at.hold(player.stage));
        let program = if self.released { paths::released_operator()? } else { paths::operator()? };
        let mut running = Running::start(&program, player.stage, &line, &self.variables, is_proxied)?;
        let question = running.question();
        while let Some(event) = events.next() {
            let is_reached = match (&event.at, &held) {
                (Moment::Asked, _) => running.reaches(question.is_asked()).await?,
                (Moment::Submitted, _) => running.reaches(is_submitted(player.stage)).await?,
                (_, Some(rule)) => running.reaches(rule.reached(1, WITHIN)).await?,
                (_, None) => true,
            };
            if !is_reached {
                return Err(running.end().await?.lacks("the moment of `meanwhile`"));
            }
            player.play(event.steps).await.context("meanwhile")?;
            match event.then {
                Some(End::Kill) => running.signal(Signal::KILL)?,
                Some(End::Interrupt) => running.signal(Signal::INT)?,
                None => {}
            }
            // The next moment is awaited before the command goes on.
            let next = events.peek().and_then(|event| event.at.hold(player.stage));
            if let Some(rule) = std::mem::replace(&mut held, next) {
                rule.remove();
            }
            if matches!(event.at, Moment::Asked) {
                question.answer()?;
            }
        }
        if running.reaches(question.is_asked()).await.unwrap_or(false) {
            return Err(Error::other(line, "it has asked to stop the writers, which no step expects"));
        }
        running.end().await
    }

    fn check(&self, outcome: &Outcome) -> Result<()> {
        let usual = [Some(i32::from(!self.refuses.is_empty() || !self.errors.is_empty()))];
        let exit = if self.exit.is_empty() { &usual[..] } else { &self.exit };
        outcome.require(exit.contains(&outcome.exit), &format!("an exit code of {exit:?}"))?;
        for words in self.refuses.iter().chain(&self.errors) {
            outcome.require(outcome.has_error_with(words), &format!("an error with {words:?}"))?;
        }
        for text in &self.says {
            outcome.require(outcome.says(text), &format!("the text {text:?}"))?;
        }
        for text in &self.never {
            outcome.require(!outcome.says(text), &format!("no text {text:?}"))?;
        }
        if let Some(wanted) = &self.json {
            outcome.require(has(&outcome.json()?, wanted), &format!("the fields {wanted}"))?;
        }
        for (table, wanted) in &self.tables {
            let report = outcome.json()?;
            let mut tables = report["tables"].as_array().into_iter().flatten();
            let is_reported = tables.any(|found| found["table"] == **table && has(found, wanted));
            outcome.require(is_reported, &format!("the table {table} with {wanted}"))?;
        }
        Ok(())
    }
}

async fn is_submitted(stage: &Stage<'_>) -> Result<()> {
    let publications = stage.cluster.env.control_plane.api(Kind::Publication, NAMESPACE);
    eventually(WITHIN, "a publication", || async {
        Ok(publications.list(&ListParams::default()).await.context("the publications")?.items.pop().map(drop))
    })
    .await
}

/// An object may have further fields. A list has no further items, and may have another order.
fn has(found: &Value, wanted: &Value) -> bool {
    match (found, wanted) {
        (Value::Object(_), Value::Object(fields)) => {
            fields.iter().all(|(name, wanted)| has(&found[name], wanted))
        }
        (Value::Array(found), Value::Array(wanted)) => {
            found.len() == wanted.len()
                && wanted.iter().all(|wanted| found.iter().any(|found| has(found, wanted)))
        }
        _ => found == wanted,
    }
}
