//! tells the upkeep when a pass may have changed what a target retains.

use super::Context;
use super::input::Input;
use publication_protocol::driver::Conclusion;

/// An unfinished publication gets this long to finish its own move before the upkeep looks.
const HEAD_START_MS: u64 = 10_000;

pub(super) fn tell_upkeep(input: &Input, ctx: &Context, conclusion: &Conclusion) {
    let (object, extension) = (&input.object, &conclusion.extension);
    // A rollback that ends without an answer from ClickHouse may leave its table under the candidate name.
    if !extension.retains() && object.additions().restore.is_none() {
        return;
    }
    let wrote = !conclusion.report.passed.is_empty() || extension.retention.moves.is_some();
    let within_ms = match conclusion.is_final() {
        true => 0,
        false if wrote || input.state.deleted => HEAD_START_MS,
        false => return,
    };
    let target = (object.spec.database.clone(), object.spec.target.clone());
    ctx.shared.agenda.look_at(input.cluster.clone(), target, within_ms, false);
}
