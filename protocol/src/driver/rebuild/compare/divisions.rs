//! Decides for each partition whether it is compared with FINAL or by grouping, and which keys each query then takes.

use super::scope::{Scope, Shown};
use super::step::Comparing;
use crate::driver::rebuild::port::{Rows, Statements};
use crate::driver::rebuild::reader::Reader;
use crate::driver::rebuild::stop::Step;
use crate::rebuild::comparison::division::{Grouping, Keys, common_elements};
use std::collections::BTreeMap;

/// After so many failures for lack of memory, GROUP BY takes the place of FINAL, because it can spill to disk.
const HALVINGS_FOR_FINAL: u32 = 3;
/// A query with GROUP BY takes keys with about so many rows in both tables together.
const SHARE_ROWS: u64 = 256 << 20;

#[derive(Debug, Clone, Default)]
pub(super) struct Divisions {
    /// Each key is a scope with all keys. One that is not listed is compared with FINAL.
    grouped: BTreeMap<Scope, Division>,
}

#[derive(Debug, Clone)]
struct Division {
    keys: Vec<Keys>,
    /// The comparison had been halved this often when the keys were chosen.
    halvings: u32,
}

impl Divisions {
    /// Decides for the partitions that have none of the `results`. The others stay as they are.
    pub(super) async fn update<T>(
        &mut self,
        step: &mut Comparing<'_, '_, impl Statements + Rows>,
        results: &BTreeMap<Scope, T>,
    ) -> Step<()> {
        let (method, halvings) = (step.method, step.effort(None).halvings);
        let groups_rows =
            method.mapping.new.merges_rows() && (method.criteria.regroups || halvings >= HALVINGS_FOR_FINAL);
        if !groups_rows && self.grouped.is_empty() && step.copy.shortcuts.unmerged.is_empty() {
            return Ok(());
        }
        let elements = common_elements(&method.mapping, &method.criteria.identity.old);
        for Shown { scope, size, .. } in Shown::undivided(step) {
            let first_result = results.range(&scope..).next();
            if first_result.is_some_and(|(it, _)| it.group == scope.group && it.partition == scope.partition)
            {
                continue;
            }
            // Borders cost a query, so they are kept until the first result too.
            let is_kept =
                self.grouped.get(&scope).is_some_and(|it| it.keys.len() > 1 && it.halvings == halvings);
            // FINAL passes a part through if that looks merged.
            let misleads_final =
                method.has_unique_keys_in_merged_parts() && step.copy.shortcuts.may_repeat_keys(scope.only());
            if !groups_rows && !misleads_final {
                self.grouped.remove(&scope);
            } else if !is_kept {
                step.check_time(size.bytes)?;
                let rows_max = step.run.request.threshold(SHARE_ROWS) >> halvings;
                let grouping = Grouping { elements: elements.clone(), rows: size.rows, rows_max };
                let reader = Reader { port: step.run.port, method, server: step.copiers[scope.group].server };
                let partitions = scope.only().map(|id| [id.to_owned()].into());
                let keys = reader.divide(&grouping, partitions, step.effort(step.run.throttle())).await;
                let keys = keys.map_err(|failure| step.failed(scope.group, failure))?;
                self.grouped.insert(scope, Division { keys, halvings });
            }
        }
        Ok(())
    }

    /// Gives all scopes, in the order of their groups.
    pub(super) fn scopes<P>(&self, step: &Comparing<'_, '_, P>) -> Vec<Shown> {
        let mut all = Vec::new();
        for whole in Shown::undivided(step) {
            let Some(Division { keys: each, .. }) = self.grouped.get(&whole.scope) else {
                all.push(whole);
                continue;
            };
            all.extend(each.iter().map(|keys| Shown {
                scope: Scope { keys: Some(keys.clone()), ..whole.scope.clone() },
                own_rows: whole.own_rows / each.len() as u64,
                candidate_rows: whole.candidate_rows.div_ceil(each.len() as u64),
                ..whole.clone()
            }));
        }
        all
    }
}
