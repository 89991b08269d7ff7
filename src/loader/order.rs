//! Keeps the order of the rows of one key, for an engine that merges them.
//!
//! An INSERT that sorts a block by several columns can swap such rows. It leaves a sorted block alone, so it gets them sorted.

use super::definition::Definition;
use super::target::Column;
use super::{Query, Target};
use crate::author::{Error, Result, Session};
use publication_protocol::sql::lexer::{has_name, split_arguments};
use publication_protocol::sql::quoting::{identifier, literal};

/// The sort spills to disk. The query's own settings override these.
const SPILLING: [(&str, &str); 3] = [
    ("max_bytes_before_external_sort", "268435456"),
    ("max_bytes_ratio_before_external_sort", "0"),
    ("prefer_external_sort_block_bytes", "1048576"),
];

/// Gives those of the settings for a large sort that the server knows.
pub(crate) async fn spilling_settings(session: &Session) -> Result<Vec<(&'static str, &'static str)>> {
    let known = session.names("SELECT name FROM system.settings WHERE name LIKE '%external_sort%'").await?;
    Ok(SPILLING.into_iter().filter(|(name, _)| known.iter().any(|it| it == name)).collect())
}

pub(super) struct Sorting {
    /// The partition key comes first, so that a block has few partitions.
    keys: String,
    pub settings: Vec<(&'static str, &'static str)>,
}

impl Sorting {
    /// None if the rows have no order, or the INSERT keeps it.
    pub(super) async fn of(
        session: &Session,
        target: &Target,
        candidate: &str,
        query: &Query,
    ) -> Result<Option<Self>> {
        let has_order =
            query.upload.is_some() || has_name(&query.statement.subquery.to_ascii_uppercase(), "ORDER");
        if !has_order || !target.merges_rows() {
            return Ok(None);
        }
        // A load balancer may choose a server without the candidate, and a new table has no other definition.
        let [sorting, _, partition, _] = match target.is_missing() {
            true => {
                Definition::read(session, &target.database, candidate).await?.ok_or(Error::Elsewhere)?.keys
            }
            false => target.definition.keys.clone(),
        };
        if split_arguments(&format!("({sorting})")).is_some_and(|(elements, _)| elements.len() < 2) {
            return Ok(None);
        }
        if let Some(name) = ["limit", "offset"].iter().find(|name| has_name(&query.statement.settings, name))
        {
            return Err(Error::Refused(format!(
                "the setting {name} would select other rows in a load. Use LIMIT or OFFSET instead"
            )));
        }
        Ok(Some(Self {
            keys: if partition.is_empty() { sorting } else { format!("tuple({partition}), {sorting}") },
            settings: spilling_settings(session).await?,
        }))
    }

    /// The rows of [`Query::select`]. The keys are computed from the columns as the table will store them.
    pub(super) fn select(&self, query: &Query, columns: &[Column], condition: &str) -> String {
        let aliases =
            Vec::from_iter((0..query.values.len()).map(|at| identifier(&format!("publish column {at}"))));
        let values = query.values.iter().zip(&aliases).map(|(value, alias)| format!("{value} AS {alias}"));
        let (mut stored, mut left) = (vec!["*".to_owned()], Vec::from_iter(columns));
        let mut expressions = vec![self.keys.clone()];
        while let Some(expression) = expressions.pop() {
            for column in left.extract_if(.., |it| has_name(&expression, &it.name)) {
                let data_type = literal(&column.data_type);
                let value = match query.columns.iter().position(|name| *name == column.name) {
                    Some(at) => aliases[at].clone(),
                    None if column.default.is_empty() => {
                        format!("defaultValueOfTypeName({data_type})")
                    }
                    None => column.default.clone(),
                };
                stored.push(format!("CAST({value}, {data_type}) AS {}", identifier(&column.name)));
                expressions.push(value);
            }
        }
        format!(
            "SELECT {} FROM (SELECT {} FROM (SELECT {} FROM {} WHERE {condition})) ORDER BY {}, rowNumberInAllBlocks(){}",
            aliases.join(", "),
            stored.join(", "),
            Vec::from_iter(values).join(", "),
            query.statement.subquery,
            self.keys,
            query.statement.settings
        )
    }
}
