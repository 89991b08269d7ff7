//! U-1: from `spec.references` to the protocol's terms.

use crate::api::{self, ClusterPublication};
use publication_protocol::admission::references::{KEY_COLUMNS_MAX, REFERENCES_MAX};
use publication_protocol::record::Reference;
use publication_protocol::sql::parse::TableName;
use publication_protocol::types::code::ErrorCode;
use publication_protocol::types::finding::Finding;
use publication_protocol::types::identity::Names;
use publication_protocol::types::limits::NAME_BYTES_MAX;
use publication_protocol::types::rule::Rule;

/// The references of a spec. This repeats the CRD's rules, for `plan`.
pub(super) fn declared(object: &ClusterPublication) -> Result<Option<Vec<Reference>>, Finding> {
    let own = TableName { database: object.spec.database.clone(), table: object.spec.target.clone() };
    object.spec.references.as_deref().map(|given| list(given, &own)).transpose()
}

fn list(given: &[api::Reference], own: &TableName) -> Result<Vec<Reference>, Finding> {
    let invalid = |message: String| Rule::U1.blocks(ErrorCode::SpecInvalid, message);
    if given.len() > REFERENCES_MAX {
        let listed = given.len();
        return Err(invalid(format!(
            "references: {listed} are listed, and at most {REFERENCES_MAX} are allowed"
        )));
    }
    let at = |at: usize| {
        one(&given[at], &given[..at], own).map_err(|why| invalid(format!("references[{at}]: {why}")))
    };
    (0..given.len()).map(at).collect()
}

fn one(given: &api::Reference, earlier: &[api::Reference], own: &TableName) -> Result<Reference, String> {
    let api::Reference { name, columns, database, table, referenced_columns, validate } = given;
    super::checks::check_name(name)?;
    if earlier.iter().any(|other| other.name == *name) {
        return Err(format!("the name {name} is used twice"));
    }
    let fits = |column: &String| (1..=NAME_BYTES_MAX).contains(&column.chars().count());
    if !(1..=KEY_COLUMNS_MAX).contains(&columns.len())
        || columns.len() != referenced_columns.len()
        || !columns.iter().chain(referenced_columns).all(fits)
    {
        return Err(format!(
            "columns and referencedColumns must each list the same number of columns, 1 to {KEY_COLUMNS_MAX}, of 1 to {NAME_BYTES_MAX} characters"
        ));
    }
    let parent =
        TableName { database: database.as_ref().unwrap_or(&own.database).clone(), table: table.clone() };
    if parent == *own {
        return Err(format!("{table} is the target itself; use an sql check for a key within one table"));
    }
    // The parent gets a record, so its name must be that of a target.
    if Names::new("any", &parent.database, table, &format!("{table}__pub_0")).is_err() {
        return Err(format!(
            "{}.{table} is not a name that can be published; name the live table",
            parent.database
        ));
    }
    let pairs = columns.iter().cloned().zip(referenced_columns.iter().cloned()).collect();
    Ok(Reference::new(name.clone(), parent, pairs, validate.unwrap_or(true)))
}

/// A reference restricts what others may publish, so its author must be allowed to publish the other table too.
pub(super) fn permitted(
    object: &ClusterPublication,
    may_publish: impl Fn(&str) -> bool,
) -> Result<(), Finding> {
    for (at, given) in object.spec.references.iter().flatten().enumerate() {
        if let Some(database) = given.database.as_deref().filter(|database| !may_publish(database)) {
            let message = format!(
                "references[{at}]: this namespace may not publish {database}.{}; the platform grants it in the PublicationCluster's spec.access",
                given.table
            );
            return Err(Rule::U1.blocks(ErrorCode::ReferenceDenied, message));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn said(given: &[Value]) -> Result<Vec<Reference>, String> {
        let given: Vec<api::Reference> = serde_json::from_value(given.into()).unwrap();
        list(&given, &TableName { database: "shop".into(), table: "orders".into() }).map_err(|f| f.message)
    }

    // proves: U-1
    #[test]
    fn a_bad_reference_is_named_by_its_position() {
        let good = json!({"name": "who", "columns": ["customer"], "table": "customers", "referencedColumns": ["id"]});
        let read = said(std::slice::from_ref(&good)).unwrap();
        assert_eq!((read[0].parent.database.as_str(), read[0].validate), ("shop", true));
        for (field, value, words) in [
            ("name", json!("who"), "the name who is used twice"),
            ("name", json!("a b"), "name must have 1 to 63"),
            ("columns", json!(["a", "b"]), "columns and referencedColumns must"),
            ("referencedColumns", json!([""]), "columns and referencedColumns must"),
            ("table", json!("orders"), "orders is the target itself"),
            ("table", json!("customers__pub_1"), "shop.customers__pub_1 is not a name"),
        ] {
            let mut bad = good.clone();
            bad["name"] = json!("other");
            bad[field] = value;
            let message = said(&[good.clone(), bad]).unwrap_err();
            assert!(message.starts_with(&format!("references[1]: {words}")), "{message}");
        }
        assert!(said(&vec![good; 9]).unwrap_err().contains("at most 8"));
    }
}
