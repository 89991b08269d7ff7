//! `PublicationApproval`: a person's consent to publish one exact candidate (R-4).

// Clippy compares the arguments of all printcolumn(...) lists with each other.
#![allow(clippy::duplicated_attributes)]

use super::common::OBJECT_NAME;
use super::rules;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The approval of one publication, as its status showed it. Immutable.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, CustomResource, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[kube(
    group = "clickhouse.dpone.dev",
    version = "v1alpha1",
    kind = "PublicationApproval",
    plural = "publicationapprovals",
    shortname = "puba",
    category = "publication",
    namespaced,
    status = "PublicationApprovalStatus",
    derive = "PartialEq",
    doc = "A person's approval of a ClusterPublication or a PublicationSet. It has no effect once the candidate, the live table's identity or a check result has changed.",
    printcolumn(name = "Publication", type_ = "string", json_path = ".spec.publicationRef.name"),
    printcolumn(
        name = "Status",
        type_ = "string",
        json_path = r#".status.conditions[?(@.type=="Accepted")].reason"#
    ),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Digest", type_ = "string", json_path = ".spec.approvalDigest", priority = 1)
)]
#[x_kube(validation = rules::immutable("spec", "create a new PublicationApproval with the changed values"))]
pub struct PublicationApprovalSpec {
    /// The ClusterPublication or PublicationSet, in the same namespace.
    pub publication_ref: PublicationRef,
    /// The publication's `status.approvalDigest` at the time when you reviewed it.
    #[schemars(length(min = 1, max = 128))]
    #[x_kube(validation = rules::digest("approvalDigest", "the publication's status"))]
    pub approval_digest: String,
    /// Why you approve, for later audits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub reason: Option<String>,
}

/// A ClusterPublication or a PublicationSet in the same namespace.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PublicationRef {
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<PublicationKind>,
    /// Name of the object.
    #[schemars(length(min = 1, max = 253), regex(pattern = OBJECT_NAME))]
    pub name: String,
}

/// Kind of the object: `ClusterPublication` (the default) or `PublicationSet`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::Display)]
pub enum PublicationKind {
    /// One table.
    #[default]
    ClusterPublication,
    /// Several tables.
    PublicationSet,
}

/// Whether the approval matches its publication.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct PublicationApprovalStatus {
    /// The `metadata.generation` that this status describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// `Accepted`. When it is false, its reason is `Stale` or `ReferenceNotFound`. Until it is true or the publication has succeeded, `Stalled` or `Reconciling` is set too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[x_kube(merge_strategy = ListMerge::Map(vec!["type".into()]))]
    pub conditions: Vec<Condition>,
}
