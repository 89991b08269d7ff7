use super::*;
use crate::api::is_true;
use crate::cluster_access::root;
use publication_protocol::authority::Now;
use publication_protocol::driver::{End, Memory, troubled};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::identity::{Random, RootId};
use publication_protocol::types::remedies::SEE_CLUSTER;

fn got_to(progress: Progress) -> Examined {
    Examined { progress, ..Examined::default() }
}

/// A cluster whose examination ended so.
fn examined(finding: Option<&Finding>) -> PublicationCluster {
    let spec = serde_json::json!({
        "clusterName": "main", "controlDatabase": "publication", "members": [],
        "auth": {"secretRef": {"name": "ch"}},
    });
    let mut cluster = PublicationCluster::new("analytics", serde_json::from_value(spec).unwrap());
    cluster.metadata.generation = Some(1);
    let root = finding.is_none().then(|| RootId::draw(&Random([1; 32])));
    let examined = got_to(Progress { root, ready: root.is_some(), ..Progress::default() });
    cluster.status = Some(project(&cluster, &examined, finding));
    cluster
}

/// What a publication is told, once its status speaks of it.
fn told(finding: &Finding) -> Finding {
    root(&examined(Some(finding))).unwrap_err()
}

/// How the last of so many passes ends, more than the grace apart.
fn end(finding: &Finding, passes: u64) -> End {
    let (mut memory, mut end) = (Memory::default(), End::Gone);
    for pass in 0..passes {
        let now = Now { boot_ms: pass * 70_000, wall_ms: 0 };
        end = troubled(&mut memory, std::slice::from_ref(finding), now, &Random([0; 32])).0;
    }
    end
}

/// What the cluster waits for, its publications wait for; what blocks it blocks them.
// proves: B-5, B-6, F-3
#[test]
fn a_publication_waits_for_what_its_cluster_waits_for() {
    let creating =
        told(&Finding::wait(ErrorCode::AuthorityUnavailable, "B-6", "the facade is being created"));
    assert_eq!(
        creating,
        Finding::wait(
            ErrorCode::AuthorityUnavailable,
            "B-6",
            "PublicationCluster analytics: the facade is being created"
        )
        .remedied(SEE_CLUSTER)
    );
    assert_eq!(end(&creating, 9), End::Waiting);
    let silent = told(&Finding::wait(ErrorCode::EndpointUnavailable, "B-2", "h1: no usable answer"));
    assert_eq!(end(&silent, 1), End::Waiting);
    assert_eq!(end(&silent, 2), End::Stalled, "its grace is over");
    let garbled = told(&Finding::block(ErrorCode::EndpointUnavailable, "B-2", "h1: is it ClickHouse?"));
    assert_eq!(end(&garbled, 1), End::Stalled);
    let missing = told(&Finding::block(ErrorCode::AuthorityUnavailable, "B-5", "h1: the facade is missing"));
    assert_eq!(end(&missing, 1), End::Stalled);
}

/// `explain` is asked for the rule that a publication shows.
// proves: B-1, B-2, B-4
#[test]
fn the_rule_stays_the_clusters_own() {
    for (code, rule) in [
        (ErrorCode::CredentialsInvalid, "api"),
        (ErrorCode::UnsupportedTopology, "B-1"),
        (ErrorCode::AccessDenied, "B-2"),
        (ErrorCode::CapabilityMissing, "B-4"),
        (ErrorCode::AuthorityLost, "F-2"),
    ] {
        let said = told(&Finding::block(code, rule, "what (of 2) is wrong"));
        let words = "PublicationCluster analytics: what (of 2) is wrong";
        assert_eq!(said, Finding::block(code, rule, words).remedied(SEE_CLUSTER));
    }
    let long = Finding::block(ErrorCode::UnsupportedTopology, "B-1", "x".repeat(3_000));
    assert_eq!(told(&long).rule, "B-1");
    let conditions = examined(Some(&long)).status.unwrap_or_default().conditions;
    let ready = conditions.iter().find(|c| c.type_ == "Ready").unwrap();
    assert!(ready.message.ends_with("… (B-1)"), "a long text is cut before its rule");
}

/// The queue was not shown yet; but the control table has its records, and is never made anew over their loss.
// proves: B-4, B-6
#[test]
fn a_complete_facade_is_known_before_the_queue_is_proved() {
    let mut cluster = examined(Some(&Finding::wait(ErrorCode::AuthorityUnavailable, "B-6", "absent")));
    let known = |cluster: &PublicationCluster| stage(&cluster.status.clone().unwrap_or_default());
    assert_eq!(known(&cluster), Stage::Creating);
    let waits = Finding::wait(ErrorCode::AuthorityUnavailable, "B-6", "its statement is not finished on h2");
    let complete = got_to(Progress { bound: true, ..Progress::default() });
    cluster.status = Some(project(&cluster, &complete, Some(&waits)));
    assert_eq!(known(&cluster), Stage::Bound);
    // Whatever comes between: nobody answers, or Keeper does not.
    for (code, rule) in [(ErrorCode::EndpointUnavailable, "B-2"), (ErrorCode::AuthorityUnavailable, "B-5")] {
        let trouble = Finding::wait(code, rule, "no usable answer");
        cluster.status = Some(project(&cluster, &Examined::default(), Some(&trouble)));
        assert_eq!(known(&cluster), Stage::Bound, "{rule}");
    }
    let ready = got_to(Progress { bound: true, ready: true, ..Progress::default() });
    cluster.status = Some(project(&cluster, &ready, None));
    assert_eq!(known(&cluster), Stage::Proven);
}

/// kstatus: one of the two while something stands against it, neither afterwards.
#[test]
fn the_status_says_whether_it_may_pass() {
    let shown = |finding: Option<&Finding>| {
        let conditions = examined(finding).status.unwrap_or_default().conditions;
        [ConditionType::Ready, ConditionType::Reconciling, ConditionType::Stalled]
            .map(|kind| is_true(&conditions, kind))
    };
    assert_eq!(shown(None), [true, false, false]);
    let wait = Finding::wait(ErrorCode::EndpointUnavailable, "B-2", "x");
    assert_eq!(shown(Some(&wait)), [false, true, false]);
    let block = Finding { severity: Severity::Block, ..wait };
    assert_eq!(shown(Some(&block)), [false, false, true]);
    let ready = examined(None);
    assert!(root(&ready).is_ok());
    assert_eq!(ready.status.unwrap_or_default().error, None);
}
