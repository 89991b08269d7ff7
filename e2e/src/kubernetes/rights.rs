//! What the chart lets the operator do, and what the operator did with it: a file of each control plane, which
//! `tools/rights` judges together once every acceptance case was played.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

use k8s_openapi::api::rbac::v1::{
    ClusterRole, ClusterRoleBinding, PolicyRule, Role, RoleBinding, RoleRef, Subject,
};
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use serde_json::json;

use super::audit::{self, ApiCall};
use super::{ControlPlane, Installed};
use crate::error::{Context, Result};
use crate::paths;

/// Tests use the operator's token as well; only the operator calls itself so.
const AGENT: &str = "publication-operator/";
/// A Kubernetes namespace that is being deleted takes nothing new, whoever asks.
const GOING: &str = "because it is being terminated";

fn directory() -> PathBuf {
    paths::root().join("target/api-rights")
}

/// Before the acceptance cases: nothing of an earlier run counts.
pub fn begin_run() -> Result<()> {
    let directory = directory();
    if directory.exists() {
        std::fs::remove_dir_all(&directory).context("remove what an earlier run has used")?;
    }
    Ok(())
}

/// After them, when all were played and passed.
pub fn end_whole_run() -> Result<()> {
    std::fs::write(directory().join("whole"), "").context("mark a whole run")
}

/// One verb on one resource, as one role of the operator's ServiceAccount has it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Right {
    verb: String,
    group: String,
    /// With its subresource.
    resource: String,
    /// None: in all of them.
    namespace: Option<String>,
    /// Empty: any.
    names: Vec<String>,
}

impl Right {
    fn of_rule(rule: &PolicyRule, namespace: Option<&str>) -> Vec<Self> {
        let mut rights = Vec::new();
        for group in rule.api_groups.iter().flatten() {
            for resource in rule.resources.iter().flatten() {
                rights.extend(rule.verbs.iter().map(|verb| Self {
                    verb: verb.clone(),
                    group: group.clone(),
                    resource: resource.clone(),
                    namespace: namespace.map(str::to_owned),
                    names: rule.resource_names.clone().unwrap_or_default(),
                }));
            }
        }
        rights
    }

    /// Whether this call needed it.
    fn is_used_by(&self, call: &ApiCall) -> bool {
        // Server-side apply of what is not there yet takes the right to create it as well.
        let creates = call.verb == "patch" && call.code == 201 && self.verb == "create";
        (self.verb == call.verb || creates)
            && self.group == call.group
            && self.resource == resource(call)
            && self.namespace.as_ref().is_none_or(|namespace| *namespace == call.namespace)
            && (self.names.is_empty() || self.names.contains(&call.name))
    }
}

fn resource(call: &ApiCall) -> String {
    match call.subresource.as_str() {
        "" => call.resource.clone(),
        subresource => format!("{}/{subresource}", call.resource),
    }
}

/// As people write it.
fn shown(verb: &str, group: &str, resource: &str) -> String {
    let group = if group.is_empty() { String::new() } else { format!(" ({group})") };
    format!("{verb} {resource}{group}")
}

#[derive(Debug, Default)]
struct Known {
    accounts: BTreeSet<String>,
    rights: BTreeSet<Right>,
    withheld: BTreeSet<String>,
    /// The API server was restarted. Until it has loaded the roles, it refuses even what they allow.
    restarted: bool,
}

/// Writes the file when it is dropped.
#[derive(Debug)]
pub(super) struct Rights {
    audit_log: PathBuf,
    known: Mutex<Known>,
}

impl Rights {
    pub(super) fn new(audit_log: PathBuf) -> Self {
        Self { audit_log, known: Mutex::default() }
    }

    fn write(&self) -> Result<()> {
        // Suites after the acceptance cases do not count.
        if directory().join("whole").exists() {
            return Ok(());
        }
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if known.accounts.is_empty() {
            return Ok(());
        }
        let calls = audit::read(&self.audit_log)?;
        let report = judged(&known, &calls).to_string();
        std::fs::create_dir_all(directory()).context("a directory for what was used")?;
        let file = directory().join(format!("{}.json", uuid::Uuid::new_v4()));
        std::fs::write(&file, report).context(file.display().to_string())
    }
}

impl Drop for Rights {
    fn drop(&mut self) {
        if let Err(error) = self.write() {
            eprintln!("e2e: what the operator used of its rights is not known: {error}");
        }
    }
}

/// `granted`: how many calls used each right. `refused`: for want of a right, or by admission. `unnamed`: allowed, but by
/// no role of the chart.
fn judged(known: &Known, calls: &[ApiCall]) -> serde_json::Value {
    let mut granted: BTreeMap<String, usize> =
        known.rights.iter().map(|right| (shown(&right.verb, &right.group, &right.resource), 0)).collect();
    let (mut refused, mut unnamed) = (BTreeSet::new(), BTreeSet::new());
    for call in calls.iter().filter(|c| c.agent.starts_with(AGENT) && known.accounts.contains(&c.user)) {
        let asked = shown(&call.verb, &call.group, &resource(call));
        let place = format!("{asked} {}/{}", call.namespace, call.name);
        if call.forbidden {
            let too_early = known.restarted && known.rights.iter().any(|right| right.is_used_by(call));
            if !too_early && !known.withheld.contains(&call.namespace) {
                refused.insert(place);
            }
            continue;
        }
        if call.code == 403 && !call.message.contains(GOING) {
            refused.insert(format!("{place}: {}", call.message));
        }
        let using: BTreeSet<String> = known
            .rights
            .iter()
            .filter(|right| right.is_used_by(call))
            .map(|right| shown(&right.verb, &right.group, &right.resource))
            .collect();
        if !using.contains(&asked) {
            unnamed.insert(place);
        }
        for right in using {
            *granted.entry(right).or_default() += 1;
        }
    }
    json!({"granted": granted, "refused": refused, "unnamed": unnamed})
}

impl ControlPlane {
    /// The case takes the operator's rights in this namespace away: refusals there are what it is about.
    pub fn rights_are_withheld_in(&self, namespace: &str) -> Result<()> {
        let mut known = self.own()?.rights.known.lock().unwrap_or_else(PoisonError::into_inner);
        known.withheld.insert(namespace.to_owned());
        Ok(())
    }

    pub(super) fn note_restart(&self) -> Result<()> {
        self.own()?.rights.known.lock().unwrap_or_else(PoisonError::into_inner).restarted = true;
        Ok(())
    }

    /// Notes what the operator may do as it is installed now, by whatever binding.
    pub(super) async fn note_rights(&self, installed: &Installed) -> Result<()> {
        let client = self.client();
        let account = |subjects: Option<Vec<Subject>>| {
            subjects.into_iter().flatten().any(|subject| {
                (subject.kind.as_str(), subject.name.as_str(), subject.namespace.as_deref())
                    == ("ServiceAccount", &installed.service_account, Some(&installed.namespace))
            })
        };
        let everything = ListParams::default();
        let mut rights = BTreeSet::new();
        let everywhere: Api<ClusterRoleBinding> = Api::all(client.clone());
        for binding in everywhere.list(&everything).await.context("ClusterRoleBindings")? {
            if account(binding.subjects) {
                let rules = rules_of(&client, &binding.role_ref, "").await?;
                rights.extend(rules.iter().flat_map(|rule| Right::of_rule(rule, None)));
            }
        }
        let somewhere: Api<RoleBinding> = Api::all(client.clone());
        for binding in somewhere.list(&everything).await.context("RoleBindings")? {
            let namespace = binding.namespace().unwrap_or_default();
            if account(binding.subjects) {
                let rules = rules_of(&client, &binding.role_ref, &namespace).await?;
                rights.extend(rules.iter().flat_map(|rule| Right::of_rule(rule, Some(&namespace))));
            }
        }
        let mut known = self.own()?.rights.known.lock().unwrap_or_else(PoisonError::into_inner);
        known
            .accounts
            .insert(format!("system:serviceaccount:{}:{}", installed.namespace, installed.service_account));
        known.rights.extend(rights);
        Ok(())
    }
}

async fn rules_of(client: &Client, role: &RoleRef, namespace: &str) -> Result<Vec<PolicyRule>> {
    let what = format!("{} {}", role.kind, role.name);
    let rules = if role.kind == "ClusterRole" {
        Api::<ClusterRole>::all(client.clone()).get(&role.name).await.context(what)?.rules
    } else {
        Api::<Role>::namespaced(client.clone(), namespace).get(&role.name).await.context(what)?.rules
    };
    Ok(rules.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    const OPERATOR: &str = "system:serviceaccount:system:operator";

    fn call(verb: &str, resource: &str, at: &str, code: u16) -> ApiCall {
        let (namespace, name) = at.split_once('/').unwrap();
        let (resource, subresource) = resource.split_once('/').unwrap_or((resource, ""));
        ApiCall {
            user: OPERATOR.to_owned(),
            verb: verb.to_owned(),
            group: String::new(),
            resource: resource.to_owned(),
            subresource: subresource.to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            code,
            agent: "publication-operator/1.0".to_owned(),
            forbidden: false,
            message: String::new(),
        }
    }

    /// Verbs, resource, namespace, names.
    type Rule<'a> = (&'a [&'a str], &'a str, Option<&'a str>, &'a [&'a str]);

    fn known(rules: &[Rule<'_>]) -> Known {
        let rule = |(verbs, resource, namespace, names): &Rule<'_>| {
            let all = |words: &[&str]| words.iter().map(ToString::to_string).collect::<Vec<_>>();
            let rule = PolicyRule {
                api_groups: Some(vec![String::new()]),
                resources: Some(all(&[resource])),
                verbs: all(verbs),
                resource_names: Some(all(names)),
                ..PolicyRule::default()
            };
            Right::of_rule(&rule, *namespace)
        };
        Known {
            accounts: BTreeSet::from([OPERATOR.to_owned()]),
            rights: rules.iter().flat_map(rule).collect(),
            withheld: BTreeSet::from(["taken".to_owned()]),
            restarted: false,
        }
    }

    #[test]
    fn a_right_is_used_by_the_calls_that_need_it_and_by_no_other() {
        let known = known(&[
            (&["get", "create", "patch", "delete"], "maps", None, &[]),
            (&["get"], "leases", Some("system"), &["own"]),
            (&["patch"], "things/status", None, &[]),
        ]);
        let mut of_a_test = call("delete", "maps", "a/b", 200);
        of_a_test.agent = "kubectl/1".to_owned();
        let calls = [
            call("get", "maps", "a/b", 404),
            // Applied over nothing: created.
            call("patch", "maps", "a/b", 201),
            call("patch", "maps", "a/b", 200),
            of_a_test,
            call("get", "leases", "system/own", 200),
            call("get", "leases", "system/other", 200),
            call("get", "leases", "elsewhere/own", 200),
            call("patch", "things", "a/b", 200),
        ];
        let judged = judged(&known, &calls);
        let granted = json!({
            "get maps": 1, "patch maps": 2, "create maps": 1, "delete maps": 0, "get leases": 1, "patch things/status": 0,
        });
        assert_eq!(judged["granted"], granted);
        let unnamed = json!(["get leases elsewhere/own", "get leases system/other", "patch things a/b"]);
        assert_eq!((&judged["unnamed"], &judged["refused"]), (&unnamed, &json!([])));
    }

    #[test]
    fn a_restarted_server_may_refuse_only_what_the_chart_allows() {
        let refused =
            |verb: &str| ApiCall { forbidden: true, ..call(verb, "secrets", "platform/login", 403) };
        let calls = [refused("get"), refused("list")];
        let steady = known(&[(&["get"], "secrets", Some("platform"), &[])]);
        let both = json!(["get secrets platform/login", "list secrets platform/login"]);
        assert_eq!(judged(&steady, &calls)["refused"], both);
        let restarted = Known { restarted: true, ..steady };
        assert_eq!(judged(&restarted, &calls)["refused"], json!(["list secrets platform/login"]));
    }

    #[test]
    fn refusals_count_unless_a_case_is_about_them_or_the_namespace_is_going() {
        let refused = |at: &str, forbidden: bool, message: &str| {
            let call = call("create", "maps", at, 403);
            ApiCall { forbidden, message: message.to_owned(), ..call }
        };
        let calls = [
            refused("a/b", true, "cannot create"),
            refused("taken/b", true, "cannot create"),
            refused(
                "a/c",
                false,
                "unable to create new content in namespace a because it is being terminated",
            ),
            refused("a/d", false, "a policy is against it"),
        ];
        let judged = judged(&known(&[(&["create"], "maps", None, &[])]), &calls);
        assert_eq!(judged["refused"], json!(["create maps a/b", "create maps a/d: a policy is against it"]));
        assert_eq!((&judged["unnamed"], &judged["granted"]), (&json!([]), &json!({"create maps": 2})));
    }
}
