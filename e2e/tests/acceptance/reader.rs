//! Reads the target on every member in a loop, as an application does while the table is replaced.

use crate::looks::TARGET;
use crate::stage::{Stage, expect};
use publication_e2e::Result;
use publication_e2e::error::Context;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::task::JoinSet;

const PAUSE: Duration = Duration::from_millis(100);

/// Dropping it stops the reads.
pub struct Reader {
    stop: Arc<AtomicBool>,
    /// Each member's distinct answers: a row count or an error.
    members: JoinSet<BTreeSet<String>>,
}

impl Stage {
    pub fn reader(&self) -> Reader {
        let mut reader = Reader { stop: Arc::default(), members: JoinSet::new() };
        for member in &self.env.cluster.members {
            let (member, stop) = (member.client(), Arc::clone(&reader.stop));
            // A plain count() would read no part.
            let read = format!("SELECT countIf(value != '') FROM {}.{TARGET}", self.database);
            reader.members.spawn(async move {
                let mut answers = BTreeSet::new();
                loop {
                    let answer = member.sql(&read).await.unwrap_or_else(|error| error.to_string());
                    answers.insert(answer.trim().to_owned());
                    if stop.load(Ordering::SeqCst) {
                        return answers;
                    }
                    tokio::time::sleep(PAUSE).await;
                }
            });
        }
        reader
    }
}

impl Reader {
    /// No read has failed, and each saw a table with one of these numbers of rows.
    pub async fn saw_only(mut self, rows: &[u64]) -> Result<()> {
        self.stop.store(true, Ordering::SeqCst);
        while let Some(answers) = self.members.join_next().await {
            let mut others = answers.context("a reader")?;
            others.retain(|answer| !answer.parse().is_ok_and(|count: u64| rows.contains(&count)));
            expect("failed or wrong reads", &others, &BTreeSet::new())?;
        }
        Ok(())
    }
}
