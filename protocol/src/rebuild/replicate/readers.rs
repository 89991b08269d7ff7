//! Finds the tables and views that depend on the copies being separate. Once every replica has all rows, these would count or
//! write each row once for every replica (Y-21).

use crate::admission::activity::{Inlets, table_of_call};
use crate::admission::preflight::Definition;
use crate::admission::preflight::aftermath::readers_of;
use crate::observation::rebuild::{Server, Table, TableSnapshot};
use crate::rebuild::copies::Copies;
use crate::rebuild::{kafka, refresh};
use crate::sql::distributed::Distributed;
use crate::sql::lexer::lex;
use crate::sql::parse::{TableName, Token, parenthesised};
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// What one server says of its clusters, of plain tables, and of the views that may show them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Configuration {
    pub seats: Vec<Seat>,
    pub macros: BTreeMap<String, String>,
    /// The value of `non_replicated_deduplication_window` for a table that states none.
    pub plain_window: String,
    /// Every view, dictionary and forwarding table.
    pub definitions: Vec<Definition>,
}

/// A row of `system.clusters` in which a server finds itself.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
#[non_exhaustive]
pub struct Seat {
    cluster: String,
    shard: u32,
    has_internal_replication: bool,
}

/// The target with all that reads or fills it, on every server.
pub(crate) struct Surroundings<'a> {
    pub(crate) target: &'a TableName,
    pub(crate) copies: &'a Copies,
    pub(crate) inlets: &'a Inlets,
    /// It has the inlets, and the materialized views that read the target.
    pub(crate) snapshot: &'a TableSnapshot,
    pub(crate) configurations: &'a BTreeMap<ServerUuid, Configuration>,
}

impl Configuration {
    fn expand(&self, text: &str) -> String {
        self.macros
            .iter()
            .fold(text.to_owned(), |text, (name, value)| text.replace(&format!("{{{name}}}"), value))
    }
}

fn refused(TableName { database, table }: &TableName, why: &str) -> Finding {
    Rule::Y21.blocks(ErrorCode::DependentsPresent, format!("dependents: {database}.{table} {why}"))
}

impl Surroundings<'_> {
    /// Gives the first objection to what reads or fills the target.
    pub(crate) fn objection(&self) -> Option<Finding> {
        let to_readers = self.configurations.iter().find_map(|(server, its)| {
            let shown = self.showing_the_target(&its.definitions);
            its.definitions
                .iter()
                .find_map(|it| Some(refused(&it.name, &self.against_reader(server, it, &shown)?)))
        });
        to_readers.or_else(|| {
            self.snapshot.servers.iter().find_map(|server| {
                server.tables.iter().find_map(|table| {
                    let why = match table.engine.as_str() {
                        "Distributed" if self.inlets.has(&table.name) => {
                            self.against_distributed(server, table)
                        }
                        "Kafka" if self.inlets.has(&table.name) => self.against_consumer(server, table),
                        "MaterializedView" => self.against_view(server, table),
                        _ => None,
                    };
                    Some(refused(&table.name, &why?))
                })
            })
        })
    }

    /// The target, and all that show its rows. A SELECT from a materialized view reads the table that the view fills.
    fn showing_the_target(&self, definitions: &[Definition]) -> BTreeSet<TableName> {
        let fills_it = |it: &&Definition| {
            it.engine == "MaterializedView" && self.inlets.after(&it.name).any(|to| to == self.target)
        };
        let names = definitions.iter().filter(fills_it).map(|it| &it.name).chain([self.target]);
        names.flat_map(|name| readers_of(name, definitions, &[])).collect()
    }

    /// Objects to a view, a dictionary or a table of this server whose text reads one of these tables on several replicas of a shard.
    fn against_reader(
        &self,
        server: &ServerUuid,
        reader: &Definition,
        shown: &BTreeSet<TableName>,
    ) -> Option<String> {
        let tokens = lex(&reader.create_query);
        (0..tokens.len()).find_map(|at| {
            let (Token::Word(function), rest) = tokens[at..].split_first()? else { return None };
            let is_call = ["distributed", "cluster", "clusterallreplicas", "remote", "remotesecure"].iter().any(|it| function.eq_ignore_ascii_case(it));
            let arguments = parenthesised(rest).filter(|_| is_call)?;
            let TableName { database, table } = shown.iter().find(|it| is_named(it, &tokens[at..], arguments))?;
            match (function.to_lowercase().as_str(), arguments.first()) {
                ("distributed" | "cluster", Some(Token::Text(name) | Token::Word(name) | Token::Quoted(name))) => {
                    self.splits_a_shard(server, name).then(|| format!(
                        "takes replicas of one shard for shards of its cluster {name}, and would count each row of {database}.{table} once for every replica; create it again on the cluster {}",
                        self.copies.cluster
                    ))
                }
                // The addresses of `remote` do not show which servers they are.
                _ => Some(format!(
                    "reads {database}.{table} with {function}(), and would count each row once for every replica; have it read the local table, or one replica of each shard"
                )),
            }
        })
    }

    fn against_distributed(&self, server: &Server, table: &Table) -> Option<String> {
        let Some(Distributed { cluster, .. }) = Distributed::of_engine(&table.engine_full) else {
            return Some(
                "has a cluster or a table that the operator cannot read; create it again with plain names"
                    .to_owned(),
            );
        };
        let writes_to_both =
            |one: &Seat, other: &Seat| one.shard == other.shard && !one.has_internal_replication;
        self.has_peers(&server.uuid, &cluster, writes_to_both).then(|| {
            format!(
                "writes each row to every replica, which would then store it several times; set internal_replication to true for the cluster {cluster} in remote_servers"
            )
        })
    }

    fn splits_a_shard(&self, server: &ServerUuid, cluster: &str) -> bool {
        self.has_peers(server, cluster, |one, other| one.shard != other.shard)
    }

    /// Whether two replicas of one real shard have such seats in this cluster. Its name may have the macros of `server`.
    fn has_peers(&self, server: &ServerUuid, cluster: &str, are: impl Fn(&Seat, &Seat) -> bool) -> bool {
        let cluster =
            self.configurations.get(server).map_or_else(|| cluster.to_owned(), |it| it.expand(cluster));
        let each =
            self.configurations.iter().flat_map(|(uuid, it)| it.seats.iter().map(move |seat| (uuid, seat)));
        let seats = Vec::from_iter(each.filter(|(_, seat)| seat.cluster == cluster));
        seats.iter().any(|(one, own)| {
            seats
                .iter()
                .any(|(other, its)| one != other && self.copies.are_in_one_shard(one, other) && are(own, its))
        })
    }

    /// The other replicas of this server's shard.
    fn peers<'s>(&'s self, server: &'s Server) -> impl Iterator<Item = &'s Server> {
        let is_peer =
            |it: &&Server| it.uuid != server.uuid && self.copies.are_in_one_shard(&it.uuid, &server.uuid);
        self.snapshot.servers.iter().filter(is_peer)
    }

    fn against_consumer(&self, server: &Server, table: &Table) -> Option<String> {
        let group = |server: &Server, table: &Table| {
            Some(self.configurations.get(&server.uuid)?.expand(&kafka::group(table)?))
        };
        let own = group(server, table);
        let mut others = self.peers(server).filter_map(|peer| Some(group(peer, peer.named(&table.name)?)));
        others.any(|its| its.is_none() || its != own).then(|| {
            "must state the same kafka_group_name on all replicas of a shard, or each would store every message in the replicated table".to_owned()
        })
    }

    fn against_view(&self, server: &Server, view: &Table) -> Option<String> {
        if refresh::period(&view.create_query).is_some() {
            // In a Replicated database, one replica refreshes for all unless the view says otherwise.
            let refreshes_alone = !view.in_replicated_database || view.create_query.contains("all_replicas");
            let is_repeated =
                refreshes_alone && self.peers(server).any(|peer| peer.named(&view.name).is_some());
            return (is_repeated && self.inlets.has(&view.name)).then(|| {
                "appends its result on every replica, so the replicated table would get it several times; keep the view on one replica of each shard".to_owned()
            });
        }
        let differs =
            |peer: &&Server| peer.named(&view.name).is_none_or(|it| it.create_query != view.create_query);
        self.peers(server).find(differs).map(|peer| {
            format!(
                "is a materialized view that {} lacks, or has with another definition than {}, so a row's effect would depend on its server; create the same view on every replica",
                peer.label, server.label
            )
        })
    }
}

/// Whether the arguments of this call name the table, also inside of `view(…)`.
fn is_named(TableName { database, table }: &TableName, call: &[Token], arguments: &[Token]) -> bool {
    let has_view = arguments.iter().any(|it| it.is_word("view"));
    match table_of_call(call).filter(|_| !has_view) {
        Some(it) => it.table == *table && ["", database].contains(&it.database.as_str()),
        None => {
            arguments.iter().any(|it| matches!(it, Token::Word(name) | Token::Quoted(name) if name == table))
        }
    }
}

/// The warning about logged queries that read every copy.
pub(crate) fn logged_warning(users: &BTreeSet<String>) -> Option<String> {
    let names = Vec::from_iter(users.iter().map(String::as_str)).join(", ");
    (!users.is_empty()).then(|| {
        format!("queries with clusterAllReplicas will count each row once for every replica; in the last hour these users have read the table so: {names}")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::activity::{Forwarder, MemberActivity};
    use crate::rebuild::copies::Copy;

    fn named(table: &str) -> TableName {
        TableName { database: "d".to_owned(), table: table.to_owned() }
    }

    /// Two replicas of one shard fill `d.t` from a Kafka table with this consumer group.
    fn objection_to_group(group: &str) -> Option<Finding> {
        let uuids =
            [1, 2].map(|it| ServerUuid::parse(&format!("00000000-0000-0000-0000-00000000000{it}")).unwrap());
        let mut activity = MemberActivity::idle(uuids[0].clone());
        activity.triggers.push((named("queue"), named("v")));
        activity
            .forwarders
            .push(Forwarder { name: named("v"), clause: "CREATE MATERIALIZED VIEW d.v TO d.t".to_owned() });
        let queue = Table {
            name: named("queue"),
            engine: "Kafka".to_owned(),
            engine_full: format!("Kafka SETTINGS kafka_topic_list = 'spend', kafka_group_name = '{group}'"),
            ..Table::default()
        };
        let server = |uuid: &ServerUuid| Server {
            uuid: uuid.clone(),
            tables: vec![queue.clone()],
            label: String::new(),
            version: String::new(),
            now_ms: 0,
            running: BTreeMap::new(),
        };
        let configuration = |uuid: &ServerUuid| {
            let macros = [("shard", "1"), ("replica", uuid.as_str())]
                .map(|(name, value)| (name.to_owned(), value.to_owned()));
            (uuid.clone(), Configuration { macros: macros.into(), ..Configuration::default() })
        };
        let all = uuids.iter().map(|it| Copy { server: it.clone(), shard: 1, rows: 0 }).collect();
        Surroundings {
            target: &named("t"),
            copies: &Copies { cluster: "main".to_owned(), all },
            inlets: &Inlets::of(named("t"), [&activity]),
            snapshot: &TableSnapshot {
                servers: uuids.iter().map(server).collect(),
                ..TableSnapshot::default()
            },
            configurations: &uuids.iter().map(configuration).collect(),
        }
        .objection()
    }

    #[test]
    fn the_replicas_of_a_shard_must_share_their_consumer_group() {
        assert_eq!(objection_to_group("spend-{shard}"), None);
        assert!(objection_to_group("spend-{replica}").unwrap().message.contains("same kafka_group_name"));
    }
}
