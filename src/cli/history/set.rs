//! `rollback set/NAME`: creates the PublicationSet that restores every table which a set replaced, and follows it.

use super::report::History;
use super::rollback::{Args, follow, restore, rollback_of};
use crate::api::{ClusterPublication, Phase, PublicationSet, Retain};
use crate::cli::failure::Stop;
use crate::cli::named;
use crate::cli::output::note;
use crate::cli::submit::{Spec, Submission};
use crate::cli::target::{Table, qualified};
use crate::environment::kube_now;
use kube::{Api, ResourceExt};
use publication_protocol::types::canonical::Canonical;
use publication_protocol::types::text::amount;

const NAME_PREFIX_MAX: usize = 40;

pub(super) async fn rollback(args: &Args, name: &str) -> Result<u8, Stop> {
    let which = &args.which;
    if args.to.is_some() || args.evolve || which.live {
        return Err(Stop::Refused("--to, --evolve and --live are for one table, not for a set".to_owned()));
    }
    let (client, namespace) = which.access.connect(which.namespace.as_ref()).await?;
    let found = Api::<PublicationSet>::namespaced(client.clone(), &namespace).get_opt(name).await?;
    let missing = || format!("there is no PublicationSet {namespace}/{name}. Use -n to choose the namespace");
    let set = found.ok_or_else(|| Stop::Refused(missing()))?;
    let cluster = qualified(&set.spec.cluster_ref, &namespace);
    if which.cluster.as_ref().is_some_and(|given| qualified(given, &namespace) != cluster) {
        return Err(Stop::Refused(format!("--cluster: set/{name} was published on {cluster}")));
    }

    // The same for a repeat, which then resumes the rollback.
    let run = Canonical::new("set-rollback")
        .text(&set.uid().unwrap_or_default())
        .maybe(args.invocation_id.as_deref());
    // It may follow a rollback that was refused.
    let run = if args.allow_empty { run.text("empty") } else { run };
    let run = if args.hide_new_rows { run.text("hide") } else { run };
    let prefix: String = name.chars().take(NAME_PREFIX_MAX).collect();
    let mut options = args.options();
    options.name = Some(format!("{}-back-{}", prefix.trim_end_matches(['-', '.']), run.digest().short()));
    let cluster_ref = Some(set.spec.cluster_ref.clone());
    let spec = Spec { cluster_ref, retain: args.retain.map(Retain::of), ..Spec::default() };
    let submission = Submission::<PublicationSet>::new(&options, spec, &["rollback", name]).await?;
    if let Some(earlier) = submission.earlier().await? {
        return follow(&submission, &earlier).await;
    }
    let mut tables = restoring(&set, &named::all(&client, Some(&namespace)).await?).map_err(Stop::Refused)?;
    for table in &mut tables {
        (table.discard_writes, table.accept) = (args.hide_new_rows, args.accept.clone());
        args.expect_rows(table);
    }
    note(&format!("{} back the {} of set/{name}.", args.verb(), amount(tables.len(), "table")));
    let spec = Spec { tables, ..submission.spec.clone() };
    if args.dry_run {
        return submission.dry_run(&spec, &[]).await;
    }
    follow(&submission, &submission.create(&spec, &[]).await?).await
}

/// The `tables` of the rollback. `objects` are the publications of the namespace.
fn restoring(set: &PublicationSet, objects: &[ClusterPublication]) -> Result<Vec<Spec>, String> {
    if !set.status.as_ref().is_some_and(|status| status.summary().is_published()) {
        return Err(format!("set/{} has not succeeded, so there is nothing to roll back", set.name_any()));
    }
    let one = |object: &ClusterPublication| {
        let (table, status) = (Table::of(object), object.status.clone().unwrap_or_default());
        let name = table.name();
        let own: Vec<_> = objects.iter().filter(|other| Table::of(other) == table).cloned().collect();
        if let Some(later) = super::report::replaced_since(&status, &own) {
            return Err(format!("{later} has published {name} since. Roll that back first"));
        }
        if let Some(later) = super::report::partitions_replaced_since(&status, &own) {
            return Err(format!(
                "{later} has replaced partitions of {name} since. To go back all the same, roll back each table with --to"
            ));
        }
        if !status.is_in(Phase::Completed) {
            return Err(format!("{name} may have been published since. Roll back each table with --to"));
        }
        let operation = status.operation_id.unwrap_or_default();
        if !status.retained.iter().any(|kept| kept.operation_id == operation) {
            return Err(format!(
                "{name} was new, or the set did not retain its old table, so no table is rolled back"
            ));
        }
        let history = History::of_status(table, &own, &kube_now())?;
        history.restorable(Some(&operation))?;
        Ok(restore(rollback_of(&history.table), &operation, history.partitions_of(&operation)?))
    };
    set.tables().iter().map(one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::set_tables::tests::set;
    use serde_json::{Value, json};

    fn row(target: &str, operation: &str, version: u32, retains: bool) -> Value {
        let kept =
            json!({"operationId": operation, "table": "t", "uuid": "old", "until": "2999-01-01T00:00:00Z"});
        json!({
            "database": "shop", "target": target, "outcome": "Succeeded", "phase": "Completed", "operationId": operation,
            "authorityVersion": version, "desired": {"uuid": operation, "digest": ""}, "retained": Vec::from_iter(retains.then_some(kept)),
        })
    }

    fn ended(rows: &[Value; 2]) -> PublicationSet {
        set(&json!({}), &json!({"outcome": "Succeeded", "tables": rows}))
    }

    fn views(sets: &[&PublicationSet]) -> Vec<ClusterPublication> {
        sets.iter().flat_map(|set| set.tables()).collect()
    }

    // proves: R-6
    #[test]
    fn a_set_is_rolled_back_whole_or_not_at_all() {
        let whole = ended(&[row("orders", "a", 1, true), row("items", "b", 1, true)]);
        let tables = json!(restoring(&whole, &views(&[&whole])).unwrap());
        assert_eq!([&tables[0]["restore"]["operationId"], &tables[1]["restore"]["operationId"]], ["a", "b"]);

        let half = ended(&[row("orders", "a", 1, true), row("items", "b", 1, false)]);
        assert!(restoring(&half, &views(&[&half])).unwrap_err().starts_with("shop.items was new, or"));
        let later = ended(&[row("orders", "c", 2, true), row("items", "d", 2, true)]);
        let refused = restoring(&whole, &views(&[&whole, &later])).unwrap_err();
        assert!(refused.starts_with("set/nightly has published shop.orders since"), "{refused}");

        let mut all = views(&[&whole]);
        let mut day = all[0].clone();
        day.spec.candidate = "orders__part_1".to_owned();
        day.status
            .iter_mut()
            .for_each(|it| (it.operation_id, it.authority_version) = (Some("e".into()), Some(2)));
        all.push(day);
        let refused = restoring(&whole, &all).unwrap_err();
        assert!(refused.contains("has replaced partitions of shop.orders since"), "{refused}");
    }
}
