//! The Distributed tables over the target in its database, and the statements that keep them in step with it.

use super::Target;
use super::candidate::execute_on_holders;
use super::definition::PLAIN_COLUMNS;
use super::design::expression;
use super::evolution::wider;
use super::reads::listed;
use super::target::{Column, columns, groups, replicas};
use crate::author::{Error, Result, Session};
use publication_protocol::sql::engine::Engine;
use publication_protocol::sql::lexer::has_name;
use publication_protocol::sql::quoting::{identifier, literal};
use publication_protocol::sql::table::listed::ListedTable;

pub(super) struct Distributed {
    pub name: String,
    pub cluster: String,
    pub key: Option<String>,
}

/// A statement that creates or alters a Distributed table. It can be repeated.
pub(crate) struct Adjustment {
    pub table: String,
    pub sql: String,
}

/// What keeps the Distributed tables in step when a retained table replaces the target.
#[derive(Default)]
pub(crate) struct Reversal {
    /// Makes them fit both tables.
    pub before: Vec<Adjustment>,
    pub if_restored: Vec<Adjustment>,
    pub if_refused: Vec<Adjustment>,
}

impl Reversal {
    pub(crate) async fn of(session: &Session, live: &Target, retained: &str) -> Result<Self> {
        fn find<'a>(columns: &'a [Column], like: &Column) -> Option<&'a Column> {
            columns.iter().find(|column| column.name == like.name)
        }
        let add = |column: &Column| format!("ADD COLUMN IF NOT EXISTS {}", column.declaration());
        let modify = |column: &Column| format!("MODIFY COLUMN {}", column.declaration());
        let kept = columns(session, &live.database, retained).await?;
        if kept.is_empty() {
            return Err(Error::Refused(format!(
                "--evolve: your user does not see {retained}. Check your grants"
            )));
        }
        let mut all = Self::default();
        for Distributed { name, .. } in over(session, live).await? {
            let (mut before, mut if_restored, mut if_refused) = (Vec::new(), Vec::new(), Vec::new());
            let shown = columns(session, &live.database, &name).await?;
            for own in shown.iter().filter(|own| !own.has_default()) {
                match (find(&live.columns, own), find(&kept, own)) {
                    (Some(_), None) => {
                        before.push(format!("DROP COLUMN IF EXISTS {}", identifier(&own.name)));
                        if_refused.push(add(own));
                    }
                    (Some(now), Some(then)) if now.data_type != then.data_type => {
                        if wider(&own.data_type, &then.data_type, true).as_ref() == Some(&then.data_type) {
                            before.push(modify(then));
                            if_refused.push(modify(own));
                        } else {
                            if_restored.push(modify(then));
                        }
                    }
                    _ => {}
                }
            }
            let returning = kept.iter().filter(|it| !it.has_default() && !live.has_column(&it.name));
            if_restored.extend(returning.map(add));
            all.before.extend(Adjustment::alter(live, name.clone(), &before));
            all.if_restored.extend(Adjustment::alter(live, name.clone(), &if_restored));
            all.if_refused.extend(Adjustment::alter(live, name, &if_refused));
        }
        Ok(all)
    }
}

impl Distributed {
    /// The table that `--sharding-key` creates.
    pub(super) fn planned(target: &Target, key: &str) -> Result<Self> {
        let key = Some(expression("--sharding-key", key)?);
        Ok(Self { name: default_name(target), cluster: target.cluster.clone(), key })
    }

    pub(super) fn routes_by(&self, column: &str) -> bool {
        self.key.as_ref().is_some_and(|key| has_name(key, column))
    }
}

fn default_name(target: &Target) -> String {
    format!("{}_all", target.table)
}

/// Ordered by name.
pub(super) async fn over(session: &Session, target: &Target) -> Result<Vec<Distributed>> {
    let condition = format!("database = {} AND engine = 'Distributed'", literal(&target.database));
    let over_target = |ListedTable { name, engine_full, .. }| {
        let engine = Engine::parse(&engine_full);
        // A macro, such as {cluster}, stands for the cluster that the table is published on.
        let cluster =
            engine.text(0).filter(|name| !name.contains('{')).unwrap_or_else(|| target.cluster.clone());
        let local = engine.destination()?;
        (local.database == target.database && local.table == target.table).then(|| Distributed {
            name,
            cluster,
            key: engine.arguments.get(3).cloned(),
        })
    };
    Ok(listed(session, &condition).await?.into_iter().filter_map(over_target).collect())
}

/// For a target without a Distributed table that has a sharding key.
pub(super) async fn check_creatable(session: &Session, target: &Target) -> Result<()> {
    let (name, shown) = (default_name(target), target.shown());
    if groups(&target.replicas).len() != target.shards {
        return Err(Error::Refused(format!(
            "--sharding-key: every shard has all rows of {shown}, so a Distributed table would repeat them. Leave the option out"
        )));
    }
    match replicas(session, &target.cluster, &target.database, &name).await?.iter().find(|it| it.has_table())
    {
        Some(holder) => Err(Error::Refused(format!(
            "--sharding-key would create {}.{name}, but {} has another table of that name. Rename it, or create a Distributed table over {shown} yourself",
            target.database, holder.host
        ))),
        None => Ok(()),
    }
}

impl Adjustment {
    /// Due before the publication, because a Distributed table cuts a value down to its own type.
    pub(crate) async fn wider_types(session: &Session, target: &Target) -> Result<Vec<Self>> {
        let mut all = Vec::new();
        for Distributed { name, .. } in over(session, target).await? {
            let own = columns(session, &target.database, &name).await?;
            let commands = own.iter().filter_map(|old| {
                let new = target
                    .columns
                    .iter()
                    .find(|new| new.name == old.name && (new.is_changed || new.is_new))?;
                Some(format!(
                    "MODIFY COLUMN {} {}",
                    identifier(&old.name),
                    wider(&old.data_type, &new.data_type, true)?
                ))
            });
            all.extend(Self::alter(target, name, &commands.collect::<Vec<_>>()));
        }
        Ok(all)
    }

    /// Due after the publication, because readers fail on a column that the target lacks.
    pub(crate) async fn new_columns(session: &Session, target: &Target) -> Result<Vec<Self>> {
        let mut all = Vec::new();
        for Distributed { name, .. } in over(session, target).await? {
            let own = columns(session, &target.database, &name).await?;
            // `--evolve` adds plain columns at the end. Any other that the table lacks was left out on purpose.
            let last = target.columns.iter().rposition(|it| own.iter().any(|own| own.name == it.name));
            let new = target.columns.iter().skip(last.map_or(0, |at| at + 1)).filter(|it| !it.has_default());
            let commands = new.map(|column| format!("ADD COLUMN IF NOT EXISTS {}", column.declaration()));
            all.extend(Self::alter(target, name, &commands.collect::<Vec<_>>()));
        }
        Ok(all)
    }

    /// Due after the publication, so that a failed run leaves no table that leads nowhere.
    pub(crate) async fn new_table(session: &Session, target: &Target, key: &str) -> Result<Option<Self>> {
        if over(session, target).await?.iter().any(|table| table.key.is_some()) {
            return Ok(None);
        }
        let table = default_name(target);
        let sql = format!(
            "CREATE TABLE IF NOT EXISTS {}{} AS {} ENGINE = Distributed({}, {})",
            target.sibling(&table),
            target.on_cluster(),
            target.sibling(&target.table),
            [target.cluster.as_str(), &target.database, &target.table].map(literal).join(", "),
            expression("--sharding-key", key)?
        );
        Ok(Some(Self { table, sql }))
    }

    pub(crate) async fn run(&self, session: &Session, target: &Target) -> Result<()> {
        // The target has these types already.
        let settings =
            [PLAIN_COLUMNS, &[("session_timezone", ""), ("allow_suspicious_low_cardinality_types", "1")]]
                .concat();
        // A Distributed table need not be on every server.
        let done = match self.sql.starts_with("ALTER") && !target.in_replicated_database {
            true => execute_on_holders(session, &self.sql, &settings).await,
            false => session.execute(&self.sql, &settings).await,
        };
        done.map_err(|error| error.within(&format!("cannot run {}", self.sql)))
    }

    fn alter(target: &Target, table: String, commands: &[String]) -> Option<Self> {
        let sql =
            format!("ALTER TABLE {}{} {}", target.sibling(&table), target.on_cluster(), commands.join(", "));
        (!commands.is_empty()).then_some(Self { table, sql })
    }
}
