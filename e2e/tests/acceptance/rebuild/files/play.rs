//! Plays the steps of one case file.

use super::database::Database;
use super::format::{CaseFile, Expectation, Meanwhile, State, Step};
use super::rebuild::Rebuild;
use super::server::Server;
use crate::rebuild::bed::LONG;
use crate::rebuild::trial::{error_names, same_rows, warns_of};
use crate::stage::expect;
use publication_e2e::error::Context;
use publication_e2e::proxy::{Fault, Rule, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::Value;
use std::time::Duration;
use tokio::sync::Notify;

const TOO_MANY_PARTS: i32 = 252;
const TABLE_UUID_MISMATCH: i32 = 741;

struct Play<'a> {
    database: Database<'a>,
    rebuild: Option<Rebuild>,
    small_thresholds: bool,
}

pub async fn play(server: &Server, file: &CaseFile) -> Result<()> {
    let database = Database::create(server, &file.grants).await?;
    let mut play = Play { database, rebuild: None, small_thresholds: file.small_thresholds };
    let played = play.steps(&file.steps).await;
    let deleted = play.delete_rebuild().await;
    let removed = play.database.remove().await;
    played.and(deleted).and(removed)
}

impl Play<'_> {
    async fn steps(&mut self, steps: &[Step]) -> Result<()> {
        for (at, step) in steps.iter().enumerate() {
            self.step(step).await.context(format!("step {}", at + 1))?;
        }
        Ok(())
    }

    async fn step(&mut self, step: &Step) -> Result<()> {
        let rebuild = self.rebuild.as_mut().context("an earlier `rebuild` step");
        match step {
            Step::Sql(statements) => self.database.run(statements).await?,
            Step::Settings(settings) => self.database.settings.clone_from(settings),
            Step::Rebuild(spec) => {
                self.delete_rebuild().await?;
                self.rebuild = Some(Rebuild::create(&self.database, spec, self.small_thresholds).await?);
            }
            Step::Change(fields) => rebuild?.change(&self.database, fields)?,
            Step::Expect(expected) => run_and_judge(&self.database, rebuild?, expected).await?,
            Step::Rows { of, equal } => {
                let (found, wanted) = (self.database.query(of).await?, self.database.query(equal).await?);
                if wanted.is_empty() {
                    return Err(Error::other(
                        "`equal` gives no row",
                        "to expect none, compare count() with 0",
                    ));
                }
                same_rows(0, found.lines(), wanted.lines())?;
            }
        }
        Ok(())
    }

    async fn delete_rebuild(&mut self) -> Result<()> {
        match self.rebuild.take() {
            Some(rebuild) => rebuild.delete(&self.database).await,
            None => Ok(()),
        }
    }
}

async fn run_and_judge(database: &Database<'_>, rebuild: &mut Rebuild, expected: &Expectation) -> Result<()> {
    let stopped = Notify::new();
    let client = async {
        match &expected.meanwhile {
            Some(Meanwhile::Once { after_chunk, sql }) => once(database, *after_chunk, sql, &stopped).await,
            Some(Meanwhile::Repeatedly { every_milliseconds, sql }) => {
                repeatedly(database, Duration::from_millis(*every_milliseconds), sql, &stopped).await
            }
            None => Ok(()),
        }
    };
    let running = async {
        let status = rebuild.run_until(expected.status).await;
        stopped.notify_one();
        status
    };
    let (written, status) = futures::join!(client, running);
    written?;
    judge_status(&status?, expected)?;
    if expected.untouched {
        rebuild.is_untouched(database).await?;
    }
    rebuild.judge_tables(database).await
}

fn judge_status(status: &Value, expected: &Expectation) -> Result<()> {
    if State::of(status) != Some(expected.status) {
        return Err(Error::other(format!("the rebuild is not {:?}", expected.status), status));
    }
    let error = status.get("errorDetails").unwrap_or(&status["error"]);
    for (texts, is_wanted) in [(&expected.error, true), (&expected.not_in_error, false)] {
        for text in texts {
            expect(&format!("whether {text:?} is in {error}"), &error_names(status, text), &is_wanted)?;
        }
    }
    for (texts, is_wanted) in [(&expected.has, true), (&expected.lacks, false)] {
        for text in texts {
            expect(
                &format!("whether {text:?} is in {status}"),
                &status.to_string().contains(text),
                &is_wanted,
            )?;
        }
    }
    warns_of(status, &Vec::from_iter(expected.warnings.iter().map(String::as_str)))
}

async fn once(database: &Database<'_>, chunk: usize, sql: &str, stopped: &Notify) -> Result<()> {
    let rule = Rule::new(Fault::HoldAnswer).kind(StatementKind::Insert).containing("'too late'").nth(chunk);
    let held = database.proxy.rule(rule);
    tokio::select! {
        reached = held.reached(1, LONG) => reached?,
        () = stopped.notified() => {}
    }
    let written = database.run(sql).await;
    held.remove();
    written
}

async fn repeatedly(database: &Database<'_>, pace: Duration, sql: &str, stopped: &Notify) -> Result<()> {
    loop {
        match database.query(sql).await {
            Ok(_) => database.repetitions.set(database.repetitions.get() + 1),
            // The pause has refused the statement.
            Err(Error::Sql { code: Some(TOO_MANY_PARTS | TABLE_UUID_MISMATCH), .. }) => {}
            Err(error) => return Err(error),
        }
        if tokio::time::timeout(pace, stopped.notified()).await.is_ok() {
            return Ok(());
        }
    }
}
