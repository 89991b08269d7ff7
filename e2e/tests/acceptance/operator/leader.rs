//! Several operators of which one works (docs/operations/deployment.md). That two at once do no harm is shown in `concurrent.rs`.

use crate::case::{Case, case};
use crate::looks::passes;
use crate::operator::killed::{BOUNDARIES, at};
use crate::stage::{SOON, SPACE, Stage, expect};
use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use kube::Api;
use kube::api::{Patch, PatchParams};
use publication_e2e::evidence::{check_one_shot, dispatches};
use publication_e2e::operator::OperatorLaunch;
use publication_e2e::poll::{Seen, eventually};
use publication_e2e::proxy::{Fault, StatementKind};
use publication_e2e::{Error, Result};
use serde_json::json;

pub const CASES: &[Case] = &[case("one_operator_of_several_works", 2, |s| Box::pin(hand_overs(s)))];

/// The chart's, of the release that every environment has.
const LEASE: &str = "publication-operator";
const SHORT: &str = "15";
/// So long that only what was given back can be taken in time.
const LONG: &str = "3600";

impl Stage {
    /// One more that stands for election; its index.
    pub async fn candidate(&mut self, pod: &str, lease_seconds: &str) -> Result<usize> {
        let launch = OperatorLaunch::new(pod, self.env.operator_kubeconfig.clone())
            .arg("--leader-elect")
            .arg(format!("--lease-duration-seconds={lease_seconds}"))
            .env("POD_NAME", pod);
        self.env.launch_operator(launch).await
    }

    fn leases(&self) -> Api<Lease> {
        Api::namespaced(self.env.control_plane.client(), &self.env.installed.namespace)
    }

    pub async fn lease(&self) -> Result<LeaseSpec> {
        let found = self.leases().get(LEASE).await.map_err(|e| Error::other("the Lease", e.to_string()))?;
        found.spec.ok_or_else(|| Error::other("the Lease", "it has no spec"))
    }

    /// Says so itself, and is the holder of the Lease.
    pub async fn leads(&self, operator: usize, pod: &str) -> Result<()> {
        eventually(SOON, &format!("{pod} leads"), || async {
            let metrics = self.env.operators[operator].metrics().await?;
            let leads = metrics.contains("\npublication_operator_leader 1\n");
            Ok(Seen::when(leads, "it stands by"))
        })
        .await?;
        let holder = self.lease().await?.holder_identity.unwrap_or_default();
        expect("the holder is this pod", &holder.starts_with(&format!("{pod}_")), &true)
    }

    async fn stands_by(&self, operator: usize) -> Result<()> {
        let running = &self.env.operators[operator..=operator];
        let (_, answer) = publication_e2e::http::get(running[0].address(), "/readyz").await?;
        expect("/readyz", &answer.as_str(), &"standing by\n")?;
        let metrics = running[0].metrics().await?;
        expect("its metric", &metrics.contains("\npublication_operator_leader 0\n"), &true)?;
        expect("passes of a process that stands by", &passes(running).await?, &0)
    }

    async fn published_once(&self, name: &str) -> Result<()> {
        self.env.wait_outcome(SPACE, name, "Succeeded", SOON).await?;
        self.published(5).await?;
        self.queued_one_swap().await
    }
}

// proves: C-6, D-3, K28
async fn hand_overs(s: &mut Stage) -> Result<()> {
    s.env.operator(0)?.process().end();
    killed_in_the_middle(s).await?;
    ended_in_order(s).await?;
    ousted_before_it_dispatches(s).await?;
    check_one_shot(&s.env.records())
}

/// The leader is killed when its EXCHANGE was sent: the other one waits for the Lease to run out, and carries it through.
async fn killed_in_the_middle(s: &mut Stage) -> Result<()> {
    let first = s.candidate("pod-a", SHORT).await?;
    s.leads(first, "pod-a").await?;
    let second = s.candidate("pod-b", SHORT).await?;
    s.tables(true, 5).await?;
    let rule = s.env.rule(at(s, Fault::HoldAnswer, BOUNDARIES[2]))?;
    s.env.publish(&s.publication(5)).await?;
    rule.reached(1, SOON).await?;
    s.stands_by(second).await?;
    let hand_overs = s.lease().await?.lease_transitions.unwrap_or_default();
    s.env.operator(first)?.kill9().await?;
    rule.release();
    s.leads(second, "pod-b").await?;
    expect("hand-overs", &s.lease().await?.lease_transitions, &Some(hand_overs + 1))?;
    s.published_once(&s.name()).await
}

/// A leader that is told to end gives the Lease back when nothing of it is under way.
async fn ended_in_order(s: &mut Stage) -> Result<()> {
    let before = s.env.operators.len() - 1;
    expect("exit code", &s.env.operator(before)?.terminate(SOON).await?, &0)?;
    let third = s.candidate("pod-c", LONG).await?;
    s.leads(third, "pod-c").await?;
    let fourth = s.candidate("pod-d", LONG).await?;
    s.fresh_database().await?;
    s.tables(true, 5).await?;
    let rule = s.env.rule(at(s, Fault::HoldAnswer, BOUNDARIES[2]))?;
    s.env.publish(&s.publication(5)).await?;
    rule.reached(1, SOON).await?;
    s.env.operator(third)?.process().term()?;
    said(s, third, "stopping: ").await?;
    // It still holds it: its statement is not answered yet.
    s.stands_by(fourth).await?;
    rule.release();
    expect("exit code", &s.env.operator(third)?.process().wait_exit(SOON).await?, &0)?;
    s.leads(fourth, "pod-d").await?;
    s.published_once(&s.name()).await
}

/// Its record is PREPARED when somebody else becomes the holder: it dispatches nothing, says so, and ends. What it has
/// prepared is the next one's to dispatch.
async fn ousted_before_it_dispatches(s: &mut Stage) -> Result<()> {
    let leader = s.env.operators.len() - 1;
    s.fresh_database().await?;
    s.tables(true, 5).await?;
    let rule = s.env.rule(at(s, Fault::HoldAnswer, BOUNDARIES[0]))?;
    let sent = dispatches(&s.env.records(), None).len();
    s.env.publish(&s.publication(5)).await?;
    rule.reached(1, SOON).await?;
    let stolen = json!({"spec": {"holderIdentity": "somebody else", "leaseDurationSeconds": 1}});
    let written = s.leases().patch(LEASE, &PatchParams::default(), &Patch::Merge(stolen)).await;
    written.map_err(|e| Error::other("the Lease", e.to_string()))?;
    said(s, leader, "leadership was lost").await?;
    rule.release();
    expect("exit code", &s.env.operator(leader)?.process().wait_exit(SOON).await?, &1)?;
    expect("statements sent", &dispatches(&s.env.records(), None).len(), &sent)?;
    expect("the slot", &s.slot().await?.phase.as_str(), &"PREPARED")?;
    s.expect_entries(0, 0, 0).await?;
    let next = s.candidate("pod-e", SHORT).await?;
    s.leads(next, "pod-e").await?;
    s.published_once(&s.name()).await?;
    let records = s.env.records();
    let exchanges = dispatches(&records, Some(StatementKind::Exchange));
    let own = exchanges.iter().filter(|record| record.statement.text.contains(&s.database)).count();
    expect("EXCHANGE statements sent", &own, &1)
}

pub async fn said(s: &mut Stage, operator: usize, words: &str) -> Result<()> {
    let log = s.env.operator(operator)?.log_path().to_owned();
    eventually(SOON, &format!("it says {words:?}"), || async {
        Ok(Seen::when(std::fs::read_to_string(&log).unwrap_or_default().contains(words), "no"))
    })
    .await
}
