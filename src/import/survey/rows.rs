//! Finds the tables whose rows the new server would refuse, or would put into other partitions.

use crate::author::Error::Refused;
use crate::import::endpoint::{Endpoint, Named};
use crate::import::rules::fit::further_elements;
use crate::import::rules::object::Object;
use crate::import::rules::plan::Plan;
use crate::import::rules::schema::Schema;
use crate::import::table::{Shared, Table};
use crate::import::{Result, each};
use publication_protocol::sql::lexer::{has_name, outer_parts, unquoted};
use publication_protocol::sql::outer::split;
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::sql::table::column::Column;
use publication_protocol::sql::table::key::elements;
use std::collections::BTreeSet;

pub(super) async fn refusals(
    shared: &Shared<'_>,
    schema: &Schema<'_>,
    plan: &Plan<'_>,
    tables: &[Table],
) -> Result<Vec<String>> {
    let (source, new) = (&shared.source.endpoint, &shared.destination.endpoint);
    let refusals = each(tables, async |table| -> Result<_> {
        let (name, store) = (&table.name, &table.source);
        let is_created = plan.creations.iter().any(|it| it.name == *name);
        let live = schema.namesake(name).filter(|_| !is_created).map_or(store, |it| it.store(schema.present));
        let mut refusals = BTreeSet::new();
        for (copy, own) in table.sources() {
            let shard = &shared.source.shards[copy.shard];
            let _turn = shard.turn().await;
            refusals.extend(violated(&shard.old, name, own, live).await?);
        }
        if source.version[..2] != new.version[..2] {
            refusals
                .extend(other_partitions([source, new], name, store, schema.columns.of(&store.name)).await?);
        }
        Ok(refusals)
    });
    Ok(refusals.await?.into_iter().flatten().collect())
}

/// A constraint checks only inserts, so a table can have rows from before it.
async fn violated(source: &Endpoint, name: &str, store: &Object, live: &Object) -> Result<Vec<String>> {
    let mut refusals = Vec::new();
    for element in further_elements(live).iter().filter(|it| it.starts_with("CONSTRAINT ")) {
        let (Some(constraint), [_, condition]) =
            (outer_parts(element).get(1).cloned(), &split(element, |word| word == "CHECK")[..])
        else {
            continue;
        };
        let constraint = unquoted(&element[constraint]);
        let select = format!(
            "SELECT '' AS name FROM (SELECT 1 FROM {} WHERE identity(NOT ifNull({condition}, 0)) LIMIT 1)",
            source.qualified(&store.name)
        );
        let found = match source.read::<Named>(&select, &source.own.settings).await {
            // It may name a column that only the new table has.
            Err(Refused(_)) => continue,
            found => found?,
        };
        refusals.extend((!found.is_empty()).then(|| {
            format!(
                "{name} has rows that violate the constraint {constraint}, so the new table would refuse them. Create the table on the new cluster \
                 without that constraint, or drop it there, and add it after the import"
            )
        }));
    }
    Ok(refusals)
}

/// The id of a partition depends on the type of its key, which a function can change between versions.
async fn other_partitions(
    ends: [&Endpoint; 2],
    name: &str,
    store: &Object,
    columns: &[Column],
) -> Result<Option<String>> {
    let key = &store.partition_key;
    let read = columns.iter().filter(|it| has_name(key, &it.name));
    let read = Vec::from_iter(read.map(|it| {
        format!("materialize(defaultValueOfTypeName({})) AS {}", literal(&it.data_type), identifier(&it.name))
    }));
    if read.is_empty() || !key.contains('(') {
        return Ok(None);
    }
    let types = Vec::from_iter(elements(key).iter().map(|it| format!("toTypeName({it})"))).join(", ");
    let select = format!(
        "SELECT arrayStringConcat(__our_types, ', ') AS name FROM (SELECT [{types}] AS __our_types FROM (SELECT {}))",
        read.join(", ")
    );
    let (old, new) = match futures::try_join!(ends[0].names(&select), ends[1].names(&select)) {
        // A key such as intDiv(a, b) has no value for zeros. The comparison still finds rows in another partition.
        Err(Refused(_)) => return Ok(None),
        types => types?,
    };
    Ok(old.first().zip(new.first()).filter(|(old, new)| old != new).map(|(old, new)| {
        format!(
            "the partition key {key} of {name} has the type {old} on the source and {new} on the new cluster, so its partitions would get other ids. \
             Move its rows into a table whose key has one type on both, as with toDate() around it, or pass --skip {name}"
        )
    }))
}
