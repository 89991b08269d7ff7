//! From `spec.checks`, `spec.approval` and the platform's settings to the protocol's terms, and to the users that run the checks.

use super::credentials::{Asker, connect_check_user};
use crate::api::{
    self, AccessRule, ApprovalPolicy, CheckSeverity, ClusterPublication, PublicationApproval,
    PublicationCluster, SchemaCheck,
};
use crate::clickhouse::Connection;
use crate::clickhouse::catalog::checks::measure;
use crate::clickhouse::transport::long::QueryLimits;
use kube::{Client, ResourceExt};
use publication_protocol::admission::checks::{
    ApprovalNeed, Check, CheckTerms, Job, Measurement, Test, Unmeasured,
};
use publication_protocol::record::{Approval, CheckKind};
use publication_protocol::sql::secrets::{self, Secret};
use publication_protocol::types::canonical::Digest;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::rule::Rule;
use std::sync::Arc;
use std::time::Duration;

const CHECKS_MAX: usize = 32;
const NAME_BYTES_MAX: usize = 63;
const COLUMNS_MAX: usize = 32;
const COLUMN_CHARS_MAX: usize = 200;
const SQL_CHARS_MAX: usize = 8_192;
/// Of all checks together: their words must fit into one query.
const ALL_SQL_BYTES_MAX: usize = 64 * 1024;

const TIMEOUT_SECONDS: u64 = 300;
const MEMORY_BYTES: u64 = 2 << 30;
const CONCURRENT: usize = 8;

/// Everything but the approvals and the measurements, which the caller adds.
pub(super) fn terms(object: &ClusterPublication, entries: &[&AccessRule]) -> Result<CheckTerms, Finding> {
    let own = &object.spec;
    let demands = entries.iter().filter_map(|entry| entry.approval).chain(own.approval);
    let mut terms = CheckTerms::default();
    terms.list = list(&own.checks)?;
    terms.approval = demands.map(need).max().unwrap_or_default();
    let mut usable = entries.iter().filter(|entry| super::is_own_entry(object, entry));
    terms.sql_user = usable.find_map(|entry| Some(entry.check_user.as_ref()?.secret_ref.name.clone()));
    Ok(terms)
}

pub(super) fn need(policy: ApprovalPolicy) -> ApprovalNeed {
    match policy {
        ApprovalPolicy::None => ApprovalNeed::Never,
        ApprovalPolicy::OnWarning => ApprovalNeed::OnWarning,
        ApprovalPolicy::Required => ApprovalNeed::Always,
    }
}

/// The checks of a spec. This repeats the CRD's rules, for `plan`.
pub(crate) fn list(checks: &[api::Check]) -> Result<Vec<Check>, Finding> {
    let invalid = |message: String| Rule::R1.blocks(ErrorCode::SpecInvalid, message);
    if checks.len() > CHECKS_MAX {
        return Err(invalid(format!(
            "checks: {} are listed, and at most {CHECKS_MAX} are allowed",
            checks.len()
        )));
    }
    if checks.iter().flat_map(|check| &check.sql).map(String::len).sum::<usize>() > ALL_SQL_BYTES_MAX {
        return Err(invalid(format!("checks: all sql together may have at most {ALL_SQL_BYTES_MAX} bytes")));
    }
    let one = |(at, check): (usize, &api::Check)| {
        let test = test(check, &checks[..at]).map_err(|why| invalid(format!("checks[{at}]: {why}")))?;
        Ok(Check::new(check.name.clone(), test, check.severity == Some(CheckSeverity::Warn)))
    };
    checks.iter().enumerate().map(one).collect()
}

/// The name of a check or a reference.
pub(super) fn check_name(name: &str) -> Result<(), String> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || "_.-".contains(c);
    if name.len() > NAME_BYTES_MAX
        || !name.starts_with(|c: char| c.is_ascii_alphanumeric())
        || !name.chars().all(allowed)
    {
        return Err(format!(
            "name must have 1 to {NAME_BYTES_MAX} letters, digits, '_', '.' or '-', and begin with a letter or digit"
        ));
    }
    Ok(())
}

/// The operator puts a spec's SQL into statements of its own, which a server may log or store with their secrets.
pub(super) fn check_no_secret(sql: &str) -> Result<(), String> {
    secrets::find(sql).first().map_or(Ok(()), |Secret { function, .. }| {
        Err(format!(
            "the SQL has a password or a key in {function}(), which others can now read; change it, and move that part into a view or a column's DEFAULT"
        ))
    })
}

fn test(check: &api::Check, earlier: &[api::Check]) -> Result<Test, String> {
    let name = &check.name;
    check_name(name)?;
    if earlier.iter().any(|other| other.name == *name) {
        return Err(format!("the name {name} is used twice"));
    }
    check.sql.as_deref().map_or(Ok(()), check_no_secret)?;
    let percent = |percent: i64| u8::try_from(percent).ok().filter(|percent| *percent <= 100);
    let sql = |text: &String| (1..=SQL_CHARS_MAX).contains(&text.chars().count()).then(|| text.clone());
    let given = [
        check.unique.as_deref().map(|names| columns(names).map(Test::Unique)),
        check.not_null.as_deref().map(|names| columns(names).map(Test::NotNull)),
        check.max_shrink_percent.map(|given| {
            percent(given)
                .map(Test::MaxShrinkPercent)
                .ok_or_else(|| "maxShrinkPercent must be 0 to 100".to_owned())
        }),
        check.schema.map(|schema| match schema {
            SchemaCheck::Compatible => Ok(Test::Compatible),
            SchemaCheck::Identical => Ok(Test::Identical),
        }),
        check.replicas_agree.map(|on| {
            on.then_some(Test::ReplicasAgree).ok_or_else(|| "replicasAgree must be true".to_owned())
        }),
        check.sql.as_ref().map(|text| {
            sql(text).map(Test::Sql).ok_or_else(|| format!("sql must have 1 to {SQL_CHARS_MAX} characters"))
        }),
    ];
    match <[_; 1]>::try_from(given.into_iter().flatten().collect::<Vec<_>>()) {
        Ok([test]) => test,
        Err(_) => {
            Err("must have exactly one of unique, notNull, maxShrinkPercent, schema, replicasAgree and sql"
                .to_owned())
        }
    }
}

/// Each name once.
fn columns(names: &[String]) -> Result<Vec<String>, String> {
    let fits = |name: &String| (1..=COLUMN_CHARS_MAX).contains(&name.chars().count());
    if !(1..=COLUMNS_MAX).contains(&names.len()) || !names.iter().all(fits) {
        return Err(format!(
            "must list 1 to {COLUMNS_MAX} columns, each with 1 to {COLUMN_CHARS_MAX} characters"
        ));
    }
    let first_use = names.iter().enumerate().filter(|(at, name)| !names[..*at].contains(name));
    Ok(first_use.map(|(_, name)| name.clone()).collect())
}

/// the approval, if it names this publication and is not being deleted. Only its spec counts.
pub(crate) fn approval_of(object: &ClusterPublication, approval: &PublicationApproval) -> Option<Approval> {
    let names_it = approval.metadata.namespace == object.metadata.namespace
        && approval.spec.publication_ref.kind.unwrap_or_default() == object.stored_kind()
        && Some(&approval.spec.publication_ref.name) == object.metadata.name.as_ref();
    if !names_it || approval.metadata.deletion_timestamp.is_some() {
        return None;
    }
    let digest = Digest::try_from(approval.spec.approval_digest.clone()).ok()?;
    Some(Approval::new(approval.name_any(), approval.uid()?, digest))
}

/// How many publications of this cluster may run a check at the same time.
pub(crate) fn concurrent_max(cluster: &PublicationCluster) -> usize {
    let given = cluster.spec.checks.as_ref().and_then(|limits| limits.max_concurrent);
    given.and_then(|given| usize::try_from(given).ok()).map_or(CONCURRENT, |given| given.clamp(1, 256))
}

/// Runs checks on one cluster.
pub(crate) struct Runner {
    pub(crate) client: Client,
    pub(crate) cluster: Arc<PublicationCluster>,
    /// As the operator's user.
    pub(crate) connection: Arc<Connection>,
    /// [`CheckTerms::sql_user`].
    pub(crate) sql_user: Option<String>,
    pub(crate) asker: Asker,
}

impl Runner {
    /// an author's SQL goes over a connection of its own, as the platform's `checkUser`.
    pub(crate) async fn measure(&self, job: &Job) -> Measurement {
        if job.kind != CheckKind::Sql {
            return measure(&self.connection, &self.connection, job, limits(&self.cluster)).await;
        }
        let secret = self.sql_user.as_deref().unwrap_or_default();
        let login = connect_check_user(&self.client, &self.cluster, secret, self.asker).await;
        measure(&self.connection, &login.map_err(Unmeasured::User)?, job, limits(&self.cluster)).await
    }
}

pub(crate) fn limits(cluster: &PublicationCluster) -> QueryLimits {
    let given = cluster.spec.checks.clone().unwrap_or_default();
    // 0 would mean no limit.
    let positive = |value: Option<i64>| u64::try_from(value?).ok().filter(|value| *value > 0);
    QueryLimits {
        time: Duration::from_secs(positive(given.timeout_seconds).unwrap_or(TIMEOUT_SECONDS)),
        memory_bytes: positive(given.max_memory_bytes).unwrap_or(MEMORY_BYTES),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn said(checks: Value) -> Result<Vec<Test>, String> {
        let checks: Vec<api::Check> = serde_json::from_value(checks).unwrap();
        list(&checks).map(|list| list.into_iter().map(|check| check.test).collect()).map_err(|f| f.message)
    }

    // proves: R-1
    #[test]
    fn a_bad_check_is_named_by_its_position() {
        let key = json!({"name": "key", "unique": ["id", "id"]});
        assert_eq!(said(json!([key])), Ok(vec![Test::Unique(vec!["id".into()])]));
        for (check, words) in [
            (key.clone(), "the name key is used twice"),
            (json!({"name": "a b", "schema": "Identical"}), "name must have 1 to 63"),
            (json!({"name": "a"}), "must have exactly one of"),
            (json!({"name": "a", "unique": ["x"], "sql": "SELECT 1"}), "must have exactly one of"),
            (json!({"name": "a", "notNull": []}), "must list 1 to 32 columns"),
            (json!({"name": "a", "maxShrinkPercent": 101}), "maxShrinkPercent must be 0 to 100"),
            (json!({"name": "a", "replicasAgree": false}), "replicasAgree must be true"),
            (
                json!({"name": "a", "sql": "SELECT * FROM remote('h', d.t, 'u', 'hunter2')"}),
                "the SQL has a password or a key in remote(), which",
            ),
            (json!({"name": "a", "sql": "x".repeat(8_193)}), "sql must have 1 to 8192"),
        ] {
            let message = said(json!([key, check])).unwrap_err();
            assert!(message.starts_with(&format!("checks[1]: {words}")), "{message}");
        }
        let many = |count: usize, sql: &str| {
            (0..count).map(|n| json!({"name": format!("c{n}"), "sql": sql})).collect()
        };
        assert!(said(many(32, "SELECT 1")).is_ok());
        assert!(said(many(33, "SELECT 1")).unwrap_err().contains("at most 32"));
        assert!(said(many(9, &"x".repeat(8_192))).unwrap_err().contains("at most 65536 bytes"));
    }

    // proves: R-4
    #[test]
    fn an_author_cannot_lower_the_platforms_demand() {
        let demanded = |own: Value, platform: &[Value]| {
            let object = json!({
                "apiVersion": "clickhouse.dpone.dev/v1alpha1", "kind": "ClusterPublication", "metadata": {"name": "p"},
                "spec": {
                    "clusterRef": {"name": "c"}, "database": "d", "target": "t", "candidate": "t__pub_1",
                    "rows": {"min": 0}, "approval": own,
                },
            });
            let entry = |approval: &Value| {
                serde_json::from_value(json!({"databases": [], "approval": approval})).unwrap()
            };
            let entries: Vec<AccessRule> = platform.iter().map(entry).collect();
            terms(&serde_json::from_value(object).unwrap(), &entries.iter().collect::<Vec<_>>())
                .unwrap()
                .approval
        };
        assert_eq!(demanded(Value::Null, &[Value::Null]), ApprovalNeed::Never);
        assert_eq!(demanded(json!("None"), &[json!("None"), json!("Required")]), ApprovalNeed::Always);
        assert_eq!(demanded(json!("OnWarning"), &[json!("None")]), ApprovalNeed::OnWarning);
        assert_eq!(demanded(json!("Required"), &[json!("OnWarning")]), ApprovalNeed::Always);
    }
}
