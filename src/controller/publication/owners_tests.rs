use super::*;
use crate::environment::kube_now;
use http::{Request, Response};
use kube::client::Body;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::future::{Ready, ready};
use std::task::{Context, Poll};

/// An API server that answers every request alike.
#[derive(Clone)]
struct Says(u16, Value);

impl tower_service::Service<Request<Body>> for Says {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Ready<Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Request<Body>) -> Self::Future {
        let body = Body::from(serde_json::to_vec(&self.1).unwrap());
        ready(Ok(Response::builder().status(self.0).body(body).unwrap()))
    }
}

fn object(uid: &str) -> Value {
    json!({
        "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublication",
        "metadata": {"name": "orders", "namespace": "shop", "uid": uid, "resourceVersion": "7"},
        "spec": {
            "clusterRef": {"name": "analytics"}, "database": "shop", "target": "orders",
            "candidate": "orders__pub_1", "rows": {"exact": 1},
        },
    })
}

fn there(uid: &str) -> Says {
    Says(200, object(uid))
}

fn refused(code: u16, reason: &str) -> Says {
    let status = json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "reason": reason, "message": "", "code": code});
    Says(code, status)
}

fn owners(server: Says, namespaces: &[&str]) -> ObjectOwners {
    let object: ClusterPublication = serde_json::from_value(object("u")).unwrap();
    let (wake, _) = crate::controller::shared::Wakeups::channels();
    ObjectOwners {
        client: Client::new(server, "default"),
        scope: Scope::of(namespaces.iter().map(|name| (*name).to_owned()).collect()).unwrap(),
        version: Version::of(&object, &Arc::default()),
        object: Arc::new(object),
        cluster: "c".into(),
        claims: Arc::default(),
        pending_releases: Arc::new(PendingReleases::new(wake)),
        operation: "o".into(),
        now: kube_now,
    }
}

/// A PREPARED record is taken only from an owner that the API server says is gone: not from one that it does not tell of.
// proves: C-11
#[tokio::test]
async fn an_owner_is_gone_only_when_a_live_get_shows_it() {
    let owner = Owner {
        kube_uid: "kube-1".into(),
        namespace: "shop".into(),
        name: "orders".into(),
        uid: "u".into(),
        created_ms: 1,
    };
    for (what, server, expected) in [
        ("there", there("u"), Some(false)),
        ("another object of its name", there("v"), Some(true)),
        ("no such object", refused(404, "NotFound"), Some(true)),
        ("no right to look", refused(403, "Forbidden"), None),
        ("no answer", refused(500, "InternalError"), None),
    ] {
        assert_eq!(owners(server, &[]).owner_gone(&owner).await, expected, "{what}");
    }
    let elsewhere = owners(refused(404, "NotFound"), &["platform"]);
    assert_eq!(elsewhere.owner_gone(&owner).await, None, "a namespace that is not watched");
}

/// Only a status write that the API server acknowledged is a witness.
// proves: C-14
#[tokio::test]
async fn a_write_that_was_not_acknowledged_is_no_witness() {
    let root = RootId::draw(&publication_protocol::types::identity::Random([1; 32]));
    for (server, shown) in
        [(there("u"), true), (refused(409, "Conflict"), false), (refused(500, "InternalError"), false)]
    {
        let code = server.0;
        assert_eq!(owners(server, &[]).witness(root, 3).await, shown, "{code}");
    }
}

/// The API server would take the write: the cluster's finalizer goes at this moment.
// proves: C-14
#[tokio::test]
async fn no_witness_is_written_on_a_cluster_that_was_let_go() {
    let root = RootId::draw(&publication_protocol::types::identity::Random([1; 32]));
    let owners = owners(there("u"), &[]);
    assert!(owners.claims.let_go("c"));
    assert!(!owners.witness(root, 3).await);
}
