//! Statements for one server.

use super::{Sql, literal, table};
use publication_protocol::sql::local::Local;
use publication_protocol::sql::parse::TableName;

pub(crate) fn statement(statement: &Local) -> Sql {
    Sql(match statement {
        Local::Rename(pairs) => {
            let pairs = pairs.iter().map(|(from, to)| format!("{} TO {}", table(from), table(to)));
            format!("RENAME TABLE {}", pairs.collect::<Vec<_>>().join(", "))
        }
        Local::Exchange(first, second) => format!("EXCHANGE TABLES {} AND {}", table(first), table(second)),
        Local::CreateGuard(guard) => format!("CREATE TABLE {} (guard UInt8) ENGINE = Null", table(guard)),
        Local::DropGuard(guard) => format!("DROP TABLE IF EXISTS {}", table(guard)),
        Local::CreateReplica(name, uuid, definition) => {
            format!("CREATE TABLE {} UUID {} {definition}", table(name), literal(uuid.as_str()))
        }
        Local::DropSync(name) => format!("DROP TABLE IF EXISTS {} SYNC", table(name)),
        Local::DropReplica(replica, name) => {
            format!("SYSTEM DROP REPLICA {} FROM TABLE {}", literal(replica), table(name))
        }
        // The operator waits for the replicas itself, and a server's own wait has no end if its queue is stopped.
        Local::ReplacePartitions { table: into, from, partitions } => {
            let each = partitions
                .iter()
                .map(|id| format!("REPLACE PARTITION ID {} FROM {}", literal(id), table(from)));
            format!(
                "ALTER TABLE {} {} SETTINGS alter_sync = 0",
                table(into),
                each.collect::<Vec<_>>().join(", ")
            )
        }
        Local::CreateTwin { table: twin, of, uuid, engine } => {
            let uuid =
                uuid.as_ref().map(|uuid| format!(" UUID {}", literal(uuid.as_str()))).unwrap_or_default();
            let engine = if engine.is_empty() { String::new() } else { format!(" ENGINE = {engine}") };
            format!("CREATE TABLE {}{uuid} AS {}{engine}", table(twin), table(of))
        }
        Local::Settings(name, settings) => {
            let set = settings
                .iter()
                .filter_map(|(mark, value)| Some(format!("{} = {}", mark.setting(), value.as_ref()?)));
            let reset = settings
                .iter()
                .filter(|(_, value)| value.is_none())
                .map(|(mark, _)| mark.setting().to_owned());
            let lists = [("MODIFY", Vec::from_iter(set)), ("RESET", Vec::from_iter(reset))];
            let commands = lists.iter().filter(|(_, list)| !list.is_empty());
            let commands = commands.map(|(verb, list)| format!("({verb} SETTING {})", list.join(", ")));
            format!("ALTER TABLE {} {}", table(name), Vec::from_iter(commands).join(", "))
        }
        Local::DropTwin(twin) => {
            format!("DROP TABLE IF EXISTS {} SETTINGS max_table_size_to_drop = 0", table(twin))
        }
    })
}

pub(crate) fn sync_replica(name: &TableName) -> Sql {
    Sql(format!("SYSTEM SYNC REPLICA {} LIGHTWEIGHT", table(name)))
}
