//! The changes of one run, in the order in which they are made.

use super::object::{Home, Object};
use super::server::Server;
use super::{Stop, users};
use crate::cli::init::choice::size;
use crate::cli::init::login::is_loopback;
use crate::cli::init::render;
use crate::cli::init::setup::Setup;
use crate::clickhouse::TlsMaterial;
use crate::cluster_access::scopes;
use crate::presentation::text::screen;
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::api::PostParams;
use publication_protocol::admission::preflight::rights::DatabaseScope;
use publication_protocol::types::text::amount;
use serde_json::json;
use std::collections::BTreeSet;

pub(super) struct Plan<'a> {
    pub(super) setup: Setup<'a>,
    pub(super) home: Home,
    /// The namespaces that are missing, and the objects that the PublicationCluster refers to.
    objects: Vec<Object>,
    /// There is one for each account.
    passwords: Vec<String>,
    cluster: Object,
}

impl<'a> Plan<'a> {
    /// Reads what exists, and asks Kubernetes whether it would accept the rest.
    pub(super) async fn new(
        setup: Setup<'a>,
        home: Home,
        cluster: Object,
        tls: &TlsMaterial,
        servers: &[Server],
    ) -> Result<Self, Stop> {
        let (mut objects, mut passwords) = (Vec::new(), Vec::new());
        for account in setup.args.accounts() {
            let (secret, password) = users::login(&home, &setup, &account, servers).await?;
            objects.push(secret);
            passwords.push(password);
        }
        if cluster.is_new() {
            objects.extend(certificates(&home, &setup.args.secret, tls).await?);
        }
        let dry_run = PostParams { dry_run: true, ..PostParams::default() };
        if let Some(namespace) = home.missing_namespace(&home.namespace).await {
            // Kubernetes cannot try an object in a namespace that does not exist yet.
            namespace.write(&dry_run).await.map_err(Stop::Refused)?;
            objects.insert(0, namespace);
        } else {
            for object in objects.iter().chain([&cluster]) {
                object.write(&dry_run).await.map_err(Stop::Refused)?;
            }
        }
        for name in
            BTreeSet::from_iter(&setup.args.authors).into_iter().filter(|name| **name != home.namespace)
        {
            // Somebody else may be the one who creates namespaces, and the setup does not need this one.
            if let Some(namespace) = home.missing_namespace(name).await
                && namespace.write(&dry_run).await.is_ok()
            {
                objects.push(namespace);
            }
        }
        Ok(Self { setup, home, objects, passwords, cluster })
    }

    /// It has neither a password nor a hash.
    pub(super) fn text(&self) -> String {
        let Self { setup, home, .. } = self;
        let mut lines =
            vec![format!("The ClickHouse cluster {}: {}.", setup.cluster.name, size(&setup.cluster))];
        lines.extend(setup.replicas.iter().map(|replica| format!("  {}", replica.address)));
        lines.push("In ClickHouse, where an existing user keeps its password:".to_owned());
        let steps =
            if setup.args.verbose { render::statements(setup, &[]) } else { steps_in_clickhouse(setup) };
        lines.extend(steps.iter().map(|step| format!("  {step}")));
        lines.push("In Kubernetes:".to_owned());
        lines.extend(self.objects.iter().chain([&self.cluster]).map(|object| format!("  {}", object.step())));
        let databases = scopes(&setup.object).into_iter().map(|scope| match scope {
            DatabaseScope::Name(name) => name,
            DatabaseScope::Prefix(prefix) => prefix + "*",
        });
        let authors = &setup.args.authors;
        lines.push(format!(
            "Authors in the namespace {} may then {} any table in: {}.",
            if authors.is_empty() { home.namespace.clone() } else { authors.join(" or ") },
            if setup.args.rebuilds { "replace and rebuild" } else { "replace" },
            Vec::from_iter(databases).join(", ")
        ));
        if self.cluster.is_new() && setup.replicas.iter().any(|replica| is_loopback(&replica.address.host)) {
            lines.push("warning: a pod cannot reach ClickHouse on this machine's loopback. Use the server's DNS name in --url or in remote_servers.".to_owned());
        }
        screen(&(lines.join("\n") + "\n")) + &render::notes("", setup)
    }

    pub(super) async fn perform(&self, server: &Server) -> Result<(), String> {
        for object in &self.objects {
            object.write(&PostParams::default()).await?;
        }
        for statement in render::statements(&self.setup, &self.passwords) {
            server.run(&statement).await.map_err(|error| error.to_string())?;
        }
        self.cluster.write(&PostParams::default()).await
    }
}

fn steps_in_clickhouse(setup: &Setup<'_>) -> Vec<String> {
    let mut steps = Vec::from_iter(
        setup.new_databases.iter().map(|name| format!("create database {name}, if it is missing")),
    );
    steps.extend(setup.new_workloads.iter().cloned());
    steps.extend(
        setup.args.accounts().iter().map(|account| format!("create user {}, if it is missing", account.user)),
    );
    steps.push(format!(
        "run {} for grants, which --verbose shows",
        amount(render::all_grants(setup).len(), "statement")
    ));
    steps
}

async fn certificates(home: &Home, secret: &str, tls: &TlsMaterial) -> Result<Vec<Object>, String> {
    let mut objects = Vec::new();
    if let Some(pem) = &tls.ca_pem {
        let fields = json!({"data": {"ca.crt": String::from_utf8_lossy(pem)}});
        objects.push(home.object::<ConfigMap>(&format!("{secret}-ca"), fields).await?);
    }
    if let Some(client) = &tls.client {
        let [chain, key] = [&client.chain_pem, &client.key_pem].map(|pem| String::from_utf8_lossy(pem));
        let fields = json!({"type": "kubernetes.io/tls", "stringData": {"tls.crt": chain, "tls.key": key}});
        objects.push(home.object::<Secret>(&format!("{secret}-tls"), fields).await?);
    }
    Ok(objects)
}
