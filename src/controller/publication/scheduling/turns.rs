//! Whose turn it is among the publications of one target: the oldest that could go goes first. The caches alone tell.

use crate::api::{ClusterPublication, ConditionType, PublicationCluster};
use crate::cluster_access::created_ms;
use crate::controller::publication::Context;
use crate::controller::publication::status::stages;
use crate::environment::now;
use kube::ResourceExt;
use parking_lot::Mutex;
use std::collections::HashSet;
use std::sync::Arc;

/// How long an object without a status is waited for: from its creation, from this process's start, or from when its reconcile
/// was last put off. A busy cluster can put the first reconcile off for much longer than this.
const UNSEEN_MS_MAX: u64 = 60_000;

/// Objects whose end this process has written and the cache may not show yet, by UID: nobody waits for them any more.
#[derive(Debug, Default)]
pub(crate) struct JustEnded(Mutex<HashSet<String>>);

impl JustEnded {
    /// The cache shows its end by now.
    pub(crate) fn forget(&self, object: &ClusterPublication) {
        self.0.lock().remove(&object.uid().unwrap_or_default());
    }
}

/// The object of the same target that goes first: by creation time, then by name.
pub(crate) fn behind(ctx: &Context, object: &ClusterPublication) -> Option<String> {
    let now_ms = now().wall_ms;
    let is_new =
        |since_ms: u64| now_ms < since_ms.max(ctx.shared.caches.since_ms).saturating_add(UNSEEN_MS_MAX);
    let returns = ctx
        .shared
        .caches
        .clusters
        .get(&object.cluster_ref())
        .is_some_and(|cluster| returns(&cluster, is_new));
    let put_off_ms = |object: &ClusterPublication| ctx.put_off_ms.get(&object.uid().unwrap_or_default());
    let line = Line { is_new: &is_new, put_off_ms: &put_off_ms, returns };
    let mut others = ctx.shared.caches.publications.state();
    // Y-3: a rebuild goes first, whatever its age.
    if object.spec.rebuild.is_some() {
        return None;
    }
    if let Some(rebuild) = others.iter().find(|other| other.is_rebuilding() && other.has_target_of(object)) {
        return Some(format!("{}/{}", rebuild.namespace().unwrap_or_default(), rebuild.name_any()));
    }
    // A set that cannot go as a whole holds up no table.
    let sets = ctx.shared.caches.sets.all();
    let in_line = sets.iter().filter(|viewed| {
        line.has(&viewed.whole) && viewed.whole.status.as_ref().is_none_or(|status| status.error.is_none())
    });
    others.extend(in_line.flat_map(|viewed| viewed.tables.iter().cloned()));
    others.retain(|other| !ctx.status_is_unwritable(other));
    first_before(object, &others, &ctx.just_ended, &line)
}

/// Whether the cluster is in trouble that keeps every publication out, or was until just now: they are looked at again.
fn returns(cluster: &PublicationCluster, is_new: impl Fn(u64) -> bool) -> bool {
    let conditions = cluster.status.as_ref().map(|status| status.conditions.as_slice()).unwrap_or_default();
    let Some(ready) = conditions.iter().find(|c| c.type_ == ConditionType::Ready.as_str()) else {
        return false;
    };
    let since = u64::try_from(ready.last_transition_time.0.as_millisecond()).unwrap_or_default();
    let kept_out = || stages::KEPT_OUT.iter().any(|code| code.reason() == ready.reason);
    if ready.status == "True" { is_new(since) } else { kept_out() }
}

/// Who keeps a place without having been found ready.
struct Line<'a> {
    /// Whether what happened at this time may not have been looked at yet.
    is_new: &'a dyn Fn(u64) -> bool,
    /// When the concurrency limit last put off the object's reconcile, or 0.
    put_off_ms: &'a dyn Fn(&ClusterPublication) -> u64,
    returns: bool,
}

fn first_before(
    object: &ClusterPublication,
    all: &[Arc<ClusterPublication>],
    ended: &JustEnded,
    line: &Line<'_>,
) -> Option<String> {
    let place = |o: &ClusterPublication| (created_ms(o), o.namespace().unwrap_or_default(), o.name_any());
    let own = place(object);
    let ended = ended.0.lock();
    let before = all
        .iter()
        .filter(|o| o.has_target_of(object) && place(o) < own && line.has(o))
        .filter(|o| !o.metadata.uid.as_ref().is_some_and(|uid| ended.contains(uid)))
        .map(|o| place(o))
        .min();
    before.map(|(_, namespace, name)| format!("{namespace}/{name}"))
}

impl Line<'_> {
    /// What is deleted begins nothing any more, however long somebody else's finalizer keeps it; nor does what never gets a
    /// status, because the API server would not store it.
    fn has(&self, object: &ClusterPublication) -> bool {
        object.metadata.deletion_timestamp.is_none()
            && match &object.status {
                None => (self.is_new)(created_ms(object).max((self.put_off_ms)(object))),
                Some(status) => stages::in_line(status) || (self.returns && stages::is_kept_out(status)),
            }
    }
}

/// It has ended: objects that waited for it are looked at now.
pub(crate) fn wake_next(object: &ClusterPublication, ctx: &Context) {
    ctx.just_ended.0.lock().extend(object.uid());
    let waiting =
        |o: &Arc<ClusterPublication>| o.uid() != object.uid() && !o.is_finished() && o.has_target_of(object);
    for other in ctx.shared.caches.tables().iter().filter(|o| waiting(o)) {
        ctx.shared.wake.publication(other);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn publication(name: &str, second: u8, change: &Value) -> Arc<ClusterPublication> {
        let mut object = json!({
            "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublication",
            "metadata": {
                "name": name, "namespace": "shop", "uid": name, "creationTimestamp": format!("1970-01-01T00:00:{second:02}Z"),
            },
            "spec": {
                "clusterRef": {"name": "analytics"}, "database": "shop", "target": "orders",
                "candidate": "orders__pub_1", "rows": {"exact": 1},
            },
        });
        for (path, value) in change.as_object().into_iter().flatten() {
            object[path.as_str()].as_object_mut().unwrap().extend(value.as_object().unwrap().clone());
        }
        Arc::new(serde_json::from_value(object).unwrap())
    }

    // proves: C-8
    #[test]
    fn waiting_for_the_concurrency_limit_costs_nobody_a_place() {
        let all = [publication("a", 1, &json!({})), publication("b", 2, &json!({}))];
        let before = |put_off_ms: u64| {
            let line = Line { is_new: &|at| at > 100_000, put_off_ms: &|_| put_off_ms, returns: false };
            first_before(&all[1], &all, &JustEnded::default(), &line)
        };
        assert_eq!(before(150_000), Some("shop/a".into()));
        assert_eq!(before(50_000), None, "it has had its turn and still has no status");
    }

    // proves: C-8
    #[test]
    fn the_oldest_that_can_still_go_is_waited_for() {
        let none = json!({});
        let all = [publication("a", 1, &none), publication("b", 2, &none), publication("c", 3, &none)];
        let ended = JustEnded::default();
        let line = Line { is_new: &|_| true, put_off_ms: &|_| 0, returns: false };
        let before = |at: usize, all: &[Arc<ClusterPublication>]| first_before(&all[at], all, &ended, &line);
        assert_eq!(
            [0, 1, 2].map(|at| before(at, &all)),
            [None, Some("shop/a".into()), Some("shop/a".into())]
        );
        // It never gets a status, for its author made it too large to be written.
        let later = Line { is_new: &|created| created > 1_000, put_off_ms: &|_| 0, returns: false };
        assert_eq!(first_before(&all[2], &all, &ended, &later), Some("shop/b".into()));
        // Its end is written, and the cache is late.
        ended.0.lock().insert("a".into());
        assert_eq!([1, 2].map(|at| before(at, &all)), [None, Some("shop/b".into())]);
        // Somebody else's finalizer keeps it.
        let gone = json!({"metadata": {"deletionTimestamp": "1970-01-01T00:01:00Z", "finalizers": ["x/y"]}});
        let all = [all[0].clone(), publication("b", 2, &gone), all[2].clone()];
        assert_eq!(before(2, &all), None);
    }

    /// Who was blocked because a replica was away is first when it is back, but not for ever.
    // proves: C-8
    #[test]
    fn an_outage_costs_nobody_a_place() {
        let blocked = |code: &str| {
            let mut object = serde_json::to_value(publication("a", 1, &json!({})).as_ref()).unwrap();
            object["status"] = json!({"outcome": "Blocked", "error": {"code": code, "message": "x"}});
            [Arc::new(serde_json::from_value(object).unwrap()), publication("b", 2, &json!({}))]
        };
        let before = |code: &str, returns: bool| {
            let all = blocked(code);
            first_before(
                &all[1],
                &all,
                &JustEnded::default(),
                &Line { is_new: &|_| false, put_off_ms: &|_| 0, returns },
            )
        };
        for code in ["ENDPOINT_UNAVAILABLE", "AUTHORITY_UNAVAILABLE", "ACCESS_DENIED", "CREDENTIALS_INVALID"]
        {
            assert_eq!([true, false].map(|returns| before(code, returns).is_some()), [true, false], "{code}");
        }
        assert_eq!(before("CANDIDATE_INVALID", true), None, "its own trouble");
    }
}
