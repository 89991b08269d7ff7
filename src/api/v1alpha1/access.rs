//! Who may publish into which databases: pairs, not a product of two lists.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::KubeSchema;
use kube::core::{Selector, SelectorExt};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ApprovalPolicy, CheckUser, Retain, SqlRequests};

/// Allows some namespaces to publish to some databases.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
pub struct AccessRule {
    /// Namespaces that this rule allows to publish. Defaults to the namespace of this PublicationCluster.
    #[serde(default, skip_serializing_if = "NamespacePolicy::is_default")]
    pub namespaces: NamespacePolicy,
    /// Databases that those namespaces may publish to.
    #[schemars(length(min = 1, max = 64))]
    pub databases: Vec<DatabasePattern>,
    /// Default `retain` of the publications that this entry allows. If several entries allow one, the longest applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retain: Option<Retain>,
    /// The ClickHouse user that runs the `sql` checks of these publications. Without it they cannot have any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check_user: Option<CheckUser>,
    /// The ClickHouse user that copies and compares the rows of a TableRebuild, and so runs the authors' defaults. Without it, rebuilds are refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rebuild_user: Option<CheckUser>,
    /// Makes writers wait during the switch of a rebuild, so that they get no error. It needs a `rebuildUser` in this entry, and ClickHouse 25.8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hold_writers: Option<HoldWriters>,
    /// The schema has the description of the type.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approval: Option<ApprovalPolicy>,
    /// Lets ClickHouse users request publications with an INSERT into a table that the operator creates. Whoever may insert into it may publish to the databases of this entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sql_requests: Option<SqlRequests>,
}

/// Where writers wait.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct HoldWriters {
    /// The ClickHouse workload that the writers have in their settings. All of its queries wait, whichever tables they use.
    #[schemars(length(min = 1, max = 63), pattern(r"^[A-Za-z][A-Za-z0-9_]*$"))]
    pub workload: String,
}

/// Which namespaces an access rule admits.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("(self.from == 'Selector') == has(self.selector)").message(
    "namespaces: selector and from: Selector must be used together: set both, or omit both to allow only the namespace of this PublicationCluster"
))]
pub struct NamespacePolicy {
    /// `Same` allows the namespace of this PublicationCluster. `Selector` allows the namespaces whose labels match.
    #[serde(default)]
    pub from: NamespaceFrom,
    /// Label selector on namespaces, with `from: Selector`. An empty selector matches every namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub selector: Option<LabelSelector>,
}

/// Where the admitted namespaces come from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum NamespaceFrom {
    /// The namespace of the PublicationCluster.
    #[default]
    Same,
    /// Every namespace whose labels match.
    Selector,
}

/// One database, or all whose name begins with a prefix.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("has(self.name) != has(self.prefix)").message(
    "databases: each item must have exactly one of name and prefix: split it into two items, or remove one"
))]
pub struct DatabasePattern {
    /// Exact name of a database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    pub name: Option<String>,
    /// Matches every database whose name starts with this prefix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 200))]
    pub prefix: Option<String>,
}

impl AccessRule {
    /// Whether a publication from `namespace` (with these labels) may publish `database`, for a
    /// PublicationCluster in `own_namespace`.
    pub fn admits(
        &self,
        own_namespace: &str,
        namespace: &str,
        namespace_labels: &BTreeMap<String, String>,
        database: &str,
    ) -> bool {
        self.namespaces.matches(own_namespace, namespace, namespace_labels)
            && self.databases.iter().any(|pattern| pattern.matches(database))
    }
}

impl NamespacePolicy {
    fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Whether the answer depends on the labels of the namespace, which take a read of their own.
    pub fn needs_labels(&self) -> bool {
        self.from == NamespaceFrom::Selector
    }

    pub(crate) fn matches(
        &self,
        own_namespace: &str,
        namespace: &str,
        labels: &BTreeMap<String, String>,
    ) -> bool {
        match (self.from, &self.selector) {
            (NamespaceFrom::Same, _) => own_namespace == namespace,
            // A selector that cannot be read admits nobody.
            (NamespaceFrom::Selector, Some(selector)) => {
                Selector::try_from(selector.clone()).is_ok_and(|selector| selector.matches(labels))
            }
            (NamespaceFrom::Selector, None) => false,
        }
    }
}

impl DatabasePattern {
    /// Exactly one of the two fields decides; with none or both, nothing matches.
    pub fn matches(&self, database: &str) -> bool {
        match (&self.name, &self.prefix) {
            (Some(name), None) => name == database,
            (None, Some(prefix)) => !prefix.is_empty() && database.starts_with(prefix.as_str()),
            (None, None) | (Some(_), Some(_)) => false,
        }
    }
}
