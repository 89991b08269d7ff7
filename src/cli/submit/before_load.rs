//! Asks the operator about an empty candidate, so that no load is wasted on a publication that it would block.

use super::{Stop, Submission, note};
use crate::api::PlanMode;
use crate::cli::plan::remote::ask;
use crate::cli::plan::report::Verdict;
use serde_json::json;

impl Submission<'_> {
    /// Refuses what the operator would block, and shows its warnings. Without an answer, admission still has the last word.
    pub(in crate::cli) async fn ask_before_load(&self, candidate: &str) -> Result<(), Stop> {
        let manifest = self.manifest(json!({"candidate": candidate}));
        let asked = async { Ok(ask(&self.client, &self.namespace, &manifest, PlanMode::BeforeLoad).await) };
        match self.unless_interrupted(asked).await? {
            Ok(answer) if answer.verdict == Verdict::Blocked => {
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
