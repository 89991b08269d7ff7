//! the next statements of a repair, from where the replicas have their tables.

use super::{Holding, refuse};
use crate::observation::inventory::Replica;
use crate::record::repair::used_guard;
use crate::record::{Direction, Record, Repair, RepairAction, RepairStep};
use crate::sql::local::Local;
use crate::sql::parse::TableName;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::limits::{REPAIR_AGAIN_MS, REPAIR_ATTEMPTS_MAX, REPAIR_STEPS_MAX};
use crate::types::rule::Rule;

/// A RENAME to the fresh name is repeated after this, doubled up to 8 s. It cannot do harm, so it is never given up.
const RENAME_AGAIN_MS: u64 = 500;
const RENAME_DOUBLINGS_MAX: u32 = 4;

/// What a repair does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Turn {
    Send(Batch),
    /// every replica has the right target, and no statement that was ever permitted can change that.
    Proved,
    /// the replicas of a `Replicated` database differ. One of them is probably behind in the log.
    Mixed(Finding),
    /// A person must order it again, or otherwise.
    Stopped(Finding),
}

/// One CAS, and the statements that it permits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Batch {
    /// With every name that the statements use.
    pub(crate) repair: Repair,
    /// Each replica's in order.
    pub(crate) statements: Vec<(Replica, Local)>,
    /// It makes the new table the target somewhere.
    pub(crate) publishes: bool,
    /// How long the record must have stood still, because an earlier attempt did not work.
    pub(crate) pause_ms: u64,
}

struct Scene<'a> {
    record: &'a Record,
    repair: &'a Repair,
    held: &'a [Holding],
    /// P-6: a statement to one replica reaches all.
    replicated: bool,
    now_ms: u64,
}

/// `held` must have been read after `repair` was stored.
pub(crate) fn next(record: &Record, repair: &Repair, held: &[Holding], now_ms: u64) -> Turn {
    let scene = Scene { record, repair, held, replicated: record.extension.database.is_some(), now_ms };
    if let Some(finding) = scene.mixed() {
        return Turn::Mixed(finding);
    }
    if let Some(batch) = scene.fence().or_else(|| scene.gather()) {
        return Turn::Send(batch);
    }
    if held.iter().any(|holding| scene.is_wrong(holding)) { scene.swap() } else { Turn::Proved }
}

/// The statements of a repair in which nothing fails, and the repair after them.
pub(crate) fn rehearse(
    record: &Record,
    mut repair: Repair,
    mut held: Vec<Holding>,
) -> Result<(Vec<(Replica, Local)>, Repair), Finding> {
    let mut all = Vec::new();
    for _ in 0..REPAIR_STEPS_MAX {
        let batch = match next(record, &repair, &held, 0) {
            Turn::Send(batch) => batch,
            Turn::Proved => break,
            Turn::Mixed(finding) | Turn::Stopped(finding) => return Err(finding),
        };
        for (replica, statement) in &batch.statements {
            let reached =
                held.iter_mut().filter(|it| record.extension.database.is_some() || it.replica == *replica);
            reached.for_each(|holding| pretend(holding, &record.payload.names.target, statement));
        }
        all.extend(batch.statements);
        repair = batch.repair;
    }
    Ok((all, repair))
}

fn pretend(holding: &mut Holding, target: &str, statement: &Local) {
    if let Local::Exchange(..) = statement {
        holding.serves_new = !holding.serves_new;
    } else if let Local::CreateGuard(guard) = statement {
        holding.guards.push(guard.table.clone());
    } else if let Local::DropGuard(guard) = statement {
        holding.guards.retain(|name| *name != guard.table);
    } else if let Local::Rename(pairs) = statement {
        for (from, to) in pairs {
            match holding.guards.iter_mut().find(|guard| **guard == from.table) {
                Some(guard) => guard.clone_from(&to.table),
                None if to.table == target => (holding.serves_new, holding.aside) = (true, None),
                None => {
                    holding.serves_new &= from.table != target;
                    holding.aside = Some(to.table.clone());
                }
            }
        }
    }
}

impl Scene<'_> {
    fn names(&self) -> &Names {
        &self.record.payload.names
    }

    fn is_wrong(&self, holding: &Holding) -> bool {
        holding.serves_new != (self.repair.direction == Direction::Finish)
    }

    fn mixed(&self) -> Option<Finding> {
        let first = self.held.first().filter(|_| self.replicated)?;
        let differs = |it: &&Holding| (it.serves_new, &it.aside) != (first.serves_new, &first.aside);
        let other = self.held.iter().find(differs)?;
        let inventory = &self.record.payload.inventory;
        let message = format!(
            "{} and {} differ, and in a Replicated database no statement changes one replica alone; \
            wait until both have applied the database's log, or restart the one that is behind",
            inventory.name_of(&first.replica),
            inventory.name_of(&other.replica)
        );
        Some(refuse(Rule::Q4, message))
    }

    /// takes the candidate name away, so that the original statement can only fail.
    fn fence(&self) -> Option<Batch> {
        let bears = |holding: &Holding| holding.aside.is_some();
        if self.repair.home().is_some() || !self.held.iter().any(bears) {
            return None;
        }
        let (repair, to) = self.with_step(RepairAction::Fence, Some(&self.names().candidate), bears);
        Some(self.batch(repair, 0, |holding| self.bring(holding, &to).into_iter().collect()))
    }

    /// while a replica has a name that some statement needs, that statement may still run, and the target proves nothing.
    fn gather(&self) -> Option<Batch> {
        let mut repair = self.repair.clone();
        let last = repair.steps.last_mut()?;
        let pause_ms = RENAME_AGAIN_MS << last.repeats.min(RENAME_DOUBLINGS_MAX);
        last.repeats = last.repeats.saturating_add(1);
        let batch = self.batch(repair, pause_ms, |holding| {
            let stray = self.repair.home().and_then(|home| self.bring(holding, home));
            let spent = holding.guards.iter().filter(|guard| Some(guard.as_str()) != self.ready_guard());
            stray.into_iter().chain(spent.map(|guard| Local::DropGuard(self.table(guard)))).collect()
        });
        (!batch.statements.is_empty()).then_some(batch)
    }

    /// The guard of the last step, if no statement has named it yet and exactly the replicas that need it have it.
    ///
    /// Each of them has then run the guard's only CREATE, so a guard that is gone later does not come back.
    fn ready_guard(&self) -> Option<&str> {
        let guard = &self.repair.own_steps().last().filter(|step| step.action == RepairAction::Guard)?.to;
        let fits = |holding: &Holding| holding.guards.contains(guard) == self.is_wrong(holding);
        self.held.iter().all(fits).then_some(guard.as_str())
    }

    /// changes the target of the replicas that have the wrong one.
    fn swap(&self) -> Turn {
        if let Some(guard) = self.ready_guard() {
            return Turn::Send(self.withdraw(guard));
        }
        let is_attempt =
            |step: &&RepairStep| !matches!(step.action, RepairAction::Fence | RepairAction::Withdraw);
        let attempts = self.repair.own_steps().iter().filter(is_attempt).count();
        if attempts >= REPAIR_ATTEMPTS_MAX {
            return Turn::Stopped(self.given_up());
        }
        let pause_ms = REPAIR_AGAIN_MS * (attempts * attempts) as u64;
        let finishes = self.repair.direction == Direction::Finish;
        let batch = match (self.record.payload.predecessor.is_some(), finishes) {
            (true, _) => self.exchange(pause_ms),
            (false, true) => self.publish(pause_ms),
            (false, false) if self.replicated => {
                let message = "a first publication in a Replicated database cannot be reverted; \
                    finish it, and drop the table afterwards";
                return Turn::Stopped(refuse(Rule::Q4, message));
            }
            (false, false) => self.guard(pause_ms),
        };
        Turn::Send(Batch { publishes: finishes, ..batch })
    }

    /// The same CAS stores the name that follows, so the home is never a name that an EXCHANGE has used.
    fn exchange(&self, pause_ms: u64) -> Batch {
        let (repair, to) = self.with_step(RepairAction::Exchange, self.repair.home(), |it| self.is_wrong(it));
        self.batch(repair, pause_ms, |holding| {
            let other = holding.aside.as_deref().filter(|_| self.is_wrong(holding));
            let swap =
                other.map(|other| Local::Exchange(self.table(&self.names().target), self.table(other)));
            swap.into_iter().chain(self.bring(holding, &to)).collect()
        })
    }

    fn publish(&self, pause_ms: u64) -> Batch {
        let (repair, _) = self.with_step(RepairAction::Publish, self.repair.home(), |it| self.is_wrong(it));
        self.batch(repair, pause_ms, |holding| {
            self.bring(holding, &self.names().target).into_iter().collect()
        })
    }

    fn guard(&self, pause_ms: u64) -> Batch {
        let (repair, guard) = self.with_step(RepairAction::Guard, None, |it| self.is_wrong(it));
        let create = Local::CreateGuard(self.table(&guard));
        self.batch(repair, pause_ms, |it| self.is_wrong(it).then(|| create.clone()).into_iter().collect())
    }

    /// the target's name will be used again, so it cannot fence its own RENAME. The guard does.
    fn withdraw(&self, guard: &str) -> Batch {
        let (repair, to) = self.with_step(RepairAction::Withdraw, Some(guard), |it| self.is_wrong(it));
        let used = self.table(&used_guard(guard));
        let pairs =
            vec![(self.table(guard), used.clone()), (self.table(&self.names().target), self.table(&to))];
        self.batch(repair, 0, |holding| match self.is_wrong(holding) {
            true => vec![Local::Rename(pairs.clone()), Local::DropGuard(used.clone())],
            false => self.bring(holding, &to).into_iter().collect(),
        })
    }

    fn given_up(&self) -> Finding {
        let wrong = self.held.iter().filter(|holding| self.is_wrong(holding));
        let wrong: Vec<String> = wrong.map(|it| self.record.payload.inventory.name_of(&it.replica)).collect();
        let message = format!(
            "{REPAIR_ATTEMPTS_MAX} attempts did not change the target on {}; remove the cause, and run `repair` again",
            wrong.join(", ")
        );
        refuse(Rule::Q3, message)
    }

    /// Renames the table beside the target, unless it has that name.
    fn bring(&self, holding: &Holding, to: &str) -> Option<Local> {
        let from = holding.aside.as_deref().filter(|from| *from != to)?;
        Some(Local::Rename(vec![(self.table(from), self.table(to))]))
    }

    /// The repair with one more step, and the name that this gives.
    fn with_step(
        &self,
        action: RepairAction,
        from: Option<&str>,
        needs: impl Fn(&Holding) -> bool,
    ) -> (Repair, String) {
        let to = self.repair.next_name(&self.names().target, action);
        let needing = self.held.iter().filter(|holding| needs(holding));
        let mut repair = self.repair.clone();
        repair.steps.push(RepairStep {
            action,
            from: from.map(str::to_owned),
            to: to.clone(),
            replicas: needing.map(|holding| (holding.replica.shard, holding.replica.number)).collect(),
            at_ms: self.now_ms,
            repeats: 0,
        });
        (repair, to)
    }

    /// Whatever is sent makes an earlier proof void.
    fn batch(&self, repair: Repair, pause_ms: u64, of: impl Fn(&Holding) -> Vec<Local>) -> Batch {
        let addressed = self.held.iter().take(if self.replicated { 1 } else { self.held.len() });
        let statements = addressed
            .flat_map(|it| of(it).into_iter().map(|statement| (it.replica.clone(), statement)))
            .collect();
        Batch { repair: Repair { proved_ms: None, ..repair }, statements, publishes: false, pause_ms }
    }

    fn table(&self, name: &str) -> TableName {
        TableName { database: self.names().database.clone(), table: name.to_owned() }
    }
}
