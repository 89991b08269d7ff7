//! `PublicationPlan`: an author's question to the operator, which alone has the credentials.

// Clippy compares the arguments of all printcolumn(...) lists with each other.
#![allow(clippy::duplicated_attributes)]

use super::rules;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Of a manifest, a report and a text. All three together fit into one object.
pub(crate) const PLAN_BYTES_MAX: usize = 256 * 1024;

/// The publication to plan. Immutable.
#[derive(Clone, Debug, Serialize, Deserialize, CustomResource, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[kube(
    group = "clickhouse.dpone.dev",
    version = "v1alpha1",
    kind = "PublicationPlan",
    plural = "publicationplans",
    shortname = "pubp",
    namespaced,
    status = "PublicationPlanStatus",
    doc = "Asks the operator whether it would admit a publication, and changes nothing in ClickHouse. The commands `plan` and `publish` create and delete it. The operator deletes it 30 seconds after its answer.",
    printcolumn(name = "Verdict", type_ = "string", json_path = ".status.verdict"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp")
)]
#[x_kube(validation = rules::immutable("spec", "create a new PublicationPlan"))]
pub(crate) struct PublicationPlanSpec {
    /// One ClusterPublication or PublicationSet as JSON. It is planned in the namespace of this object, whichever it names.
    #[schemars(length(min = 1, max = PLAN_BYTES_MAX))]
    pub manifest: String,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<PlanMode>,
}

/// `Full` (the default) also runs the checks and scans for orphans, and `SkipChecks` does not. `BeforeLoad` reports only what loading the candidate or waiting cannot change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) enum PlanMode {
    /// Everything.
    #[default]
    Full,
    /// As `plan --skip-checks`.
    SkipChecks,
    /// As `publish --query`.
    BeforeLoad,
}

/// The operator's answer.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct PublicationPlanStatus {
    /// When the operator began to look.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_time: Option<Time>,
    /// `admissible`, `done`, `blocked`, `waiting` or `unknown`. It is set last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    pub verdict: Option<String>,
    /// What `plan -o json` prints. It is absent if the operator could not make a report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = PLAN_BYTES_MAX))]
    pub report: Option<String>,
    /// The report for people, or why there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = PLAN_BYTES_MAX))]
    pub text: Option<String>,
}
