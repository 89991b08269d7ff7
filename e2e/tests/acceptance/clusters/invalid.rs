//! A PublicationCluster that is no good says so itself, in the same words as every publication that wants it; and
//! nothing is written because of it.

use crate::admission::errors::{Refused, few_requests, first_error, moment, no_hot_loop, removed, traces};
use crate::case::{Case, case};
use crate::looks::text;
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::error::Context;
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{PLATFORM, condition};
use publication_e2e::misbehaving::{Manner, Misbehaving};
use publication_e2e::proxy::{FaultProxy, Overlay, Tls};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("errors_of_clusters", 2, |s| Box::pin(errors_of_clusters(s))),
    case("errors_of_control_tables", 2, |s| Box::pin(errors_of_control_tables(s))),
];

/// A PublicationCluster with one fault, and what it must say.
struct Bad {
    name: &'static str,
    spec: Value,
    code: &'static str,
    rule: &'static str,
    message: String,
}

/// The usual PublicationCluster, changed. What is said of endpoints breaks B-2, of control tables B-5, of the queue B-4.
fn bad(
    s: &Stage,
    name: &'static str,
    code: &'static str,
    message: impl Into<String>,
    change: impl FnOnce(&mut Value),
) -> Bad {
    let mut spec = s.env.publication_cluster()["spec"].take();
    change(&mut spec);
    let message = message.into();
    let rule = match code {
        "REFERENCE_NOT_FOUND" | "CREDENTIALS_INVALID" => "api",
        "UNSUPPORTED_TOPOLOGY" => "B-1",
        "CAPABILITY_MISSING" if message.starts_with("system.distributed_ddl_queue") => "B-4",
        "CAPABILITY_MISSING" => "B-5",
        _ => "B-2",
    };
    Bad { name, spec, code, rule, message }
}

async fn apply(s: &Stage, bad: &Bad) -> Result<()> {
    let mut cluster = s.env.publication_cluster();
    cluster["metadata"]["name"] = bad.name.into();
    cluster["spec"] = bad.spec.clone();
    s.env.apply(&cluster).await
}

/// Says exactly this. A slow machine may say of a member first that it did not answer.
async fn told(s: &Stage, bad: &Bad) -> Result<()> {
    let reason = bad.code.replace('_', "");
    let message = format!("{} ({})", bad.message, bad.rule);
    let exactly = |o: &Value| {
        let ready = condition(o, "Ready")?;
        let says = text(&ready["reason"]).to_uppercase() == reason && ready["message"] == message.as_str();
        says.then_some(())
    };
    let what = format!("Ready: {} {}", bad.code, bad.message);
    s.env.wait_for(Kind::Cluster, PLATFORM, bad.name, SOON, &what, exactly).await
}

/// The publication that wants it is refused for the same reason.
async fn wanted(s: &Stage, bad: &Bad) -> Result<Refused> {
    let mut publication = s.publication(5);
    publication.name = format!("{}-{}", s.database, bad.name);
    let mut object = publication.manifest();
    object["spec"]["clusterRef"]["name"] = bad.name.into();
    s.env.apply(&object).await?;
    let message = format!("PublicationCluster {}: {} ({})", bad.name, bad.message, bad.rule);
    Ok(Refused { name: publication.name, code: bad.code, message })
}

async fn core(s: &Stage, kind: &str, name: &str, data: Value) -> Result<()> {
    let mut object =
        json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": PLATFORM}});
    let data = data.as_object().cloned().unwrap_or_default();
    data.into_iter().for_each(|(field, value)| object[field.as_str()] = value);
    s.env.apply(&object).await
}

const USER: &str = "auth.secretRef";

/// References, credentials and names.
async fn references(s: &Stage) -> Result<Vec<Bad>> {
    // "ÿþ" in base64 is no UTF-8.
    let binary = json!({"data": {"username": "cHVibGlzaGVy", "password": "//4A"}});
    core(s, "Secret", "wrong", json!({"stringData": {"username": PUBLISHER, "password": "no"}})).await?;
    core(s, "Secret", "half", json!({"stringData": { "username": PUBLISHER }})).await?;
    core(s, "Secret", "keyless", json!({})).await?;
    core(s, "Secret", "binary", binary).await?;
    core(s, "ConfigMap", "no-ca", json!({"data": {"ca.crt": "not a certificate"}})).await?;
    let both = format!("{}, {}", s.env.proxy(0)?.address(), s.env.proxy(1)?.address());
    let secret = |name: &'static str| move |spec: &mut Value| spec["auth"]["secretRef"]["name"] = name.into();
    let invalid = "CREDENTIALS_INVALID";
    Ok(vec![
        bad(
            s,
            "wrong-password",
            "ACCESS_DENIED",
            format!("{both}: ClickHouse refused the user or password; check the Secret of {USER}"),
            secret("wrong"),
        ),
        bad(
            s,
            "no-secret",
            "REFERENCE_NOT_FOUND",
            format!("{USER}: Secret platform/nowhere does not exist; create it"),
            secret("nowhere"),
        ),
        bad(s, "no-key", invalid, format!("{USER}: the key password is missing; add it"), secret("half")),
        bad(s, "no-keys", invalid, format!("{USER}: the key username is missing; add it"), secret("keyless")),
        bad(
            s,
            "binary",
            invalid,
            format!("{USER}: the key password is not text; store it as UTF-8 without control characters"),
            secret("binary"),
        ),
        bad(
            s,
            "bad-ca",
            invalid,
            "tls.caRef: the bundle has no usable PEM certificate; store the CA certificates as PEM",
            |spec| {
                encrypted(spec);
                spec["tls"] = json!({"caRef": {"kind": "ConfigMap", "name": "no-ca", "key": "ca.crt"}});
            },
        ),
        bad(
            s,
            "unknown-cluster",
            "UNSUPPORTED_TOPOLOGY",
            "no replica has the cluster nope in system.clusters; check clusterName and remote_servers. If the cluster was renamed, keep this name there beside the new one",
            |spec| spec["clusterName"] = "nope".into(),
        ),
    ])
}

/// Endpoints as `https`, whatever is there.
fn encrypted(spec: &mut Value) {
    for member in spec["members"].as_array_mut().into_iter().flatten() {
        member["endpoint"] = text(&member["endpoint"]).replace("http://", "https://").into();
    }
}

/// Something else than one ClickHouse server at the first endpoint.
async fn endpoints(s: &Stage) -> Result<(Vec<Bad>, Vec<Misbehaving>, FaultProxy)> {
    let (first, second) = (s.env.proxy(0)?, s.env.proxy(1)?);
    let mut clusters = Vec::new();
    let mut servers = Vec::new();
    const CODE: &str = "ENDPOINT_UNAVAILABLE";
    let at = |label: &str, words: &str| format!("endpoint {label}: {words}");
    let manners = [
        ("hangs", Manner::Hangs, "the request timed out; check the replica and the network"),
        (
            "page",
            Manner::page(),
            "the HTTP 200 response is not from ClickHouse; use the URL of its HTTP port, with no proxy in front",
        ),
        (
            "boasts",
            Manner::boasts(),
            "the HTTP 200 response is not from ClickHouse; use the URL of its HTTP port, with no proxy in front",
        ),
        ("noise", Manner::noise(), "the response is not HTTP; use ClickHouse's HTTP port"),
        (
            "closes",
            Manner::closes_in_the_body(),
            "the response was cut off; check the network and any proxy between the operator and the replica",
        ),
        // To where it would be answered, with the password that it would take along.
        (
            "redirects",
            Manner::redirects(&first.url()),
            "the endpoint redirects (HTTP 308) and the operator follows no redirects; list the URL of the server itself",
        ),
    ];
    for (name, manner, words) in manners {
        let server = Misbehaving::start(manner).await?;
        let label = server.label();
        clusters.push(bad(s, name, CODE, at(&label, words), |spec| {
            spec["members"][0]["endpoint"] = format!("http://{label}").into();
        }));
        servers.push(server);
    }
    let tls = FaultProxy::start_tls(0, s.env.cluster.member(0)?.http(), &Tls::new(false)?).await?;
    let label = tls.address().to_string();
    let message = at(&label, "the port speaks TLS only; use https://, or the plain HTTP port");
    clusters.push(bad(s, "http-on-https", CODE, message, |spec| {
        spec["members"][0]["endpoint"] = format!("http://{label}").into();
    }));
    let both = format!("{}, {}", first.address(), second.address());
    let message = at(&both, "the port does not speak TLS; use http://, or the HTTPS port");
    clusters.push(bad(s, "https-on-http", CODE, message, encrypted));
    let nobody =
        at("127.0.0.1:1", "the connection is refused; check the port and that the replica is running");
    clusters.push(bad(s, "nobody", CODE, nobody, |spec| {
        spec["members"][1]["endpoint"] = "http://127.0.0.1:1".into();
    }));
    Ok((clusters, servers, tls))
}

/// Two servers behind one endpoint. Whose turn it is decides which endpoint is found to be no member of its own, so
/// its words may change from look to look; the code and the remedy do not.
async fn balancer(s: &Stage) -> Result<()> {
    const CODE: &str = "INCOMPLETE_INVENTORY";
    const REMEDY: &str = "list one URL per server, no load balancer";
    let servers = vec![s.env.proxy(0)?.address(), s.env.proxy(1)?.address()];
    let server = Misbehaving::start(Manner::Balances(servers)).await?;
    let cluster = bad(s, "balances", CODE, "", |spec| {
        spec["members"][0]["endpoint"] = format!("http://{}", server.label()).into();
    });
    apply(s, &cluster).await?;
    let publication = wanted(s, &cluster).await?;
    let says = |o: &Value| {
        let ready = condition(o, "Ready")?;
        let reason = text(&ready["reason"]).to_uppercase() == CODE.replace('_', "");
        (reason && text(&ready["message"]).contains(REMEDY)).then_some(())
    };
    s.env.wait_for(Kind::Cluster, PLATFORM, cluster.name, SOON, "no load balancer", says).await?;
    let says = |o: &Value| {
        let error = &o["status"]["error"];
        (error["code"] == CODE && text(&error["message"]).contains(REMEDY)).then_some(())
    };
    s.wait(&publication.name, "no load balancer", says).await?;
    let refused = [publication];
    few_requests(s, &refused).await?;
    removed(s, &refused).await?;
    s.env.control_plane.delete(Kind::Cluster, PLATFORM, cluster.name).await
}

// proves: B-1, B-2
async fn errors_of_clusters(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let mut clusters = references(s).await?;
    let (more, _servers, _tls) = endpoints(s).await?;
    clusters.extend(more);
    let before = traces(s).await?;
    for cluster in &clusters {
        apply(s, cluster).await?;
    }
    let (mut refused, since) = (Vec::new(), moment(s).await?);
    for cluster in &clusters {
        told(s, cluster).await?;
        refused.push(wanted(s, cluster).await?);
    }
    for refused in &refused {
        first_error(s, &since, refused).await?;
    }
    no_hot_loop(s, &refused).await?;
    removed(s, &refused).await?;
    for cluster in &clusters {
        s.env.control_plane.delete(Kind::Cluster, PLATFORM, cluster.name).await?;
    }
    balancer(s).await?;
    expect("slots, entries, effects", &traces(s).await?, &before)
}

/// The control table, and the queue, as the second member shows them.
// proves: B-4, B-5, S12
async fn errors_of_control_tables(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let root = s.env.keeper().keeper_map_roots().await?.pop().context("a facade's root")?;
    let root = root.rsplit('/').next().unwrap_or_default().to_owned();
    let other = "0".repeat(31) + "1";
    let second = s.member_name(1);
    let tables = [
        (
            "other-schema",
            "replaceOne(create_table_query, 'dispatch_epoch', 'epoch')".to_owned(),
            format!(
                "{second}: publication_authority has a different schema than this operator expects; run the operator version that created it"
            ),
        ),
        (
            "other-root",
            format!("replaceOne(create_table_query, '{root}', '{other}')"),
            format!(
                "{second}: publication_authority has the Keeper root {other}, but another replica has {root}; one of them belongs to another cluster"
            ),
        ),
        (
            "no-root-of-ours",
            format!("replaceOne(create_table_query, '/publication/{root}', '/elsewhere')"),
            format!(
                "{second}: publication_authority has a Keeper root that the operator did not create; rename the table"
            ),
        ),
    ];
    let tables = tables.map(|(name, shown, message)| {
        (
            name,
            Overlay::system("tables")
                .change("name = 'publication_authority'", &[("create_table_query", &shown)]),
            message,
        )
    });
    let queue = "table = 'distributed_ddl_queue' AND name = 'settings'";
    let columns = [
        (
            "no-settings-in-the-queue",
            Overlay::system("columns").hide(queue),
            format!(
                "system.distributed_ddl_queue shows no settings on {second}; grant SELECT on it, or run a tested server version"
            ),
        ),
        (
            "other-settings-in-the-queue",
            Overlay::system("columns").change(queue, &[("type", "'String'")]),
            format!(
                "system.distributed_ddl_queue shows settings as String on {second}, not as Map(String, String); run a tested server version"
            ),
        ),
    ];
    let before = traces(s).await?;
    for (name, overlay, message) in tables.into_iter().chain(columns) {
        s.env.overlay_on(1, overlay).await?;
        let cluster = bad(s, name, "CAPABILITY_MISSING", message, |_| ());
        apply(s, &cluster).await?;
        told(s, &cluster).await?;
        let since = moment(s).await?;
        let refused = [wanted(s, &cluster).await?];
        first_error(s, &since, &refused[0]).await?;
        removed(s, &refused).await?;
        s.env.control_plane.delete(Kind::Cluster, PLATFORM, name).await?;
        s.env.control_plane.wait_gone(Kind::Cluster, PLATFORM, name, SOON).await?;
        s.env.clear_overlay();
    }
    expect("slots, entries, effects", &traces(s).await?, &before)
}
