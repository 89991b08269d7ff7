//! Reads from the command line what is compared.

use super::Args;
use crate::cli::printed::shell_word;
use crate::diff::{Pair, Subject};
use publication_protocol::sql::lexer::{outer_parts, unquoted};
use publication_protocol::sql::parse::TableName;
use publication_protocol::sql::quoting::identifier;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::cli) enum Name {
    Database(String),
    Table(TableName),
}

impl Name {
    pub(in crate::cli) fn parse(text: &str) -> Result<Self, String> {
        let mut dots = Vec::from_iter(text.match_indices('.').map(|(at, _)| at));
        if text.contains('`') {
            dots.retain(|at| outer_parts(text).contains(&(*at..at + 1)));
        }
        let name = |text: &str| if text.starts_with('`') { unquoted(text) } else { text.to_owned() };
        match dots[..] {
            [] if !text.is_empty() => Ok(Self::Database(name(text))),
            [at] if at > 0 && at + 1 < text.len() => {
                Ok(Self::Table(TableName { database: name(&text[..at]), table: name(&text[at + 1..]) }))
            }
            _ => Err(format!(
                "write {text:?} as DATABASE or DATABASE.TABLE, and a name that has a dot in backticks"
            )),
        }
    }

    /// Gives it as a command line names it.
    pub(in crate::cli) fn written(&self) -> String {
        match self {
            Self::Database(database) => shell_word(&quoted(database)),
            Self::Table(name) => written(&name.database, &name.table),
        }
    }
}

/// Gives a table as a command line names it.
pub(in crate::cli) fn written(database: &str, table: &str) -> String {
    shell_word(&format!("{}.{}", quoted(database), quoted(table)))
}

fn quoted(name: &str) -> String {
    if name.contains(['.', '`']) { identifier(name) } else { name.to_owned() }
}

pub(super) fn of(args: &Args) -> Result<Subject, String> {
    let mut left = Name::parse(&args.left)?;
    let right = args.right.as_deref().map_or(Ok(left.clone()), Name::parse)?;
    if !args.key.is_empty() && matches!(right, Name::Database(_)) {
        return Err("--key needs a table. Write it as DATABASE.TABLE".to_owned());
    }
    if !args.skip.is_empty() && matches!(right, Name::Table(_)) {
        return Err("--skip needs a whole database. Write only its name".to_owned());
    }
    let has_other = args.from.url().is_some();
    // The variables may be set for other commands, but an option that is typed must have an effect.
    let is_typed = |variable: &str, value: Option<&String>| {
        value.is_some() && std::env::var(variable).ok().as_ref() != value
    };
    if (args.retained || args.replicas || args.views) && is_typed("CLICKHOUSE_FROM_URL", args.from.url()) {
        return Err("--retained, --replicas and --views compare within one cluster, so leave out --from-url"
            .to_owned());
    }
    match (&args.from.from_database, &mut left) {
        (Some(name), Name::Database(database) | Name::Table(TableName { database, .. }))
            if has_other && !name.is_empty() =>
        {
            database.clone_from(name);
        }
        (name, _) if is_typed("CLICKHOUSE_FROM_DATABASE", name.as_ref()) => {
            return Err("--from-database needs --from-url".to_owned());
        }
        _ => {}
    }
    match (left, right) {
        (_, Name::Table(name)) if args.retained => Ok(Subject::Retained(name)),
        (_, Name::Database(_)) if args.retained => {
            Err("--retained needs a table. Write it as DATABASE.TABLE".to_owned())
        }
        (_, Name::Table(name)) if args.replicas => Ok(Subject::ReplicasOfTable(name)),
        (_, Name::Database(name)) if args.replicas => Ok(Subject::ReplicasOfDatabase(name)),
        (_, Name::Table(name)) if args.views => Ok(Subject::ViewsOfTable(name)),
        (_, Name::Database(name)) if args.views => Ok(Subject::ViewsOfDatabase(name)),
        (left, right) if left == right && !has_other => Err(format!(
            "name what {} is compared with: another name, --retained, --replicas, --views or --from-url",
            args.left
        )),
        (Name::Table(left), Name::Table(right)) => Ok(Subject::Tables(Pair { left, right })),
        (Name::Database(left), Name::Database(right)) => Ok(Subject::Databases(Pair { left, right })),
        _ => Err("name two tables as DATABASE.TABLE, or two databases".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_written_name_reads_back() {
        for (database, table) in
            [("shop", "events"), ("a.b", "c`d"), ("shop", "заказы.v-1"), ("my shop", "it's")]
        {
            let word = written(database, table);
            let typed =
                word.strip_prefix('\'').map_or(word.clone(), |it| it[..it.len() - 1].replace(r"'\''", "'"));
            assert_eq!(
                Name::parse(&typed),
                Ok(Name::Table(TableName { database: database.to_owned(), table: table.to_owned() }))
            );
        }
        assert!(["", "a.b.c", ".a", "a."].iter().all(|it| Name::parse(it).is_err()));
    }
}
