//! The author's SELECT, checked against the target before anything is created.

use super::session::OWN_MESSAGE;
use super::statement::Statement;
use super::target::Column;
use super::{Field, Target, Upload};
use crate::author::{Error, Result, Session};
use crate::clickhouse::conversion::Conversion;
use publication_protocol::sql::data_type::{Kind, Type};
use publication_protocol::sql::quoting::{identifier, literal};

pub(crate) struct Query {
    pub(super) statement: Statement,
    /// In the order of the result.
    pub(super) columns: Vec<String>,
    /// For each column, its value. It fails the load if the INSERT would change that value.
    pub(super) values: Vec<String>,
    pub warnings: Vec<String>,
    /// The rows of `input()`, if the source is a file.
    pub upload: Option<Upload>,
}

impl Query {
    /// The columns of the result.
    pub(crate) async fn describe(session: &Session, target: &Target, text: &str) -> Result<Vec<Field>> {
        Ok(Self::analyse(session, target, text).await?.1)
    }

    async fn analyse(session: &Session, target: &Target, text: &str) -> Result<(Statement, Vec<Field>)> {
        // In one row, which a low max_result_rows allows.
        let formats = "SELECT arrayStringConcat(groupArray(it), ' ') AS name FROM (SELECT name AS it FROM system.formats)";
        let formats = Vec::from_iter(session.names(formats).await?.concat().split(' ').map(str::to_owned));
        let statement = Statement::parse(text, &formats).map_err(Error::Refused)?;
        let settings = [
            ("database", target.database.as_str()),
            ("describe_include_subcolumns", "0"),
            ("print_pretty_type_names", "0"),
        ];
        let describe = format!("DESCRIBE {}{}", statement.subquery, statement.settings);
        let described = session.rows::<Field>(&describe, &settings).await;
        let described = described.map_err(|error| match error {
            Error::Refused(why) if why.contains("(UNKNOWN_QUERY_PARAMETER)") => {
                Error::Refused(format!("the query needs a --param NAME=VALUE: {why}"))
            }
            error => error.within("ClickHouse does not accept the query"),
        })?;
        Ok((statement, described))
    }

    /// Lets the server analyse the query, and matches its columns to the target's by name.
    pub(crate) async fn check(session: &Session, target: &Target, text: &str) -> Result<Self> {
        let (statement, described) = Self::analyse(session, target, text).await?;
        let mut query =
            Self { statement, columns: Vec::new(), values: Vec::new(), warnings: Vec::new(), upload: None };
        for column in described {
            query.add(column, target).map_err(Error::Refused)?;
        }
        let missing = query.left_out(target).find(|column| !column.has_default());
        match missing {
            Some(missing) => Err(Error::Refused(format!(
                "the query does not return the column {} of {}, which has no DEFAULT",
                identifier(&missing.name),
                target.shown()
            ))),
            None => Ok(query),
        }
    }

    /// What follows `INSERT INTO table (columns)`.
    pub(super) fn select(&self, condition: &str) -> String {
        format!(
            "SELECT {} FROM {} WHERE {condition}{}",
            self.values.join(", "),
            self.statement.subquery,
            self.statement.settings
        )
    }

    fn left_out<'a>(&self, target: &'a Target) -> impl Iterator<Item = &'a Column> {
        target.columns.iter().filter(|column| !self.columns.contains(&column.name))
    }

    fn add(
        &mut self,
        Field { name, r#type: from }: Field,
        target: &Target,
    ) -> std::result::Result<(), String> {
        let (quoted, shown) = (identifier(&name), target.shown());
        if self.columns.contains(&name) {
            return Err(format!("the query returns the column {quoted} twice"));
        }
        let writable = || target.columns.iter().filter(|column| !column.is_alias());
        let Some(to) = writable().find(|column| column.name == name).map(|column| &column.data_type) else {
            let known: Vec<String> = writable().map(|column| identifier(&column.name)).collect();
            return Err(format!(
                "the query returns the column {quoted}, but {shown} takes only {}. Columns are matched by name, so rename it with AS, leave it out, or add it with --evolve",
                known.join(", ")
            ));
        };
        let Conversion { mut changes, inexact, .. } = Conversion::of(&quoted, &from, to);
        let printed = by_printed_digits(&quoted, &from, to);
        // The INSERT then has nothing left to convert.
        changes.extend(inexact.into_iter().filter(|_| printed.is_none()));
        let types = format!("the query returns {quoted} as {from}, and {shown} stores it as {to}");
        let message = literal(&format!(
            "{OWN_MESSAGE}{types}, which cannot hold one of its values. Correct the value, round or convert it in the query, or pass --evolve with a type that holds the column's values and this one{OWN_MESSAGE}"
        ));
        let value = printed.unwrap_or(quoted);
        // Not a WHERE clause, which the server could apply to rows that the query itself filters out later.
        self.values.push(match changes.is_empty() {
            true => value,
            false => format!("if(throwIf({}, {message}), {value}, {value})", changes.join(" OR ")),
        });
        self.columns.push(name);
        Ok(())
    }
}

/// Floats for a column of decimals. The INSERT would cut the binary fraction, which makes 19.98 of 19.99.
fn by_printed_digits(value: &str, from: &str, to: &str) -> Option<String> {
    let (from, to) = (Type::parse(from), Type::parse(to));
    if from.name == "Array" && to.name == "Array" {
        let item = format!("_{}", "i".repeat(value.len()));
        return Some(format!(
            "arrayMap({item} -> {}, {value})",
            by_printed_digits(&item, &from.item(), &to.item())?
        ));
    }
    let places = to.scale().filter(|_| from.kind() == Kind::Float && to.kind() == Kind::Decimal)?;
    Some(format!("toDecimal256(toString(if(NOT isFinite({value}), 0, {value})), {places})"))
}
