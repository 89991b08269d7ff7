//! Asks the operator before a load or an ALTER, so that neither is wasted on a publication that it would block.

use super::{Stop, Submission, note};
use crate::api::PlanMode;
use crate::cli::plan::remote::ask;
use crate::cli::plan::report::Verdict;
use publication_protocol::rule::Rule;
use serde_json::Value;
use std::time::{Duration, Instant};

const REPLICATION_WAIT: Duration = Duration::from_secs(600);

impl Submission<'_> {
    /// Refuses what the operator would block, and shows its warnings. Without an answer, admission still has the last word.
    /// `to_widen` are the Distributed tables that will fit the candidate by then.
    pub(in crate::cli) async fn ask_before_load(&self, fields: Value, to_widen: &[&str]) -> Result<(), Stop> {
        let manifest = self.manifest(fields);
        let asked = async { Ok(ask(&self.client, &self.namespace, &manifest, PlanMode::BeforeLoad).await) };
        match self.unless_interrupted(asked).await? {
            Ok(answer) if answer.verdict == Verdict::Blocked => {
                if !to_widen.is_empty() && answer.blocks().all(|block| will_fit(block, to_widen)) {
                    return Ok(());
                }
                if answer.sees_change_of_cluster() {
                    let why = format!(
                        "the cluster's replicas are changing, so nothing was loaded:\n{}",
                        answer.text
                    );
                    return Err(Stop::Unknown(why));
                }
                let why = format!(
                    "the operator would block this publication, so nothing was loaded:\n{}",
                    answer.text
                );
                return Err(Stop::Refused(why));
            }
            Ok(answer) if answer.text.is_empty() => {}
            Ok(answer) => note(&format!("warning: the operator reports:\n{}", answer.text)),
            Err(why) => note(&format!("The operator did not check the candidate before the load: {why}.")),
        }
        Ok(())
    }

    /// Runs the checks too, and refuses if anything but these Distributed tables is in the way. Readers see an ALTER of them.
    pub(in crate::cli) async fn ask_before_alter(
        &self,
        fields: Value,
        to_alter: &[&str],
    ) -> Result<(), Stop> {
        if to_alter.is_empty() {
            return Ok(());
        }
        let manifest = self.manifest(fields);
        let until = Instant::now() + self.options.timeout.unwrap_or(REPLICATION_WAIT);
        loop {
            let asked = async { Ok(ask(&self.client, &self.namespace, &manifest, PlanMode::Full).await) };
            let Ok(answer) = self.unless_interrupted(asked).await? else { return Ok(()) };
            let blocks = answer.blocks().filter(|block| !will_fit(*block, to_alter));
            let blocks: Vec<&str> = blocks.map(|(_, message)| message).collect();
            if !blocks.is_empty() {
                self.blocked.get_or_init(|| ());
                return Err(Stop::Refused(format!(
                    "the operator would block this publication, so the live table and {} are unchanged:\n  {}",
                    to_alter.join(", "),
                    blocks.join("\n  ")
                )));
            }
            if !answer.awaits_replicas() || Instant::now() >= until {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }
}

fn will_fit((rule, message): (&str, &str), altered: &[&str]) -> bool {
    rule == Rule::P4.id() && altered.iter().any(|table| message.contains(table))
}
