//! Asks the operator about an empty candidate, so that no load is wasted on a publication that it would block.

use super::{Stop, Submission, note};
use crate::api::PlanMode;
use crate::cli::plan::remote::ask;
use crate::cli::plan::report::Verdict;
use publication_protocol::rule::Rule;
use serde_json::Value;

impl Submission<'_> {
    /// Refuses what the operator would block, and shows its warnings. Without an answer, admission still has the last word.
    /// `to_widen` are the Distributed tables that will fit the candidate by then.
    pub(in crate::cli) async fn ask_before_load(&self, fields: Value, to_widen: &[&str]) -> Result<(), Stop> {
        let manifest = self.manifest(fields);
        let will_fit = |(rule, message): (&str, &str)| {
            rule == Rule::P4.id() && to_widen.iter().any(|table| message.contains(table))
        };
        let asked = async { Ok(ask(&self.client, &self.namespace, &manifest, PlanMode::BeforeLoad).await) };
        match self.unless_interrupted(asked).await? {
            Ok(answer) if answer.verdict == Verdict::Blocked => {
                if !to_widen.is_empty() && answer.blocks().all(will_fit) {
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
}
