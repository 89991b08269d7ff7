use super::*;
use crate::build::record_in;
use crate::receipts::{DOCUMENT_KEY, document};
use http::{Method, Request, Response};
use http_body_util::BodyExt;
use kube::Client;
use kube::client::Body;
use publication_protocol::receipt::verify;
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::phase::Phase;
use serde_json::{Value, json};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::Poll;

/// An API server with ConfigMaps and nothing else, as far as the operator's role lets it be used.
#[derive(Clone, Default)]
struct Maps(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    maps: BTreeMap<String, Value>,
    /// Verb and name of what was changed.
    written: Vec<(String, String)>,
    /// Answers of this code to everything.
    refuses: Option<u16>,
}

impl Maps {
    fn api(&self) -> Api<ConfigMap> {
        Api::namespaced(Client::new(self.clone(), "default"), "platform")
    }

    fn names(&self) -> Vec<String> {
        self.0.lock().unwrap().maps.keys().filter(|name| !name.contains("receipts-")).cloned().collect()
    }

    fn written(&self) -> Vec<(String, String)> {
        std::mem::take(&mut self.0.lock().unwrap().written)
    }

    fn document(&self, name: &str) -> Option<publication_protocol::receipt::Document> {
        let state = self.0.lock().unwrap();
        document(&serde_json::from_value(state.maps.get(name)?.clone()).unwrap())
    }

    fn answer(&self, method: &Method, name: &str, body: &[u8]) -> (u16, Value) {
        let mut state = self.0.lock().unwrap();
        let failed = |code: u16| {
            let reason = if code == 404 { "NotFound" } else { "" };
            (code, json!({"kind": "Status", "status": "Failure", "reason": reason, "code": code}))
        };
        if let Some(code) = state.refuses {
            return failed(code);
        }
        let found = state.maps.get(name).cloned();
        if *method != Method::GET {
            state.written.push((method.to_string(), name.to_owned()));
        }
        match (method, found) {
            (&Method::GET, Some(found)) => (200, found),
            (&Method::DELETE, Some(_)) => (200, state.maps.remove(name).unwrap()),
            (&Method::PATCH, found) => {
                let mut map: Value = serde_json::from_slice(body).unwrap();
                let version =
                    found.as_ref().map_or("0", |f| f["metadata"]["resourceVersion"].as_str().unwrap());
                let over = map["metadata"]["resourceVersion"].as_str();
                if over.is_some_and(|over| over != version) {
                    return failed(409);
                }
                let next = (version.parse::<u64>().unwrap() + 1).to_string();
                map["metadata"]["resourceVersion"] = next.into();
                state.maps.insert(name.to_owned(), map.clone());
                (200, map)
            }
            _ => failed(404),
        }
    }
}

impl tower_service::Service<Request<Body>> for Maps {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Infallible>> + Send>>;

    fn poll_ready(&mut self, _: &mut std::task::Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        let server = self.clone();
        Box::pin(async move {
            let (parts, body) = request.into_parts();
            let name = parts.uri.path().strip_prefix("/api/v1/namespaces/platform/configmaps/");
            // A list has no name, and the operator may not list.
            let name = name.unwrap_or_else(|| panic!("{} {}", parts.method, parts.uri)).to_owned();
            let body = body.collect().await.unwrap().to_bytes();
            let (code, answer) = server.answer(&parts.method, &name, &body);
            let body = Body::from(serde_json::to_vec(&answer).unwrap());
            Ok(Response::builder().status(code).body(body).unwrap())
        })
    }
}

fn stored(operation: u8, phase: Phase, version: u64) -> StoredRecord {
    let mut record = record_in(phase, 2);
    record.operation = Digest::of_bytes(&[operation]);
    StoredRecord { record, version }
}

fn name_of(operation: u8) -> String {
    name(&Digest::of_bytes(&[operation]))
}

async fn keep_one(maps: &Maps, stored: &StoredRecord, max: usize) -> kube::Result<()> {
    let (maps, labels) = (&maps.api(), BTreeMap::new());
    put(maps, &labels, Scene::of_stored(stored, "platform/analytics".into(), "0.1.0", 9)).await?;
    put_into_list(maps, ("analytics", &labels), max, &[name(&stored.record.operation)]).await
}

/// The receipt is there before the list names it, and none is listed but through that list.
#[tokio::test]
async fn a_receipt_is_kept_and_what_is_unchanged_is_not_written() {
    let maps = Maps::default();
    keep_one(&maps, &stored(1, Phase::Completed, 5), 3).await.unwrap();
    let writes = [name_of(1), list_name("analytics")].map(|name| ("PATCH".to_owned(), name));
    assert_eq!(maps.written(), writes);
    let receipt = maps.document(&name_of(1)).unwrap();
    assert_eq!((receipt.record_version, verify(&receipt)), (5, vec![]));
    keep_one(&maps, &stored(1, Phase::Completed, 5), 3).await.unwrap();
    assert_eq!(maps.written(), []);
}

#[tokio::test]
async fn the_last_receipts_of_a_cluster_are_kept_whoever_died_in_between() {
    let maps = Maps::default();
    for operation in 1..=4 {
        keep_one(&maps, &stored(operation, Phase::Completed, 5), 2).await.unwrap();
    }
    let mut last = vec![name_of(3), name_of(4)];
    last.sort();
    assert_eq!(maps.names(), last);
    // Dead after the receipt: it is there, and the list does not know it yet.
    let list = maps.0.lock().unwrap().maps[&list_name("analytics")].clone();
    keep_one(&maps, &stored(5, Phase::Completed, 5), 2).await.unwrap();
    maps.0.lock().unwrap().maps.insert(list_name("analytics"), list);
    maps.written();
    keep_one(&maps, &stored(5, Phase::Completed, 5), 2).await.unwrap();
    // The oldest is gone by now, which is no trouble.
    let writes = [("DELETE", name_of(3)), ("PATCH", list_name("analytics"))];
    assert_eq!(maps.written(), writes.map(|(verb, name)| (verb.to_owned(), name)));
    let mut last = vec![name_of(4), name_of(5)];
    last.sort();
    assert_eq!(maps.names(), last);
}

/// What was known of an operation is kept when more becomes known; what cannot be read is replaced.
#[tokio::test]
async fn a_later_version_takes_over_what_an_earlier_one_knew() {
    let maps = Maps::default();
    keep_one(&maps, &stored(1, Phase::Committed, 3), 2).await.unwrap();
    keep_one(&maps, &stored(1, Phase::Completed, 6), 2).await.unwrap();
    let versions = |maps: &Maps| {
        maps.document(&name_of(1)).unwrap().history.iter().map(|l| l.version).collect::<Vec<_>>()
    };
    assert_eq!(versions(&maps), [3, 6]);
    // A worker that lags behind.
    keep_one(&maps, &stored(1, Phase::Committed, 3), 2).await.unwrap();
    assert_eq!(versions(&maps), [3, 6]);
    maps.0.lock().unwrap().maps.get_mut(&name_of(1)).unwrap()["data"][DOCUMENT_KEY] = "spoilt".into();
    keep_one(&maps, &stored(1, Phase::Completed, 6), 2).await.unwrap();
    assert_eq!(versions(&maps), [6]);
}

/// What passes by itself is tried again, for a while; what does not is left at once.
#[tokio::test]
async fn a_receipt_that_cannot_be_kept_holds_nobody_up() {
    let maps = Maps::default();
    let stored = stored(1, Phase::Completed, 5);
    for (code, tries) in
        [(400, 1), (403, 1), (404, 1), (413, 1), (422, 1), (409, 3), (429, 3), (500, 3), (503, 3)]
    {
        maps.0.lock().unwrap().refuses = Some(code);
        let tried_so_far = Cell::new(0);
        let keep = || {
            tried_so_far.set(tried_so_far.get() + 1);
            keep_one(&maps, &stored, 2)
        };
        tried("platform", (WITHIN, &[Duration::ZERO; 2]), keep).await;
        assert_eq!(tried_so_far.get(), tries, "{code}");
    }
    // A webhook that does not answer.
    tried("platform", (Duration::from_millis(1), &[]), std::future::pending::<kube::Result<()>>).await;
}
