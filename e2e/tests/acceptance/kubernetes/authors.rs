//! What authors reach through the operator: databases that the platform opened to their namespace, and nothing else.

use crate::case::{Case, case};
use crate::looks::{TARGET, text};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::error::Context;
use publication_e2e::kubernetes::{GROUP, Kind};
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, SECRET, secret};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};
use std::net::TcpListener;

pub const CASES: &[Case] =
    &[case("authors_reach_what_the_platform_opened", 2, |s| Box::pin(what_the_platform_opened(s)))
        .by_default()];

/// A ServiceAccount with the chart's role for authors in a namespace of its own.
pub struct Author {
    space: String,
    pub kubeconfig: String,
}

impl Author {
    pub async fn new(s: &Stage, space: &str) -> Result<Self> {
        let control_plane = &s.env.control_plane;
        control_plane.kubectl(["create", "serviceaccount", "author", "-n", space]).await?;
        let bound = [&format!("--serviceaccount={space}:author"), "--clusterrole=publication-author"];
        control_plane
            .kubectl(["create", "rolebinding", "author", "-n", space].into_iter().chain(bound))
            .await?;
        let user = format!("system:serviceaccount:{space}:author");
        eventually(SOON, "the author's role is known", || async {
            let may = control_plane.may(&user, "create", "clusterpublications", space).await?;
            Ok(Seen::when(may, "no right to create publications"))
        })
        .await?;
        let token = control_plane.service_account_token(space, "author").await?;
        let kubeconfig = control_plane.kubeconfig_for_token(&format!("author-of-{space}"), &token)?;
        Ok(Self { space: space.to_owned(), kubeconfig: kubeconfig.display().to_string() })
    }

    async fn kubectl(&self, s: &Stage, args: &[&str]) -> Result<String> {
        let own = ["--kubeconfig", &self.kubeconfig];
        s.env.control_plane.kubectl(own.into_iter().chain(args.iter().copied())).await
    }

    /// As it is, also with fields that there are not.
    pub async fn create(&self, s: &Stage, object: &Value) -> Result<String> {
        let file = s.env.work.write(&format!("author-of-{}.json", self.space), object.to_string())?;
        self.kubectl(s, &["create", "--validate=ignore", "-f", &file.display().to_string()]).await
    }
}

/// RBAC says no.
pub fn forbidden(what: &str, answer: Result<String>) -> Result<()> {
    match answer {
        Err(error) => {
            let said = error.to_string();
            expect(&format!("{what}: {said}"), &said.to_lowercase().contains("forbidden"), &true)
        }
        Ok(answer) => Err(Error::other(what, format!("allowed: {answer}"))),
    }
}

async fn what_the_platform_opened(s: &mut Stage) -> Result<()> {
    let mut pairs = Vec::new();
    for team in ["one", "two"] {
        s.fresh_database().await?;
        s.tables(true, 5).await?;
        let space = format!("{}-authors", s.database);
        s.env.apply(&json!({
            "apiVersion": "v1", "kind": "Namespace", "metadata": {"name": space, "labels": {"team": team}},
        }))
        .await?;
        pairs.push((team, s.database.clone(), Author::new(s, &space).await?));
    }
    s.platform(|cluster| {
        let rule = |(team, database, _): &(&str, String, Author)| {
            let selector = json!({"matchLabels": {"team": team}});
            json!({"namespaces": {"from": "Selector", "selector": selector}, "databases": [{"name": database}]})
        };
        cluster["spec"]["access"] = pairs.iter().map(rule).collect();
    })
    .await?;
    let [(_, first, one), (_, second, two)] = pairs.as_slice() else { return Ok(()) };
    let elsewhere = TcpListener::bind("127.0.0.1:0").context("a server of the author's")?;
    elsewhere.set_nonblocking(true).context("a server of the author's")?;
    let endpoint = format!("http://{}", elsewhere.local_addr().context("its address")?);
    own_server_and_secrets(s, one, &endpoint).await?;

    // Either team with the other's database, and then with its own.
    let object = |author: &Author, name: &str, database: &str| {
        let mut object = Publication::new(&author.space, name, database, TARGET, 5).manifest();
        // Words of a PublicationCluster, which mean nothing here.
        object["spec"]["members"] = json!([{ "endpoint": endpoint }]);
        object["spec"]["auth"] = json!({"secretRef": {"name": SECRET}});
        object
    };
    for (author, database) in [(one, second), (two, first)] {
        author.create(s, &object(author, "others", database)).await?;
        let denied = |o: &Value| (o["status"]["error"]["code"] == "REFERENCE_DENIED").then(|| o.clone());
        let told = s.env.wait_for(Kind::Publication, &author.space, "others", SOON, "denied", denied).await?;
        expect("outcome", &text(&told["status"]["outcome"]), &"Blocked")?;
        author.kubectl(s, &["delete", "clusterpublication", "others", "-n", &author.space]).await?;
    }
    for (author, database) in [(one, first), (two, second)] {
        s.database.clone_from(database);
        s.expect_entries(0, 0, 0).await?;
        author.create(s, &object(author, "own", database)).await?;
        s.env.wait_outcome(&author.space, "own", "Succeeded", SOON).await?;
        s.published(5).await?;
        s.queued_one_swap().await?;
    }
    expect("nobody called the author's server", &elsewhere.accept().is_err(), &true)?;
    let calls = s.env.control_plane.api_calls()?;
    let read = |c: &&_| is_secret_of(c, &[one, two]);
    expect("Secrets of authors' namespaces that the operator read", &calls.iter().filter(read).count(), &0)
}

fn is_secret_of(call: &publication_e2e::kubernetes::ApiCall, authors: &[&Author]) -> bool {
    call.resource == "secrets"
        && call.agent.starts_with("publication-operator/")
        && authors.iter().any(|author| author.space == call.namespace)
}

/// An author reads no Secret, and gives the operator neither a server nor a Secret to use there.
async fn own_server_and_secrets(s: &Stage, author: &Author, endpoint: &str) -> Result<()> {
    // Of the same name as the platform's, and not what is meant.
    let mut bait = secret("not the platform's");
    bait["metadata"]["namespace"] = author.space.as_str().into();
    s.env.apply(&bait).await?;
    for namespace in [author.space.as_str(), PLATFORM] {
        for asked in [&["secret", SECRET][..], &["secrets"], &["configmaps"]] {
            let answer = author.kubectl(s, &[&["get", "-n", namespace], asked].concat()).await;
            forbidden(&format!("get {asked:?} in {namespace}"), answer)?;
        }
        let mut cluster = s.env.publication_cluster();
        cluster["metadata"] = json!({"name": "authors", "namespace": namespace});
        cluster["spec"]["members"] = json!([{ "endpoint": endpoint }]);
        let answer = author.create(s, &cluster).await;
        forbidden(&format!("create a PublicationCluster in {namespace}"), answer)?;
    }
    let patch = json!({"spec": {"members": [{ "endpoint": endpoint }]}}).to_string();
    let cluster = format!("publicationclusters.{GROUP}/{CLUSTER_OBJECT}");
    let patched = ["patch", "-n", PLATFORM, &cluster, "--type=merge", "--patch", &patch];
    forbidden("patch the platform's PublicationCluster", author.kubectl(s, &patched).await)
}
