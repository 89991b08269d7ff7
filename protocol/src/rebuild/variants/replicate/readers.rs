//! Finds the tables and views that depend on the copies being separate. Once every replica has all rows, these would count or
//! write each row once for every replica (Y-21).

use super::mirror::Mirror;
use super::shown::{Repeated, Shown};
use crate::admission::activity::{ActivityAnswer, Inlets};
use crate::admission::preflight::Definition;
use crate::admission::preflight::aftermath::merges;
use crate::observation::rebuild::{Server, Table, TableSnapshot};
use crate::rebuild::method::copies::Copies;
use crate::rebuild::writers::kafka;
use crate::sql::distributed::Distributed;
use crate::sql::lexer::lex;
use crate::sql::parse::{TableName, Token};
use crate::sql::refreshable::Refreshable;
use crate::sql::table::graph::{may_be, table_of_call};
use crate::sql::walk::parenthesised;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::ServerUuid;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

const ON_ONE_REPLICA: &str = "Keep the view on one replica of each shard, and replicate every plain table that it reads before its next refresh. Until then it sees only the rows of its own server.";

/// What one server says of its clusters, of plain tables, and of the views that may show them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Configuration {
    pub seats: Vec<Seat>,
    pub macros: BTreeMap<String, String>,
    /// The value of `non_replicated_deduplication_window` for a table that states none.
    pub plain_window: String,
    /// Every view, dictionary and forwarding table.
    pub definitions: Vec<Definition>,
    pub mirrors: Vec<Mirror>,
}

/// A row of `system.clusters` in which a server finds itself.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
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
    /// It has the tables that [`tables_around`] gives.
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

/// Gives the inlets, the materialized views that read the target, and each refreshable view with all that it fills.
pub(crate) fn tables_around(
    target: &TableName,
    inlets: &Inlets,
    activity: &ActivityAnswer,
) -> Vec<TableName> {
    let views = activity.replicas.iter().flat_map(|it| &it.forwarders);
    let refreshable = views.filter(|it| Refreshable::of(&it.clause).is_some()).map(|it| &it.name);
    let mut all = BTreeSet::from_iter(inlets.tables().cloned().chain(inlets.graph.next_after(target)));
    all.extend(BTreeSet::from_iter(refreshable).into_iter().flat_map(|view| inlets.graph.filled_by(view)));
    all.into_iter().collect()
}

impl Surroundings<'_> {
    /// Gives the first objection to what reads or fills the target.
    pub(crate) fn objection(&self) -> Option<Finding> {
        let servers = || self.snapshot.servers.iter();
        servers()
            .find_map(|it| self.against_readers(it))
            .or_else(|| servers().find_map(|it| self.against_inserts(it)))
    }

    fn against_readers(&self, server: &Server) -> Option<Finding> {
        let Configuration { definitions, mirrors, .. } = self.configurations.get(&server.uuid)?;
        let peers = Vec::from_iter(self.peers(server));
        let shown = Shown::on(server, &peers, definitions, mirrors, self.target, self.inlets);
        if let Some(Repeated { view, into: TableName { database, table } }) = &shown.repeated {
            let why = format!(
                "reads the target on several replicas, and each would append the result of all rows to {database}.{table}"
            );
            return Some(refused(view, &why).remedied(ON_ONE_REPLICA));
        }
        let to_definition =
            |it: &Definition| Some(refused(&it.name, &self.against_reader(&server.uuid, it, &shown.names)?));
        let to_mirror =
            |it: &Mirror| {
                let why = self.against_mirror(&server.uuid, it, &shown.names)?;
                Some(Rule::Y21.blocks(
                    ErrorCode::DependentsPresent,
                    format!("dependents: the database {} {why}", it.name),
                ))
            };
        mirrors.iter().find_map(to_mirror).or_else(|| definitions.iter().find_map(to_definition))
    }

    /// Objects to what brings rows to the target, or gets them from its inserts.
    fn against_inserts(&self, server: &Server) -> Option<Finding> {
        let views = BTreeSet::from_iter(self.inlets.graph.next_after(self.target));
        server.tables.iter().find_map(|table| {
            let is_inlet = self.inlets.has(&table.name);
            let why = match (table.engine.as_str(), Refreshable::of(&table.create_query)) {
                (_, Some(clauses)) => {
                    let is_repeated = clauses.appends
                        && clauses.runs_on_each_replica(table.in_replicated_database)
                        && self.peers(server).any(|peer| peer.named(&table.name).is_some());
                    let why = "appends its result on every replica, so the replicated table would get it several times";
                    return (is_inlet && is_repeated).then(|| refused(&table.name, why).remedied(ON_ONE_REPLICA));
                }
                ("Distributed", _) if is_inlet => self.against_distributed(server, table),
                ("Kafka", _) if is_inlet => self.against_consumer(server, table),
                ("MaterializedView", _) if is_inlet || views.contains(&table.name) => self.against_view(server, table),
                _ => None,
            };
            Some(refused(&table.name, &why?))
        })
    }

    /// Objects to a database of this server that reads one of these tables, or writes to the target, on several replicas of a shard.
    fn against_mirror(
        &self,
        server: &ServerUuid,
        mirror: &Mirror,
        shown: &BTreeSet<TableName>,
    ) -> Option<String> {
        let read = shown.iter().find(|it| it.database != mirror.name && mirror.may_show(&it.database));
        let Some(cluster) = mirror.cluster() else {
            let TableName { database, table } = read?;
            // The addresses do not show which servers they are.
            return Some(match mirror.source() {
                Some(_) => format!(
                    "reads {database}.{table} by addresses, and may count each row once for every replica; replace it by a Cluster database on the cluster {}",
                    self.copies.cluster
                ),
                None => format!(
                    "does not show which database it reads, and may count each row of {database}.{table} once for every replica; create it again with a database argument"
                ),
            });
        };
        let is_inlet = self.inlets.tables().any(|it| mirror.may_show(&it.database));
        read.and_then(|it| self.against_reading(server, &cluster, it))
            .or_else(|| self.against_writing(server, &cluster).filter(|_| is_inlet))
    }

    /// Objects to a view, a dictionary or a table of this server whose text reads one of these tables on several replicas of a shard.
    fn against_reader(
        &self,
        server: &ServerUuid,
        reader: &Definition,
        shown: &BTreeSet<TableName>,
    ) -> Option<String> {
        let mut tokens = lex(&reader.create_query);
        // A dictionary has its query in a string.
        let query = tokens.windows(2).find_map(|two| match two {
            [keyword, Token::Text(query)] if keyword.is_word("QUERY") => Some(lex(query)),
            _ => None,
        });
        tokens.extend(query.unwrap_or_default());
        (0..tokens.len()).find_map(|at| {
            let (Token::Word(function), rest) = tokens[at..].split_first()? else { return None };
            let is_call = ["distributed", "cluster", "clusterallreplicas", "remote", "remotesecure"].iter().any(|it| function.eq_ignore_ascii_case(it));
            let arguments = parenthesised(rest).filter(|_| is_call)?;
            let is_read = |it: &&TableName| is_named(it, &tokens[at..], arguments) || merges(arguments, &reader.name.database, it);
            let read @ TableName { database, table } = shown.iter().find(is_read)?;
            match (function.to_lowercase().as_str(), arguments.first()) {
                ("distributed" | "cluster", Some(Token::Text(name) | Token::Word(name) | Token::Quoted(name))) => {
                    self.against_reading(server, name, read)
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
        self.against_writing(&server.uuid, &cluster)
    }

    fn against_writing(&self, server: &ServerUuid, cluster: &str) -> Option<String> {
        let writes_to_both =
            |one: &Seat, other: &Seat| one.shard == other.shard && !one.has_internal_replication;
        self.has_peers(server, cluster, writes_to_both).then(|| {
            format!(
                "writes each row to every replica, which would then store it several times; set internal_replication to true for the cluster {cluster} in remote_servers"
            )
        })
    }

    fn against_reading(&self, server: &ServerUuid, cluster: &str, read: &TableName) -> Option<String> {
        self.has_peers(server, cluster, |one, other| one.shard != other.shard).then(|| {
            format!(
                "takes replicas of one shard for shards of its cluster {cluster}, and would count each row of {}.{} once for every replica; create it again on the cluster {}",
                read.database, read.table, self.copies.cluster
            )
        })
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
fn is_named(wanted @ TableName { table, .. }: &TableName, call: &[Token], arguments: &[Token]) -> bool {
    let has_view = arguments.iter().any(|it| it.is_word("view"));
    match table_of_call(call).filter(|_| !has_view) {
        Some(named) => may_be(&named, wanted),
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
    use crate::admission::activity::{Forwarder, ReplicaActivity};
    use crate::rebuild::method::copies::PlainCopy;

    fn named(table: &str) -> TableName {
        TableName { database: "d".to_owned(), table: table.to_owned() }
    }

    /// Two replicas of one shard fill `d.t` from a Kafka table with this consumer group.
    fn objection_to_group(group: &str) -> Option<Finding> {
        let uuids =
            [1, 2].map(|it| ServerUuid::parse(&format!("00000000-0000-0000-0000-00000000000{it}")).unwrap());
        let mut activity = ReplicaActivity::idle(uuids[0].clone());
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
        let all = uuids.iter().map(|it| PlainCopy { server: it.clone(), shard: 1, rows: 0 }).collect();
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
