//! S-1: what a PublicationSet can have wrong beyond its single tables.

use crate::api::{PublicationSet, SetTable};
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::Names;
use publication_protocol::types::rule::Rule;

/// It needs no cluster, so `plan` and the operator can ask first.
pub(crate) fn check(set: &PublicationSet) -> Result<(), Finding> {
    let tables = &set.spec.tables;
    let names = |SetTable { database, target, candidate, .. }| Names {
        cluster: String::new(),
        database,
        target,
        candidate,
    };
    let names: Vec<Names> = tables.iter().cloned().map(names).collect();
    publication_protocol::driver::set::check(&names.iter().collect::<Vec<_>>())?;
    for (at, table) in tables.iter().enumerate() {
        let is_it = |other: &SetTable| other.database == table.database && other.target == table.candidate;
        if let Some(other) = tables.iter().position(is_it) {
            let message =
                format!("tables[{at}]: the candidate of {} is the target of tables[{other}]", table.name());
            return Err(Rule::Api.blocks(ErrorCode::SpecInvalid, message));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::set_tables::tests::set;
    use serde_json::{Value, json};

    #[test]
    fn a_bad_list_names_the_table() {
        let said = |tables: &[(&str, &str)]| {
            let table = |(target, candidate): &(&str, &str)| json!({"database": "shop", "target": target, "candidate": candidate, "rows": {}});
            let tables: Value = tables.iter().map(table).collect();
            check(&set(&json!({ "tables": tables }), &Value::Null))
                .err()
                .map(|f| f.message)
                .unwrap_or_default()
        };
        assert_eq!(said(&[("a", "x"), ("b", "y")]), "");
        assert!(said(&[("a", "x"), ("b", "y"), ("a", "z")]).starts_with("tables[2]: shop.a is listed twice"));
        assert_eq!(
            said(&[("a", "b"), ("b", "y")]),
            "tables[0]: the candidate of shop.a is the target of tables[1]"
        );
        assert!(said(&[]).contains("not 0") && said(&[("a", "x"); 33]).contains("not 33"));
    }
}
