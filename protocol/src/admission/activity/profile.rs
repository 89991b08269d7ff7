//! B-4: profile settings under which a server answers every read and refuses every DDL statement.

use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::remedies;
use crate::types::rule::Rule;

/// Each setting, with the value that the operator needs. They are permissions, so the operator never overrides them.
pub const DDL_SETTINGS: [(&str, &str); 3] =
    [("allow_ddl", "1"), ("allow_distributed_ddl", "1"), ("readonly", "0")];

/// Names every one of a replica's settings that forbids DDL.
pub fn ddl_forbidden(replica: &str, settings: &[(String, String)]) -> Option<Finding> {
    let wrong = DDL_SETTINGS.iter().filter_map(|(name, needed)| {
        let (_, value) = settings.iter().find(|(found, value)| found == name && value != needed)?;
        Some(format!("{name} = {value}"))
    });
    let wrong = wrong.collect::<Vec<_>>().join(", ");
    (!wrong.is_empty()).then(|| {
        let message = format!("profile: {wrong} forbids the operator's DDL on {replica}");
        Rule::B4.blocks(ErrorCode::AccessDenied, message).remedied(remedies::DDL_PROFILE)
    })
}
