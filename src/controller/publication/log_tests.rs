use super::*;
use crate::api::PublicationCluster;
use crate::cluster_access::credentials::connect;
use crate::controller::log::{cluster, failed, settled};
use crate::telemetry::census::tests::object;
use crate::telemetry::logging::{LogFormat, subscriber};
use http::{Request, Response};
use kube::Client;
use kube::client::Body;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use serde_json::{Value, json};
use std::convert::Infallible;
use std::future::{Ready, ready};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use tracing_subscriber::EnvFilter;

const OPERATION: &str = "5f1d00aa11bb22cc33dd44ee55ff66005f1d00aa11bb22cc33dd44ee55ff6600";

#[derive(Clone, Default)]
struct Lines(Arc<Mutex<Vec<u8>>>);

impl std::io::Write for Lines {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

impl Lines {
    fn taken(&self) -> String {
        String::from_utf8(std::mem::take(&mut *self.0.lock().unwrap())).unwrap()
    }
}

fn log(format: LogFormat, filter: &str) -> (Lines, tracing::subscriber::DefaultGuard) {
    let lines = Lines::default();
    let writer = lines.clone();
    let subscriber = subscriber(format, EnvFilter::new(filter), move || writer.clone(), false);
    (lines, tracing::subscriber::set_default(subscriber))
}

/// A pass over an object that does not show its operation yet, or that shows this status.
fn passed(status: &Value, report: &Report) {
    let object = object("orders", 1, status);
    // kube puts this span around every reconcile.
    let _outer =
        tracing::info_span!("reconciling object", object.ref = "ClusterPublication/orders.shop").entered();
    span(&object).in_scope(|| {
        identify(&object, OPERATION);
        report.passed.iter().copied().for_each(phase);
        tell(&object, report);
    });
}

fn mixed() -> Report {
    let message = "h1:9000 (replica 1) Committed\nh2:9000 (replica 2) Pending";
    let finding = Finding::block(ErrorCode::PartialTerminal, "F", message);
    Report {
        passed: vec![Phase::Prepared, Phase::Dispatching],
        ..Report::of_nothing(End::Stalled, vec![finding])
    }
}

fn parsed(text: &str) -> Vec<Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap_or_else(|e| panic!("{e}: {line}"))).collect()
}

#[test]
fn each_line_of_json_parses_and_names_its_operation() {
    let (lines, _guard) = log(LogFormat::Json, "info");
    passed(&json!({}), &mixed());
    passed(
        &json!({"operationId": OPERATION, "outcome": "Blocked"}),
        &Report::of_nothing(End::Succeeded, vec![]),
    );
    span(&object("orders", 1, &json!({"operationId": OPERATION}))).in_scope(|| {
        failed(&kube::Error::LinesCodecMaxLineLengthExceeded);
    });
    let found = parsed(&lines.taken());
    for line in &found {
        let span = &line["span"];
        let of = ["object", "namespace", "operation"].map(|field| span[field].as_str().unwrap_or_default());
        assert_eq!(of, ["orders", "shop", OPERATION], "{line}");
        assert_eq!(line.to_string().matches("orders").count(), 1, "{line}");
        assert!(line["timestamp"].is_string() && line["message"].is_string(), "{line}");
    }
    let said = |line: &Value| {
        ["level", "phase", "code", "rule"].map(|field| line[field].as_str().unwrap_or_default().to_owned())
    };
    let said: Vec<[String; 4]> = found.iter().map(said).collect();
    let wanted = [
        ["INFO", "Prepared", "", ""],
        ["INFO", "Dispatching", "", ""],
        ["WARN", "", "PARTIAL_TERMINAL", "F"],
        // After a verdict: the last that was heard of it must not be that it is blocked.
        ["INFO", "", "", ""],
        ["WARN", "", "", ""],
    ];
    assert_eq!(said, wanted.map(|line| line.map(str::to_owned)));
    assert!(found[2]["reason"].as_str().unwrap().contains("replica 2"));
}

#[test]
fn a_line_for_people_names_its_object_and_short_operation_once() {
    let (lines, _guard) = log(LogFormat::Text, "info");
    passed(&json!({}), &mixed());
    passed(&json!({"operationId": OPERATION}), &mixed());
    let text = lines.taken();
    assert_eq!(text.lines().count(), 6, "{text}");
    for line in text.lines() {
        assert_eq!(line.matches("operation=\"5f1d00aa11bb\"").count(), 1, "{line}");
        assert_eq!(["orders", "5f1d"].map(|name| line.matches(name).count()), [1, 1], "{line}");
        assert!(!line.contains('\u{1b}'), "colour: {line}");
    }
}

/// Whoever wants warnings alone still learns what they are about.
#[test]
fn no_filter_that_shows_a_line_hides_its_operation() {
    for filter in ["warn", "error,publication_operator::controller::publication::log=warn"] {
        let (lines, _guard) = log(LogFormat::Json, filter);
        passed(&json!({}), &mixed());
        let found = parsed(&lines.taken());
        assert_eq!(found.len(), 1, "{filter}: {found:?}");
        assert_eq!(found[0]["span"]["operation"], OPERATION, "{filter}");
    }
}

/// It is looked at every few seconds.
#[test]
fn what_the_object_says_already_is_not_said_again() {
    let (lines, _guard) = log(LogFormat::Text, "info");
    let mut report = mixed();
    report.passed.clear();
    let error = json!({"code": "PARTIAL_TERMINAL", "message": ""});
    passed(&json!({"operationId": OPERATION, "outcome": "Blocked", "error": error}), &report);
    assert_eq!(lines.taken(), "");
    let failed = Report { end: End::Failed, ..report.clone() };
    passed(&json!({"operationId": OPERATION, "outcome": "Blocked", "error": error}), &failed);
    assert!(lines.taken().contains("failed"), "the same code, and the end");
    let error = json!({"code": "ENDPOINT_UNAVAILABLE", "message": ""});
    passed(&json!({"operationId": OPERATION, "outcome": "Blocked", "error": error}), &report);
    assert_eq!(lines.taken().lines().count(), 1);
}

const SECRET: &str = "hunter2-canary";
const USER: &str = "publisher-canary";

/// An API server with one answer.
#[derive(Clone)]
struct Answers(u16, Value);

impl tower_service::Service<Request<Body>> for Answers {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Ready<Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut std::task::Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Request<Body>) -> Self::Future {
        let body = Body::from(serde_json::to_vec(&self.1).unwrap());
        ready(Ok(Response::builder().status(self.0).body(body).unwrap()))
    }
}

/// Whatever the API server answers to the GET of a Secret, and whatever is wrong with what is in it.
// proves: C-4
#[tokio::test]
async fn nothing_of_a_secret_reaches_the_log() {
    use base64::Engine as _;
    let data = |user: &str, password: &str| {
        let encoded = |text: &str| base64::engine::general_purpose::STANDARD.encode(text);
        json!({"kind": "Secret", "apiVersion": "v1", "metadata": {"name": "s"}, "data": {
            "username": encoded(user), "password": encoded(password), "tls.crt": encoded(SECRET), "tls.key": encoded(SECRET),
        }})
    };
    let mut plain = data(USER, SECRET);
    plain["data"]["password"] = SECRET.into();
    let mut number = data(USER, SECRET);
    number["metadata"]["name"] = 1.into();
    let status =
        json!({"kind": "Status", "status": "Failure", "message": SECRET, "reason": SECRET, "code": 403});
    let answers = [
        (200, data(USER, SECRET)),
        (200, data(&format!("{USER}:\n"), SECRET)),
        // Neither decodes: one value is no base64, one name no text.
        (200, plain),
        (200, number),
        (500, json!({"data": SECRET})),
        (403, status),
    ];
    let (lines, _guard) = log(LogFormat::Json, "trace");
    let spec = json!({
        "clusterName": "main", "controlDatabase": "publication", "members": [{"endpoint": "https://ch-0.ch:8443"}],
        "auth": {"secretRef": {"name": "s"}}, "tls": {"clientCertificateRef": {"name": "s"}},
    });
    let mut of = PublicationCluster::new("analytics", serde_json::from_value(spec).unwrap());
    of.metadata.namespace = Some("platform".to_owned());
    let encoded = base64::engine::general_purpose::STANDARD.encode(SECRET);
    for (code, answer) in answers {
        let client = Client::new(Answers(code, answer.clone()), "default");
        let span = cluster(&of);
        let finding = tracing::Instrument::instrument(connect(&client, &of), span.clone()).await.err();
        let finding = finding.unwrap();
        span.in_scope(|| settled(Some(&finding), "ready"));
        let text = lines.taken();
        assert!(!parsed(&text).is_empty());
        for secret in [SECRET, USER, encoded.as_str(), "https://"] {
            assert!(!text.contains(secret), "{secret} of {answer} in {text}");
        }
    }
}
