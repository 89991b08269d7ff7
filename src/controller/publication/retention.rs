//! Q: tells the upkeep when a pass may have left it work: a retained table, a fenced name, or a repair that must
//! outlive its object.

use super::Context;
use super::input::Input;
use publication_protocol::driver::Conclusion;
use publication_protocol::driver::upkeep::Upkeep;

/// An unfinished publication gets this long to finish its own move before the upkeep looks.
const HEAD_START_MS: u64 = 10_000;

pub(super) fn tell_upkeep(input: &Input, ctx: &Context, conclusion: &Conclusion) {
    let (object, extension) = (&input.object, &conclusion.extension);
    // S-4, Q-1: the operation that holds this record may have lost its object.
    if let Some(held) = conclusion.conflicts.waited_for.clone() {
        ctx.shared.agenda.look_after(input.cluster.clone(), (held.database, held.table), HEAD_START_MS);
    }
    // A rollback that ends without an answer from ClickHouse may leave its table under the candidate name.
    let retains = extension.retains() || object.spec.restore.is_some();
    // Somebody may take the finalizer off a deleted object. The upkeep then goes by the cluster's `recovery`.
    let mut upkeep = Upkeep::new(Vec::new());
    upkeep.automatic_repair = input.object.is_deleted();
    let stored = conclusion.report.stored.as_ref();
    if !retains && stored.is_none_or(|stored| upkeep.due_ms(&stored.record).is_none()) {
        return;
    }
    let wrote = !conclusion.report.passed.is_empty() || extension.retention.moves.is_some();
    let within_ms = match conclusion.is_final() {
        true => 0,
        false if wrote || input.object.is_deleted() => HEAD_START_MS,
        false => return,
    };
    let target = (object.spec.database.clone(), object.spec.target.clone());
    if retains {
        ctx.shared.agenda.look_at(input.cluster.clone(), target, within_ms, false);
    } else {
        ctx.shared.agenda.look_after(input.cluster.clone(), target, within_ms);
    }
}
