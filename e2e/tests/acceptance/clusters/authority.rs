//! B-5, B-6, F-2: whose facade it is, what happens when it is lost or older than it was, and how the loss is accepted.

use crate::admission::{OTHER, other_name_refused};
use crate::case::{Case, case};
use crate::looks::{CANDIDATE, TARGET, text};
use crate::recovery::verdicts::PRIVATE;
use crate::stage::{SOON, SPACE, Stage, expect};
use publication_e2e::cluster::literal;
use publication_e2e::environment::FACADE_KEY;
use publication_e2e::error::Context;
use publication_e2e::evidence::{Slot, check_one_shot};
use publication_e2e::kubernetes::Kind;
use publication_e2e::manifests::{CLUSTER_OBJECT, PLATFORM, Publication, condition};
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Overlay, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::{Value, json};

pub const CASES: &[Case] = &[
    case("authority_facade_is_not_left_on_foreign_servers", 2, |s| Box::pin(not_filled(s))),
    case("authority_foreign_facade_on_one_member", 2, |s| Box::pin(foreign_facade(s)))
        .by_default()
        .on_foreign_servers(),
    case("authority_stale_read_dispatches_nothing", 2, |s| Box::pin(stale_read(s))).dropping(),
    case("authority_binding_is_read_at_each_admission", 2, |s| Box::pin(bound_elsewhere(s))),
    case("authority_binding_of_format_1_is_upgraded", 2, |s| Box::pin(binding_upgraded(s))),
    case("authority_restored_from_an_older_state", 2, |s| Box::pin(restored_older(s))),
    case("authority_binding_row_gone", 2, |s| Box::pin(binding_row_gone(s))),
    case("authority_lost_and_accepted", 2, |s| Box::pin(lost_and_accepted(s))),
];

const FACADE: &str = "publication.publication_authority";

impl Stage {
    async fn cluster_as(&self, what: &str, mut is: impl FnMut(&Value) -> bool + Send) -> Result<Value> {
        let found = |object: &Value| is(object).then(|| object.clone());
        self.env.wait_for(Kind::Cluster, PLATFORM, CLUSTER_OBJECT, SOON, what, found).await
    }

    /// Waits until a condition of the PublicationCluster has this status and reason; its message.
    pub async fn cluster_says(&self, kind: &str, status: &str, reason: &str) -> Result<String> {
        let is = |object: &Value| {
            condition(object, kind).is_some_and(|c| c["status"] == status && c["reason"] == reason)
        };
        let object = self.cluster_as(&format!("{kind}={status} {reason}"), is).await?;
        Ok(text(&condition(&object, kind).context("the condition")?["message"]).to_owned())
    }

    /// How many facades a member has.
    async fn facades_of(&self, member: usize) -> Result<String> {
        let count = "SELECT count() FROM system.tables WHERE name = 'publication_authority'";
        Ok(self.env.cluster.sql(member, count).await?.trim().to_owned())
    }

    /// The statement fails everywhere: unresolved, dispatched, and nothing moved. The root that the object has shown.
    async fn failed_unchanged(&self, publication: &Publication) -> Result<String> {
        self.env.fail_next(StatementKind::Exchange, &[0, 1])?;
        self.env.publish(publication).await?;
        let blocked = |o: &Value| (o["status"]["error"]["code"] == "FAILED_UNCHANGED").then(|| o.clone());
        let object = self.wait(&publication.name, "FAILED_UNCHANGED", blocked).await?;
        Ok(text(&object["status"]["facadeRoot"]).to_owned())
    }

    /// Another target of the case's database with a candidate for it.
    async fn second(&self) -> Result<Publication> {
        let cluster = &self.env.cluster;
        cluster.table_with_rows(&self.database, "items", 2, 0).await?;
        cluster.table_with_rows(&self.database, "items__pub_1", 4, 100).await?;
        Ok(Publication::new(SPACE, &format!("{}-items", self.database), &self.database, "items", 4))
    }

    /// Objects of other cases are unresolved on purpose; they would stand against what these accept.
    pub async fn alone(&self) -> Result<()> {
        let all = "kubectl get clusterpublications -A --no-headers \
                   -o custom-columns=S:.metadata.namespace,N:.metadata.name";
        let forget = "kubectl -n \"$space\" delete clusterpublication \"$name\" --wait=false --ignore-not-found; \
                      kubectl -n \"$space\" patch clusterpublication \"$name\" --type merge \
                      -p '{\"metadata\":{\"finalizers\":[]}}' || true";
        self.shell(&format!("{all} | while read -r space name; do {forget}; done")).await.map(|_| ())
    }

    async fn accept_nothing(&mut self) -> Result<()> {
        self.platform(|cluster| cluster["spec"]["acceptAuthorityLoss"] = json!("")).await
    }

    /// The new table's rows, published after all.
    async fn published_after_all(&self) -> Result<()> {
        let fresh = format!("RENAME TABLE {0}.{PRIVATE} TO {0}.orders__pub_2", self.database);
        for member in 0..self.env.cluster.members.len() {
            self.env.cluster.sql(member, &fresh).await?;
        }
        let again = Publication { name: format!("{}-again", self.name()), ..self.publication(5) };
        self.env.publish(&again.candidate("orders__pub_2")).await?;
        self.env.wait_outcome(SPACE, &format!("{}-again", self.name()), "Succeeded", SOON).await?;
        let counts = self.env.cluster.counts(&self.database, TARGET).await?;
        expect("rows of the target by member", &counts, &vec![5; counts.len()])
    }
}

/// A member lost its facade, and another PublicationCluster names the same servers otherwise: it creates nothing.
// proves: B-5, B-6, S12
async fn not_filled(s: &mut Stage) -> Result<()> {
    // What waits for ever, of other cases, would miss the facade too.
    s.alone().await?;
    // Nor may an examination be due, which fills it again.
    s.platform(|cluster| cluster["spec"]["statementTimeoutSeconds"] = 179.into()).await?;
    s.env.cluster.sql(1, &format!("DROP TABLE {FACADE} SYNC")).await?;
    let refused = other_name_refused(s).await;
    let left = s.facades_of(1).await?;
    s.env.control_plane.delete(Kind::Cluster, PLATFORM, OTHER).await?;
    expect("names whose it is", &text(&refused?["message"]).contains("main"), &true)?;
    expect("facades of the member", &left.as_str(), &"0")?;
    // The cluster whose facade it is fills it again, under the same root, as soon as a publication misses it.
    s.tables(true, 5).await?;
    s.env.publish(&s.publication(5)).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await?;
    expect("facades of the member", &s.facades_of(1).await?.as_str(), &"1")?;
    expect("facades in Keeper", &s.env.keeper().keeper_map_roots().await?.len(), &1)
}

/// A member's facade was dropped and made anew by hand, over another root.
// way out: CAPABILITY_MISSING
// proves: B-5, B-6, F-2, S12
async fn foreign_facade(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let root = s.env.keeper().keeper_map_roots().await?.pop().context("a facade's root")?;
    let other = format!("/publication/{}1", "0".repeat(31));
    let made = "SELECT create_table_query FROM system.tables WHERE database = 'publication' AND name = 'publication_authority'";
    let made = s.env.cluster.rows(1, made).await?.concat().concat();
    let (slots, entries) = (s.env.slots().await?, s.env.ddl_entries().await?.len());
    s.env.cluster.sql(1, &format!("DROP TABLE {FACADE} SYNC")).await?;
    s.env.cluster.sql(1, &made.replace(&root, &other)).await?;
    s.env.publish(&s.publication(5)).await?;
    let said = s.cluster_says("FacadeReady", "False", "CapabilityMissing").await?;
    let roots = [&root, &other].map(|root| root.trim_start_matches("/publication/").to_owned());
    for part in roots.iter().chain([&s.member_name(1)]) {
        expect(&format!("{part} in {said}"), &said.contains(part), &true)?;
    }
    // The cluster is refused before a publication reads anything: passes, and no look.
    let passes = s.passes().await?;
    s.nudge().await?;
    eventually(SOON, "another pass", || async { Ok(Seen::when(s.passes().await? > passes, "no")) }).await?;
    let object = s.env.publication(SPACE, &s.name()).await?;
    let code = text(&object["status"]["error"]["code"]);
    expect(code, &["AUTHORITY_LOST", "CAPABILITY_MISSING"].contains(&code), &true)?;
    expect("slots in Keeper", &s.env.slots().await?, &slots)?;
    expect("entries in the queue", &s.env.ddl_entries().await?.len(), &entries)?;
    expect("statements with an effect", &s.effects(), &0)?;
    let rows = s.env.cluster.sql(1, &format!("SELECT count() FROM {FACADE}")).await?;
    expect("rows of the foreign facade", &rows.trim(), &"0")?;
    let used = s.run_sh("facade-roots", &[]).await?;
    let known = roots.map(|root| used.contains(&root));
    expect("whose the facades are", &known, &[true, false])?;
    s.run_sql("foreign-rows", 1).await?;
    // Dropped there, it is filled again, and what waited is published.
    s.run_sql("drop-foreign-facade", 1).await?;
    s.run_sh("look-at-cluster", &[]).await?;
    s.env.wait_cluster_ready(SOON).await?;
    expect("facades in Keeper", &s.env.keeper().keeper_map_roots().await?, &vec![root])?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await
}

/// From the slot's last end on, one member's reads of the control table stay as they were.
// proves: C-13, D-1
async fn stale_read(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    s.env.publish(&s.publication(5)).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.env.cluster.table_with_rows(&s.database, "orders__pub_2", 6, 200).await?;
    s.env.overlay_on(1, slot_as_it_is_now(s).await?).await?;
    let second = prepared_and_stale(s).await?;
    s.env.clear_overlay();
    // Its own next look may be far away.
    s.run_sh("look-at-cluster", &[]).await?;
    s.env.wait_outcome(SPACE, &second, "Succeeded", SOON).await?;
    s.expect_entries(2, 2, 2).await?;
    expect("EXCHANGE requests", &s.requests(StatementKind::Exchange).len(), &2)?;
    s.published(6).await?;
    check_one_shot(&s.env.records())
}

/// A single Keeper never serves an old row, so the proxy does.
async fn slot_as_it_is_now(s: &Stage) -> Result<Overlay> {
    const TABLE: &str = "`publication`.publication_authority";
    let columns =
        ["operation_id", "fence_token", "phase", "dispatch_epoch", "payload", "payload_sha256", "_version"];
    let row = format!("target_key = '{}'", s.slot().await?.target_key);
    let now =
        s.env.cluster.rows(0, &format!("SELECT {} FROM {TABLE} WHERE {row}", columns.join(", "))).await?;
    let values: Vec<String> = now.iter().flatten().map(|value| literal(value)).collect();
    let frozen: Vec<_> = columns.into_iter().zip(values.iter().map(String::as_str)).collect();
    Ok(Overlay::table(TABLE, "*, _version").change(&row, &frozen))
}

async fn prepared_and_stale(s: &Stage) -> Result<String> {
    let second = Publication { name: format!("{}-second", s.name()), ..s.publication(6) };
    s.env.publish(&second.clone().candidate("orders__pub_2")).await?;
    let rule_named = |o: &Value| {
        let error = &o["status"]["error"];
        let stale = error["code"] == "AUTHORITY_UNAVAILABLE" && text(&error["message"]).contains("(C-13)");
        stale.then(|| o.clone())
    };
    let object = s.wait(&second.name, "AUTHORITY_UNAVAILABLE by C-13", rule_named).await?;
    expect("outcome", &object["status"]["outcome"], &Value::Null)?;
    let blocked = |o: &Value| (o["status"]["outcome"] == "Blocked").then(|| rule_named(o)).flatten();
    let (name, what) = (&second.name, "Blocked beyond the bound");
    s.env.wait_for(Kind::Publication, SPACE, name, SOON * 2, what, blocked).await?;
    expect("phase in Keeper", &s.slot().await?.phase.as_str(), &"PREPARED")?;
    expect("dispatching CAS requests", &s.cas_requests("DISPATCHING").len(), &1)?;
    s.queued_one_swap().await?;
    Ok(second.name)
}

/// The PublicationCluster was Ready when somebody bound its facade to another cluster name.
// proves: B-5
async fn bound_elsewhere(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let read = format!("SELECT payload FROM {FACADE} WHERE target_key = '{FACADE_KEY}'");
    let bound = s.env.cluster.sql(0, &read).await?.trim().to_owned();
    let elsewhere = bound.replace("\"main\"", "\"elsewhere\"");
    expect("the row names the cluster", &(bound == elsewhere), &false)?;
    let bind = |payload: &str| {
        format!(
            "ALTER TABLE {FACADE} UPDATE payload = '{payload}', payload_sha256 = lower(hex(SHA256('{payload}'))) \
             WHERE target_key = '{FACADE_KEY}'"
        )
    };
    let slots = s.env.slots().await?;
    s.env.cluster.sql(0, &bind(&elsewhere)).await?;
    s.env.publish(&s.publication(5)).await?;
    let object = s.blocked("AUTHORITY_CONFLICT").await?;
    let message = text(&object["status"]["error"]["message"]).to_owned();
    expect(&format!("names the other name: {message}"), &message.contains("elsewhere"), &true)?;
    // What the pass saw is what the cluster says by now.
    s.cluster_says("FacadeReady", "False", "AuthorityConflict").await?;
    expect("slots in Keeper", &s.env.slots().await?, &slots)?;
    expect("statements with an effect", &s.effects(), &0)?;
    s.env.cluster.sql(0, &bind(&bound)).await?;
    s.run_sh("look-at-cluster", &[]).await?;
    s.cluster_says("FacadeReady", "True", "Agreed").await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await
}

/// The binding row is as release 0.1.0 left it. The next probe rewrites it once.
// proves: O-2
async fn binding_upgraded(s: &mut Stage) -> Result<()> {
    let row = format!("WHERE target_key = '{FACADE_KEY}'");
    let read = format!("SELECT payload, _version FROM {FACADE} {row}");
    let before = s.env.cluster.rows(0, &read).await?.concat();
    let old = literal(&before[0].replace("\"schema\":2", "\"schema\":1"));
    let set = format!("payload = {old}, payload_sha256 = lower(hex(SHA256({old})))");
    s.env.cluster.sql(0, &format!("ALTER TABLE {FACADE} UPDATE {set} {row}")).await?;
    s.run_sh("look-at-cluster", &[]).await?;
    let version: u64 = before[1].parse().context("the row's version")?;
    let upgraded = [before[0].clone(), (version + 2).to_string()];
    eventually(SOON, "format 2 again", || async {
        let now = s.env.cluster.rows(1, &read).await?.concat();
        Ok(Seen::when(now == upgraded, format!("{now:?}")))
    })
    .await?;
    s.env.wait_cluster_ready(SOON).await.map(|_| ())
}

/// Keeper came back from before one publication; another one's record is as new as it was.
// proves: F-2, B-6
async fn restored_older(s: &mut Stage) -> Result<()> {
    s.alone().await?;
    s.tables(true, 5).await?;
    let root = s.failed_unchanged(&s.publication(5)).await?;
    let second = s.second().await?;
    s.failed_unchanged(&second).await?;
    let keeper = s.env.keeper();
    let at = format!("/publication/{root}");
    for row in keeper.keeper_map_rows(&at).await?.iter().filter(|row| row.key != FACADE_KEY) {
        let names = &Slot::decode(row)?.payload["names"];
        if names["database"] == s.database.as_str() && names["target"] == TARGET {
            keeper.forget_row(&at, row).await?;
        }
    }
    s.nudge().await?;
    s.blocked("AUTHORITY_LOST").await?;
    let entries = s.env.ddl_entries().await?.len();
    // Too early: a late statement could still move the candidate.
    s.run_sh("accept-loss", &[("ROOT", &root)]).await?;
    let message = s.cluster_says("FacadeReady", "True", "LossNotHonoured").await?;
    for part in [format!("{}.{CANDIDATE}", s.database), s.name(), "replica 2".into()] {
        expect(&format!("{part} in {message}"), &message.contains(&part), &true)?;
    }
    s.blocked("AUTHORITY_LOST").await?;
    expect("entries in the queue", &s.env.ddl_entries().await?.len(), &entries)?;
    s.run_sql("private-name", 0).await?;
    s.run_sh("look-at-cluster", &[]).await?;
    let ended = s.env.wait_outcome(SPACE, &s.name(), "Failed", SOON).await?;
    expect("code", &text(&ended["status"]["error"]["code"]), &"AUTHORITY_LOST")?;
    let cluster = s.env.wait_cluster_ready(SOON).await?;
    expect("the root stays", &text(&cluster["status"]["facadeRoot"]), &root.as_str())?;
    // Whose record is not lost is not given up.
    let other = s.env.publication(SPACE, &second.name).await?;
    expect("the other's outcome", &text(&other["status"]["outcome"]), &"Blocked")?;
    expect("the other's code", &text(&other["status"]["error"]["code"]), &"FAILED_UNCHANGED")?;
    s.published_after_all().await?;
    s.accept_nothing().await
}

/// Of all rows only the one that says whose facade it is was lost.
// proves: B-5, B-6
async fn binding_row_gone(s: &mut Stage) -> Result<()> {
    s.tables(true, 5).await?;
    let cluster = s.env.wait_cluster_ready(SOON).await?;
    let root = text(&cluster["status"]["facadeRoot"]);
    let (keeper, at) = (s.env.keeper(), format!("/publication/{root}"));
    let rows = keeper.keeper_map_rows(&at).await?;
    let binding = rows.iter().find(|row| row.key == FACADE_KEY).context("the binding row")?;
    keeper.forget_row(&at, binding).await?;
    s.env.publish(&s.publication(5)).await?;
    s.blocked("AUTHORITY_LOST").await?;
    s.cluster_says("FacadeReady", "False", "AuthorityLost").await?;
    let shown = s.run_sh("facade-state", &[]).await?;
    expect(&shown, &shown.starts_with(&format!("{root}\n")), &true)?;
    expect("statements with an effect", &s.effects(), &0)?;
    s.run_sh("accept-loss", &[("ROOT", root)]).await?;
    s.env.wait_outcome(SPACE, &s.name(), "Succeeded", SOON).await?;
    s.published(5).await?;
    let rows = keeper.keeper_map_rows(&at).await?;
    expect("bound again", &rows.iter().any(|row| row.key == FACADE_KEY), &true)?;
    s.accept_nothing().await
}

/// The facade is gone from every member: refused and explained, accepted, and made anew.
// way out: AUTHORITY_LOST
// proves: B-6, F-2, C-14
async fn lost_and_accepted(s: &mut Stage) -> Result<()> {
    s.alone().await?;
    s.tables(true, 5).await?;
    let root = s.failed_unchanged(&s.publication(5)).await?;
    for member in 0..s.env.cluster.members.len() {
        s.run_sql("drop-facade", member).await?;
    }
    expect("facades in Keeper", &s.env.keeper().keeper_map_roots().await?, &Vec::new())?;
    s.nudge().await?;
    let object = s.blocked("AUTHORITY_LOST").await?;
    let message = text(&object["status"]["error"]["message"]).to_owned();
    expect(&format!("names the root: {message}"), &message.contains(&root), &true)?;
    let said = s.cluster_says("FacadeReady", "False", "AuthorityLost").await?;
    expect(&format!("names root and exit: {said}"), &said.contains(&root), &true)?;
    expect("names the field", &said.contains("acceptAuthorityLoss"), &true)?;
    let shown = s.run_sh("facade-state", &[]).await?;
    expect(&format!("the page's command shows it: {shown}"), &shown.contains(&said), &true)?;
    // Nothing new is published either.
    let second = s.second().await?;
    s.env.publish(&second).await?;
    let lost = |o: &Value| (o["status"]["error"]["code"] == "AUTHORITY_LOST").then_some(());
    s.wait(&second.name, "AUTHORITY_LOST", lost).await?;

    // Another root than the lost one, then too early.
    s.run_sh("accept-loss", &[("ROOT", "0123")]).await?;
    s.refused_with(&["names another root"]).await?;
    s.run_sh("accept-loss", &[("ROOT", &root)]).await?;
    s.refused_with(&[&format!("{}.{CANDIDATE}", s.database), &s.name(), "replica 1"]).await?;
    expect("facades in Keeper", &s.env.keeper().keeper_map_roots().await?, &Vec::new())?;
    s.blocked("AUTHORITY_LOST").await?;

    s.run_sql("private-name", 0).await?;
    s.run_sh("look-at-cluster", &[]).await?;
    let ended = s.env.wait_outcome(SPACE, &s.name(), "Failed", SOON).await?;
    expect("code", &text(&ended["status"]["error"]["code"]), &"AUTHORITY_LOST")?;
    expect("the witness stays", &text(&ended["status"]["facadeRoot"]), &root.as_str())?;
    let cluster = s.env.wait_cluster_ready(SOON).await?;
    let new = text(&cluster["status"]["facadeRoot"]).to_owned();
    expect("another root", &(new == root || new.is_empty()), &false)?;
    let roots = s.env.keeper().keeper_map_roots().await?;
    expect("facades in Keeper", &roots, &vec![format!("/publication/{new}")])?;
    // What waited goes on under the new root, and so does the target that was given up.
    s.env.wait_outcome(SPACE, &second.name, "Succeeded", SOON).await?;
    s.published_after_all().await?;
    s.accept_nothing().await
}

impl Stage {
    /// The PublicationCluster refuses to honour its field, in words that name all of this.
    async fn refused_with(&self, named: &[&str]) -> Result<()> {
        let says = |object: &Value| {
            let message = condition(object, "FacadeReady").map(|c| text(&c["message"])).unwrap_or_default();
            named.iter().all(|part| message.contains(part))
        };
        let cluster = self.cluster_as(&format!("refused naming {named:?}"), says).await?;
        let ready = condition(&cluster, "Ready").cloned().unwrap_or_default();
        if ready["status"] == "False" && ready["reason"] == "AuthorityLost" {
            return Ok(());
        }
        Err(Error::other("Ready=False AuthorityLost", ready))
    }
}
