//! Shows the coordinator's conclusion in the receipts, the status and events.

use super::{SetInput, status};
use crate::controller::publication::report::{facts, is_no_news};
use crate::controller::publication::resolve::Resolved;
use crate::controller::publication::{Context, events, gate, rollups};
use crate::environment::kube_now;
use crate::kubernetes::writes::apply_status_over;
use publication_protocol::driver::Report;
use publication_protocol::driver::set::SetConclusion;

/// Shows the conclusion, unless the status says more than this pass could find out.
pub(super) async fn report(
    set: &SetInput,
    ctx: &Context,
    resolved: &[Resolved],
    conclusion: &SetConclusion,
) -> kube::Result<()> {
    if resolved.iter().any(|resolved| is_no_news(&set.whole, resolved, &conclusion.set)) {
        return Ok(());
    }
    write(set, ctx, resolved, conclusion).await?;
    rollups::start(&set.whole, ctx, resolved.first(), &conclusion.set);
    Ok(())
}

/// Writes the status if it says something new.
pub(super) async fn write(
    set: &SetInput,
    ctx: &Context,
    resolved: &[Resolved],
    conclusion: &SetConclusion,
) -> kube::Result<()> {
    let tables = || set.tables.iter().zip(&conclusion.tables);
    let intent = |at: usize| resolved.get(at).and_then(Resolved::intent);
    let of_tables: Vec<_> =
        tables().enumerate().map(|(at, (table, concluded))| facts(table, intent(at), concluded)).collect();
    let whole = facts(&set.whole, None, &conclusion.set);
    let mut new = status::project(&set.object, &whole, &of_tables, conclusion.approval_digest, &kube_now());
    new.rollups = ctx.rollup_runs.listed(&set.whole.uid, &conclusion.set.rollups, new.rollups);
    let changed = set.object.status.as_ref() != Some(&new);
    let mut written = Ok(());
    if changed {
        // The receipts come first, so that a set that shows an outcome has them.
        for ((table, concluded), row) in tables().zip(&new.tables) {
            let ends = new.outcome.is_some() && new.outcome != set.whole.status.outcome;
            if ends || (row.status.outcome.is_some() && row.status != table.status) {
                ctx.shared.receipts.keep_of_report(&table.object, &concluded.report).await;
            }
        }
        written = apply_status_over(&ctx.shared.client, set.object.as_ref(), &new, &set.version).await;
    }
    if written.is_ok() && changed {
        for ((table, concluded), row) in tables().zip(&new.tables) {
            gate::announce(table, ctx, &row.status, concluded);
        }
    }
    if written.is_ok() && !new.tables.iter().any(|row| row.status.holds_record()) {
        ctx.shared.claims.give_back(&set.whole.uid);
    }
    let again = matches!(&written, Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409));
    // The phases of 32 tables would bury the events that matter.
    let report = Report { passed: Vec::new(), ..conclusion.set.report.clone() };
    events::publish(ctx, &set.whole.object, &set.whole.status, &report, !again).await;
    written
}
