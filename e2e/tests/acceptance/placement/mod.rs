//! TablePlacement on three replicas: copies are removed, moved and added while the table is in use.

mod faults;
mod load;
mod placed;

use crate::case::{Case, case};
use crate::looks::{TARGET, text, truth};
use crate::stage::{SOON, SPACE, Stage, expect};
use load::{Load, ROWS};
use publication_e2e::cluster::PUBLISHER;
use publication_e2e::kubernetes::{GROUP, Kind};
use publication_e2e::manifests::{CLUSTER_OBJECT, CONTROL_DATABASE, PLATFORM, condition, merge};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};

pub const AREA: &[&[Case]] = &[CASES, placed::CASES];

const CASES: &[Case] = &[
    case("placement_shrinks_moves_and_grows_under_load", 3, |s| Box::pin(under_load(s))),
    case("placement_bad_input_moves_nothing", 3, |s| Box::pin(bad_input(s))),
    case("placement_of_a_replica_that_cannot_load", 3, |s| Box::pin(faults::unloadable(s))),
    case("placement_on_shards", crate::shapes::TWO_BY_TWO, |s| Box::pin(on_shards(s))),
    case("placement_operator_killed_at_every_step", 3, |s| Box::pin(faults::operator_killed(s))),
    case("placement_server_killed_at_every_step", 3, |s| Box::pin(faults::server_killed(s))),
    case("placement_operator_killed_while_the_count_changes", 3, |s| {
        Box::pin(faults::killed_while_the_count_changes(s, false))
    }),
    case("placement_server_killed_while_the_count_changes", 3, |s| {
        Box::pin(faults::killed_while_the_count_changes(s, true))
    }),
    case("placement_under_a_distributed_table", 3, |s| Box::pin(under_a_distributed_table(s))),
    case("placement_keeps_what_only_one_replica_has", 3, |s| Box::pin(faults::last_copies(s))).by_default(),
    case("placement_of_a_table_that_a_view_reads", 3, |s| Box::pin(under_a_view(s))),
    case("placement_of_a_rebuilt_replica", 3, |s| Box::pin(faults::rebuilt(s))),
    case("placement_of_a_lost_holder", 3, |s| Box::pin(faults::lost(s))),
];

impl Stage {
    /// Gives the operator's user what `grants --placement` prints beyond its usual rights.
    pub async fn allow_placement(&mut self) -> Result<()> {
        let command =
            format!("publication-operator grants --cluster {CLUSTER_OBJECT} -n {PLATFORM} --placement");
        let printed = self.shell(&format!("{command} --user {PUBLISHER}")).await?;
        for statement in printed.split_terminator(";\n").filter(|statement| statement.contains("(V-2)")) {
            // 24.8 has no grants on a prefix.
            let statement = statement.replace("`shop`*.*", &format!("{}.*", self.database));
            self.env.cluster.sql_everywhere(&statement).await?;
        }
        Ok(())
    }

    /// These members as `spec.members` names them.
    pub fn endpoints(&self, members: &[usize]) -> Value {
        let specs = members.iter().map(|at| &self.env.cluster.members[*at].spec);
        specs.map(|spec| format!("{}:{}", spec.host, spec.tcp_port)).collect()
    }

    /// A TablePlacement of this case's target, with these fields.
    pub fn placement(&self, name: &str, fields: &Value) -> Value {
        let mut spec =
            json!({"clusterRef": {"name": CLUSTER_OBJECT}, "database": self.database, "table": TARGET});
        merge(&mut spec, fields);
        json!({
            "apiVersion": format!("{GROUP}/v1alpha1"), "kind": "TablePlacement",
            "metadata": {"name": name, "namespace": PLATFORM}, "spec": spec,
        })
    }

    /// Creates or changes this case's TablePlacement.
    pub async fn place(&self, fields: &Value) -> Result<()> {
        self.env.apply(&self.placement(&self.name(), fields)).await
    }

    pub async fn pin(&self, members: &[usize]) -> Result<()> {
        self.place(&json!({"members": self.endpoints(members), "reclaim": "Automatic"})).await
    }

    /// Waits until the status of the present spec passes the test.
    pub async fn placement_is(
        &self,
        name: &str,
        what: &str,
        is: impl Fn(&Value) -> bool + Send + Sync,
    ) -> Result<Value> {
        let found = |object: &Value| {
            let is_current = object["status"]["observedGeneration"] == object["metadata"]["generation"];
            (is_current && is(object)).then(|| object.clone())
        };
        self.env.wait_for(Kind::Placement, PLATFORM, name, SOON * 2, what, found).await
    }

    /// The placement is ready, exactly these members have the table, and no table of the transition is left.
    pub async fn placed_on(&self, members: &[usize]) -> Result<Value> {
        let holders = self.endpoints(members);
        let is_placed = |object: &Value| {
            let is_free = object["metadata"]["finalizers"].as_array().is_none_or(Vec::is_empty);
            truth(object, "Ready") == Some("True") && object["status"]["holders"] == holders && is_free
        };
        let object = self.placement_is(&self.name(), "placed", is_placed).await?;
        expect("transition", &object["status"]["transition"], &json!(false))?;
        for member in 0..self.env.cluster.members.len() {
            let names: Vec<String> = self.tables_of(member).await?.into_keys().collect();
            let own = |name: &&String| {
                *name == TARGET || ["staging", "surplus", "guard", "spent"].iter().any(|n| name.contains(n))
            };
            let wanted = members.contains(&member).then(|| TARGET.to_owned());
            expect(
                &format!("tables of member {member}"),
                &names.iter().filter(own).collect::<Vec<_>>(),
                &wanted.iter().collect(),
            )?;
        }
        Ok(object)
    }

    async fn placement_says(&self, name: &str, code: &str, words: &str) -> Result<Value> {
        let error = |object: &Value| object["status"]["error"].clone();
        let says =
            |object: &Value| error(object)["code"] == code && text(&error(object)["message"]).contains(words);
        self.placement_is(name, &format!("{code}: {words}"), says).await
    }

    /// Has the operator look at this case's placement now.
    async fn poke_placement(&self) -> Result<()> {
        let patch = json!({"metadata": {"annotations": {"poke": uuid::Uuid::new_v4().to_string()}}});
        self.env.control_plane.merge_patch(Kind::Placement, PLATFORM, &self.name(), &patch).await
    }

    async fn cold_table(&mut self) -> Result<()> {
        self.env.cluster.table_with_rows(&self.database, TARGET, ROWS, 0).await?;
        self.allow_placement().await
    }
}

// proves: V-2
async fn under_a_view(s: &mut Stage) -> Result<()> {
    s.cold_table().await?;
    s.pin(&[0]).await?;
    s.placed_on(&[0]).await?;
    let view =
        "CREATE MATERIALIZED VIEW {db}.seen ENGINE = MergeTree ORDER BY id AS SELECT id FROM {db}.orders";
    s.on_first(view).await?;
    s.on_first("INSERT INTO {db}.orders VALUES (1, 'before')").await?;
    s.pin(&[0, 1]).await?;
    let is_over = |object: &Value| {
        object["status"]["error"]["code"] == "PLACEMENT_BLOCKED" || truth(object, "Ready") == Some("True")
    };
    let object = s.placement_is(&s.name(), "blocked", is_over).await?;
    expect("the new holder takes inserts", &s.tables_of(1).await?.contains_key(TARGET), &false)?;
    let said = text(&object["status"]["error"]["message"]);
    expect(said, &said.contains("seen reads from orders"), &true)?;

    s.on_first("DETACH TABLE {db}.seen SYNC").await?;
    s.poke_placement().await?;
    s.placed_on(&[0, 1]).await?;
    s.on_first("ATTACH TABLE {db}.seen").await?;
    s.on_first("INSERT INTO {db}.orders VALUES (2, 'after')").await?;
    expect("rows of the view", &s.on_first("SELECT count() FROM {db}.seen").await?.as_str(), &"2")
}

// proves: V-1, V-2, V-3
async fn under_load(s: &mut Stage) -> Result<()> {
    s.cold_table().await?;
    let (name, table) = (s.name(), format!("{}.{TARGET}", s.database));
    let load = Load::start(s);
    load.goes_on().await?;

    s.place(&json!({"replication": 1})).await?;
    let object = s.placed_on(&[0, 1, 2]).await?;
    expect("reason", &condition(&object, "Ready").unwrap()["reason"], &json!("AwaitingReclaim"))?;
    let first = (0..3).find(|at| s.endpoints(&[*at]) == object["status"]["wanted"]).unwrap();
    let request = format!("{}/{}", text(&object["metadata"]["uid"]), object["metadata"]["generation"]);
    let patch = json!({"metadata": {"annotations": {format!("{GROUP}/reclaim"): request}}});
    s.env.control_plane.merge_patch(Kind::Placement, PLATFORM, &name, &patch).await?;
    s.placed_on(&[first]).await?;
    s.placement_is(&name, "the request is removed", |object| object["metadata"]["annotations"].is_null())
        .await?;
    load.goes_on().await?;

    // The new holder cannot fetch, so it must not serve, and a publication waits.
    let second = (first + 1) % 3;
    s.env.cluster.sql(first, &format!("SYSTEM STOP REPLICATED SENDS {table}")).await?;
    s.pin(&[second]).await?;
    let is_filling = |object: &Value| {
        object["status"]["transition"] == true && object["status"]["bytesToFetch"].as_u64() > Some(0)
    };
    let object = s.placement_is(&name, "bytes to fetch", is_filling).await?;
    expect("holders", &object["status"]["holders"], &s.endpoints(&[first]))?;
    expect("the live name", &s.env.cluster.generation(second, &s.database, TARGET).await?, &None)?;
    s.env.publish(&s.publication(5)).await?;
    s.status("held", |object| text(&object["status"]["error"]["message"]).contains("a change of placement"))
        .await?;
    s.env.control_plane.delete(Kind::Publication, SPACE, &name).await?;
    s.env.cluster.sql(first, &format!("SYSTEM START REPLICATED SENDS {table}")).await?;
    s.placed_on(&[second]).await?;
    load.goes_on().await?;

    s.place(&json!({"replication": 3})).await?;
    s.placed_on(&[0, 1, 2]).await?;
    load.judge(s, &[0, 1, 2]).await?;

    s.env.control_plane.delete(Kind::Placement, PLATFORM, &name).await?;
    s.env.control_plane.wait_gone(Kind::Publication, SPACE, &name, SOON).await?;
    s.tables(false, 5).await?;
    s.env.publish(&s.publication(5)).await?;
    s.env.wait_outcome(SPACE, &name, "Succeeded", SOON).await?;
    s.published(5).await
}

/// Clients use the Distributed table of docs/guides/placement.md, on every replica.
// proves: V-2, V-3
async fn under_a_distributed_table(s: &mut Stage) -> Result<()> {
    s.cold_table().await?;
    s.env.cluster.create_distributed(&s.database, "clients", TARGET, "id").await?;
    let load = Load::through(s, "clients");
    for holders in [&[0][..], &[1], &[0, 1, 2], &[2]] {
        load.goes_on().await?;
        s.pin(holders).await?;
        s.placed_on(holders).await?;
    }
    load.judge(s, &[2]).await
}

// proves: V-1
async fn bad_input(s: &mut Stage) -> Result<()> {
    s.replicated_database().await?;
    let replicated = s.database.clone();
    s.fresh_database().await?;
    s.env.cluster.table_with_rows(&s.database, TARGET, 3, 0).await?;
    s.env.cluster.table_with_rows(&s.database, "items", 3, 0).await?;
    s.env.cluster.create_table(&s.database, "plain", "(id UInt64) ENGINE = MergeTree ORDER BY id").await?;
    s.place(&json!({"replication": 3})).await?;
    s.placed_on(&[0, 1, 2]).await?;
    let slots = s.env.slots().await?.len();
    s.env.clear_faults().await?;

    let one = |mut fields: Value| {
        merge(&mut fields, &json!({"replication": 1, "reclaim": "Automatic"}));
        fields
    };
    let refused = [
        (
            json!({"table": "items", "members": ["nowhere:9000"]}),
            "SPEC_INVALID",
            "nowhere:9000 is not a replica",
        ),
        (one(json!({})), "SPEC_INVALID", "already places it"),
        (
            one(json!({"database": CONTROL_DATABASE, "table": "publication_authority"})),
            "SPEC_INVALID",
            "control table",
        ),
        (one(json!({"table": "orders__pub_1"})), "SPEC_INVALID", "name of a candidate"),
        (one(json!({"table": "plain"})), "TARGET_INVALID", "is not replicated"),
        (one(json!({"table": "absent"})), "TARGET_INVALID", "no replica of shard 1"),
        (one(json!({"database": replicated})), "TARGET_INVALID", "has the engine Replicated"),
        (one(json!({"clusterRef": {"name": "other"}})), "REFERENCE_NOT_FOUND", "does not exist"),
    ];
    for (at, (fields, code, words)) in refused.iter().enumerate() {
        let name = format!("{}-{at}", s.name());
        s.env.apply(&s.placement(&name, fields)).await?;
        let object = s.placement_says(&name, code, words).await?;
        expect(&format!("{words}: Stalled"), &truth(&object, "Stalled"), &Some("True"))?;
        s.env.control_plane.delete(Kind::Placement, PLATFORM, &name).await?;
    }
    let sent: Vec<_> =
        s.env.records().into_iter().filter(|record| record.statement.kind.is_mutation()).collect();
    if let Some(record) = sent.first() {
        return Err(Error::other("bad input", format!("the operator sent {}", record.statement.text)));
    }
    expect("Keeper records", &s.env.slots().await?.len(), &slots)?;

    // Publishing needs none of the grants of placement, so the first transition tells which are missing.
    s.pin(&[0]).await?;
    s.placement_says(&s.name(), "ACCESS_DENIED", "grants --placement").await?;
    s.env.control_plane.delete(Kind::Placement, PLATFORM, &s.name()).await?;
    s.env.control_plane.wait_gone(Kind::Placement, PLATFORM, &s.name(), SOON).await?;
    expect("rows", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![3, 3, 3])
}

// proves: V-1, V-2
async fn on_shards(s: &mut Stage) -> Result<()> {
    s.env.cluster.sharded_with_rows(&s.database, TARGET, &[3, 4], 0).await?;
    s.allow_placement().await?;
    s.pin(&[0, 1]).await?;
    s.placement_says(&s.name(), "SPEC_INVALID", "shard 2 would have no holder").await?;
    s.pin(&[0, 3]).await?;
    s.placed_on(&[0, 3]).await?;
    s.place(&json!({"replication": 1})).await?;
    s.placed_on(&[0, 3]).await?;
    s.place(&json!({"replication": 5})).await?;
    s.placed_on(&[0, 1, 2, 3]).await?;
    expect("rows", &s.env.cluster.counts(&s.database, TARGET).await?, &vec![3, 3, 4, 4])
}
