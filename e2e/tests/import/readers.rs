//! Compares what `sql::table` reads out of an application's definitions with the server's catalog, and with the migrations' own text.

use crate::side::Side;
use publication_e2e::error::Context;
use publication_e2e::{Error, Result};
use publication_protocol::sql::table::class::EngineClass;
use publication_protocol::sql::table::column::Column;
use publication_protocol::sql::table::key::elements;
use publication_protocol::sql::table::listed::ListedTable;
use publication_protocol::sql::table::ttl::Ttl;
use serde::de::DeserializeOwned;

pub async fn agree_with_the_server(side: &Side, migrations: &str) -> Result<()> {
    let listing = side.about(&format!("SELECT {} FROM system.tables", ListedTable::FIELDS));
    for table in rows::<ListedTable>(side, &listing).await? {
        let (name, create) = (&table.name, &table.create_table_query);
        let of_table = side.about(&format!("SELECT {} FROM system.columns", Column::FIELDS));
        let shown: Vec<Column> =
            rows(side, &format!("{of_table} AND table = '{name}' ORDER BY position")).await?;
        let read = Column::all_of(create).unwrap_or_default();
        let is_alike = |(read, shown): (&Column, &Column)| {
            (&read.name, read.kind) == (&shown.name, shown.kind) && read.has_type_of(shown)
        };
        let has_the_columns = read.len() == shown.len() && read.iter().zip(&shown).all(is_alike);
        let to = table.destination().filter(|_| table.is_materialized_view()).map(|to| to.table);
        let checks = [
            ("its engine", EngineClass::of(&table.engine) != EngineClass::Unknown),
            ("its columns", has_the_columns || !create.starts_with("CREATE TABLE ")),
            ("its sorting key", elements(&table.sorting_key).join(", ") == table.sorting_key),
            ("its TTL", Ttl::all_in(create).is_empty() != create.contains(" TTL ")),
            ("its destination", to.as_deref() == written_after_to(migrations, name)),
        ];
        if let Some((what, _)) = checks.iter().find(|(_, holds)| !holds) {
            return Err(Error::other(format!("the table {name}"), format!("{what} is misread in {create}")));
        }
    }
    Ok(())
}

fn written_after_to<'a>(migrations: &'a str, view: &str) -> Option<&'a str> {
    let (_, create) = migrations.rsplit_once(&format!("CREATE MATERIALIZED VIEW {view} "))?;
    let mut head = create.split_whitespace().take_while(|word| !["AS", "ENGINE"].contains(word));
    head.find(|word| *word == "TO")?;
    Some(head.next()?.trim_start_matches("$db."))
}

async fn rows<T: DeserializeOwned>(side: &Side, select: &str) -> Result<Vec<T>> {
    let answer = side.sql(0, &format!("{select} FORMAT JSONEachRow")).await?;
    answer.lines().map(|line| serde_json::from_str(line).context(select)).collect()
}
