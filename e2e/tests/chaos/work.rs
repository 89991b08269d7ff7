//! What authors ask for, drawn from the seed: publications, sets, partitions and rollbacks.

use crate::{DATABASE, SPACE, TARGETS, target};
use publication_e2e::cluster::SHARDED;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{self, Publication};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Environment, Result};
use rand::RngExt;
use rand::rngs::StdRng;
use serde_json::{Value, json};
use std::time::Duration;

const SETTLES_WITHIN: Duration = Duration::from_secs(300);
/// What a second object for a candidate gets if the first has published it.
const TAKEN: [&str; 2] = ["CANDIDATE_NAME_SPENT", "CANDIDATE_INVALID"];

/// The number of the work whose rows each partition has. Work 0 made the first tables.
pub type Content = [usize; 2];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    Whole,
    Partition(usize),
    /// Of the work with this number.
    Rollback(usize),
}

#[derive(Debug, Clone)]
pub struct Work {
    pub number: usize,
    /// A set has two.
    pub targets: Vec<usize>,
    pub effect: Effect,
    /// None if nobody can tell, because an object was deleted.
    pub succeeded: Option<bool>,
    operation: Value,
    /// The name of the object that asks for it now.
    name: String,
    replaced: bool,
}

impl Work {
    pub fn draw(number: usize, earlier: &[Self], rng: &mut StdRng) -> Self {
        let at = rng.random_range(0..TARGETS);
        let undone = earlier.iter().rfind(|it| it.targets == [at] && it.can_be_rolled_back());
        let undone = undone.filter(|it| it.succeeded == Some(true));
        let (mut targets, mut operation) = (vec![at], Value::Null);
        let effect = match (rng.random_range(0..6), undone) {
            (0, _) => {
                targets.push((at + 1) % TARGETS);
                Effect::Whole
            }
            (1, _) => Effect::Partition(rng.random_range(0..2)),
            (2 | 3, Some(undone)) => {
                operation = undone.operation.clone();
                Effect::Rollback(undone.number)
            }
            _ => Effect::Whole,
        };
        Self {
            number,
            targets,
            effect,
            succeeded: None,
            operation,
            name: format!("work-{number}"),
            replaced: false,
        }
    }

    /// It retains the table that it replaces.
    pub fn can_be_rolled_back(&self) -> bool {
        self.effect == Effect::Whole && self.targets.len() == 1
    }

    pub fn rows(number: usize, partition: usize) -> String {
        format!("SELECT number AS id, {partition} AS part, {number} AS work FROM numbers({})", number + 1)
    }

    /// A table with the rows of a work, on every member.
    pub async fn table(env: &Environment, name: &str, number: usize, partitions: &[usize]) -> Result<()> {
        let definition =
            format!("(id UInt64, part UInt8, work UInt32) ENGINE = {SHARDED} PARTITION BY part ORDER BY id");
        env.cluster.create_table(DATABASE, name, &definition).await?;
        for partition in partitions {
            env.cluster
                .sql(0, &format!("INSERT INTO {DATABASE}.{name} {}", Self::rows(number, *partition)))
                .await?;
        }
        env.cluster.sql_everywhere(&format!("SYSTEM SYNC REPLICA {DATABASE}.{name}")).await
    }

    fn publications(&self) -> impl Iterator<Item = Publication> {
        self.targets.iter().map(|at| {
            let (infix, fields) = match self.effect {
                Effect::Whole if self.can_be_rolled_back() => ("pub", json!({"retain": {"seconds": 3600}})),
                Effect::Whole => ("pub", json!({})),
                Effect::Partition(id) => ("part", json!({"partitions": [id.to_string()]})),
                Effect::Rollback(_) => ("pub", json!({"restore": {"operationId": self.operation}})),
            };
            let candidate = format!("{}__{infix}_{}", target(*at), self.number);
            let publication = Publication::new(SPACE, &self.name, DATABASE, &target(*at), 0);
            // The works of a round are built together, and none reads its target.
            Publication { rows: json!({"min": 1}), ..publication }
                .candidate(&candidate)
                .overlapping()
                .with(fields)
        })
    }

    fn kind(&self) -> Kind {
        if self.targets.len() > 1 { Kind::Set } else { Kind::Publication }
    }

    pub async fn build(&self, env: &Environment) -> Result<()> {
        let partitions = match self.effect {
            Effect::Whole => vec![0, 1],
            Effect::Partition(id) => vec![id],
            Effect::Rollback(_) => return Ok(()),
        };
        for publication in self.publications() {
            Self::table(env, &publication.candidate, self.number, &partitions).await?;
        }
        Ok(())
    }

    pub async fn ask(&self, env: &Environment) -> Result<()> {
        match self.publications().collect::<Vec<_>>().as_slice() {
            [one] => env.apply(&one.manifest()).await,
            tables => env.apply(&manifests::set(&self.name, tables)).await,
        }
    }

    /// The object is deleted, and another asks for the same: a second operation for one candidate.
    pub async fn replace(&mut self, env: &Environment) -> Result<()> {
        if !self.can_be_rolled_back() || self.replaced {
            return Ok(());
        }
        env.control_plane.delete(self.kind(), SPACE, &self.name).await?;
        (self.name, self.replaced) = (format!("{}-again", self.name), true);
        self.ask(env).await
    }

    /// Waits for the outcome. Under `Follow` and `Automatic`, nothing may stay blocked.
    pub async fn settle(&mut self, env: &Environment) -> Result<()> {
        if self.replaced {
            let first = format!("work-{}", self.number);
            env.control_plane.wait_gone(self.kind(), SPACE, &first, SETTLES_WITHIN).await?;
        }
        let status = eventually(SETTLES_WITHIN, &format!("{self:?} settles"), || async {
            let object = env.control_plane.object(self.kind(), SPACE, &self.name).await?;
            let status = object.unwrap_or_default()["status"].take();
            let is_taken = self.replaced && TAKEN.iter().any(|code| status["error"]["code"] == *code);
            let has_ended = is_taken || status["outcome"] == "Succeeded" || status["outcome"] == "Failed";
            Ok(if has_ended { Seen::Done(status) } else { Seen::not_yet(status) })
        })
        .await?;
        let succeeded = status["outcome"] == "Succeeded";
        self.succeeded = (succeeded || !self.replaced).then_some(succeeded);
        self.operation = status["operationId"].clone();
        if self.succeeded.is_none() {
            env.control_plane.delete(self.kind(), SPACE, &self.name).await?;
            env.control_plane.wait_gone(self.kind(), SPACE, &self.name, SETTLES_WITHIN).await?;
        }
        Ok(())
    }
}
