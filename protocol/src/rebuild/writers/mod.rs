//! Finds the tables through which rows reach the rebuilt table, and works out what pausing its inserts does to each client (Y-4, Y-9).
//!
//! `query_log` describes the clients, and `inserts` checks that their INSERTs fit the new table. `kafka` and `refresh` cover the writers
//! inside the server, and `workload` lets inserts wait instead of failing.

pub(super) mod inserts;
pub(super) mod kafka;
pub mod query_log;
pub mod refresh;
pub mod workload;

use crate::admission::activity::{ActivityAnswer, Inlets};
use crate::admission::preflight::hidden::hidden_definitions;
use crate::admission::preflight::rights::DatabaseScope;
use crate::admission::preflight::versions::line;
use crate::observation::rebuild::{Table, TableSnapshot};
use crate::rebuild::candidate::mapping::Mapping;
use crate::sql::engine::EngineName;
use crate::sql::parse::TableName;
use crate::sql::table::class::EngineClass;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use crate::types::text::printable;
use inserts::{Insert, forwarded_misfit, moved, unfilled};
use query_log::Writer;
use std::collections::{BTreeMap, BTreeSet};

const FEEDERS_MAX: usize = 64;
/// A client's name is cut to this length in messages, because the client can send any text.
const CLIENT_BYTES_MAX: usize = 48;
/// The oldest ClickHouse version whose Kafka tables are tested to lose no message while inserts are paused.
const KAFKA_TESTED_FROM: (u32, u32) = (25, 8);

/// The ClickHouse workload in which inserts wait during the switch, if the spec has `holdWriters`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Waiting<'a> {
    pub(crate) workload: &'a str,
    /// The workload's `max_concurrent_queries`. This many waiting queries start at once when it opens again.
    pub(crate) slots: u64,
}

impl Writer {
    fn client_name(&self) -> String {
        printable(&self.client, CLIENT_BYTES_MAX)
    }

    /// Names the client and its user.
    pub(crate) fn name(&self) -> String {
        let client = if self.client.is_empty() { "the client".to_owned() } else { self.client_name() };
        format!("{client} of user {}", self.query.user)
    }

    pub(crate) fn may_repeat(&self) -> bool {
        self.was_deduplicated || self.asks_for_deduplication
    }

    fn effect(&self, risk: Option<Risk>, text: String) -> Effect {
        Effect { risk, text, client: self.client_name(), last_ms: self.seen.last_ms, could_wait: false }
    }

    /// Whether this client has since moved into the workload: it has sent the same statement there, and only after its last insert
    /// outside.
    fn has_joined(&self, workload: &str, all: &[Self]) -> bool {
        let is_held_twin =
            |it: &&Self| it.workload == workload && it.client == self.client && it.query == self.query;
        let joined_ms = all.iter().filter(is_held_twin).map(|it| it.seen.first_ms).min();
        self.workload != workload && joined_ms > Some(self.seen.last_ms)
    }
}

/// A server's version and default settings, which apply to the inserts that it makes by itself, such as those of a Kafka table.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Profile {
    pub version: String,
    pub ignores_view_errors: bool,
    /// The deduplication windows of a table that states none, by the names of their settings.
    pub windows: BTreeMap<String, String>,
}

/// What a writer will notice of the rebuild.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Effect {
    risk: Option<Risk>,
    text: String,
    /// The client's name. It is empty if the writer is a table or a view.
    client: String,
    /// The time of the client's last insert, or 0.
    last_ms: u64,
    /// The risk would be gone if the client's inserts waited in a workload (`holdWriters`) instead of being refused.
    could_wait: bool,
}

/// Formats one line of the preview for each effect and client. Effects that carry a risk come first.
pub(crate) fn lines(effects: BTreeSet<Effect>) -> Vec<String> {
    let mut effects = Vec::from_iter(effects.into_iter().rev());
    effects.dedup_by(|earlier, last| earlier.text == last.text && earlier.client == last.client);
    let line = |Effect { text, client, last_ms, .. }: Effect| {
        if last_ms == 0 {
            return text;
        }
        let (seconds, comma) = (last_ms / 1_000 % 86_400, if client.is_empty() { "" } else { ", " });
        let time = format!("{:02}:{:02}:{:02}", seconds / 3_600, seconds / 60 % 60, seconds % 60);
        format!("{text} [{client}{comma}last insert {time} UTC]")
    };
    effects.into_iter().map(line).collect()
}

/// Gives an error for the first effect whose risk is not in `spec.accept`. `offer` is added as the remedy if waiting in a workload
/// would remove that risk.
pub(crate) fn unaccepted(
    effects: &BTreeSet<Effect>,
    accepted: &BTreeSet<Risk>,
    offer: Option<&'static str>,
) -> Option<Finding> {
    effects.iter().find_map(|Effect { risk, text, could_wait, .. }| {
        let risk = risk.filter(|risk| !accepted.contains(risk))?;
        let message = format!("writers: {text}; change that, or add {risk} to spec.accept");
        Some(
            Rule::Y9
                .blocks(ErrorCode::DependentsPresent, message)
                .unless_accepted(risk)
                .remedied(offer.filter(|_| *could_wait)),
        )
    })
}

/// The tables and views through which inserted rows reach the table that is rebuilt.
#[derive(Debug)]
pub(crate) struct Inflow<'a> {
    inlets: Inlets,
    /// The definitions of those tables and views, once for each server that has them.
    tables: Vec<&'a Table>,
    is_sharded: bool,
}

impl<'a> Inflow<'a> {
    /// `snapshot` must include the tables that `inlets` names.
    pub(crate) fn new(inlets: Inlets, snapshot: &'a TableSnapshot, is_sharded: bool) -> Self {
        let tables =
            snapshot.servers.iter().flat_map(|server| &server.tables).filter(|it| inlets.has(&it.name));
        Self { tables: tables.collect(), inlets, is_sharded }
    }

    fn is(&self, table: &TableName, class: EngineClass) -> bool {
        self.tables.iter().any(|it| it.name == *table && it.engine.class() == class)
    }

    /// Gives the tables that an insert into `start` reaches, up to the first MergeTree table on each path. When that table is paused,
    /// it refuses the insert before anything behind it gets a row.
    fn reached_from<'b>(&'b self, start: &'b TableName) -> BTreeSet<&'b TableName> {
        self.inlets.reached_from(start, |table| self.is(table, EngineClass::MergeTree))
    }

    /// Gives each Kafka table with the tables that its rows reach, up to the first MergeTree table on each path.
    pub(crate) fn consumers(&self) -> BTreeMap<TableName, Vec<TableName>> {
        let consumers = self.tables.iter().filter(|it| kafka::is_consumer(it));
        consumers
            .map(|it| (it.name.clone(), self.reached_from(&it.name).into_iter().cloned().collect()))
            .collect()
    }

    /// Gives the MergeTree tables that feed the target through materialized views, grouped by distance, the farthest first. Fails if a
    /// server hides a definition, which could conceal such a table or how a Kafka table commits.
    pub(crate) fn feeders(&self, allowed: &[DatabaseScope]) -> Result<Vec<Vec<(String, String)>>, Finding> {
        let undefined = self.tables.iter().filter(|it| it.create_query.is_empty()).map(|it| &it.name);
        hidden_definitions(self.inlets.hidden.iter().chain(undefined)).map_or(Ok(()), Err)?;
        let mut levels: BTreeMap<usize, Vec<(String, String)>> = BTreeMap::new();
        for (name, distance) in self.inlets.distances() {
            let TableName { database, table } = name.clone();
            if distance == 0 || !self.is(name, EngineClass::MergeTree) {
                continue;
            }
            if !allowed.iter().any(|scope| scope.covers(&database)) {
                let message = format!(
                    "target: {database}.{table} feeds it and has to be paused too, but this namespace has no access to {database} with a rebuildUser; the platform grants that in spec.access"
                );
                return Err(Rule::Y4.blocks(ErrorCode::ReferenceDenied, message));
            }
            levels.entry(distance).or_default().push((database, table));
        }
        if levels.values().map(Vec::len).sum::<usize>() > FEEDERS_MAX {
            let message =
                format!("target: more than {FEEDERS_MAX} tables feed it; detach some of their views");
            return Err(Rule::Y4.blocks(ErrorCode::DependentsPresent, message));
        }
        Ok(levels.into_values().rev().collect())
    }

    /// Gives an error if a table such as RabbitMQ or Memory feeds the target. Its inserts cannot be paused, and no system table shows
    /// them.
    pub(crate) fn unpausable(&self) -> Option<Finding> {
        let can_pause = |table: &Table| match table.engine.class() {
            EngineClass::MergeTree | EngineClass::Null => true,
            EngineClass::Kafka => kafka::is_consumer(table),
            class => EngineClass::FORWARDING.contains(&class),
        };
        let Table { name: TableName { database, table }, engine, .. } =
            self.tables.iter().find(|table| table.name.table.starts_with(".inner") || !can_pause(table))?;
        let message = format!(
            "target: {database}.{table} ({engine}) feeds it and cannot be paused; use cutover: Manual, and detach its view for the switch"
        );
        Some(Rule::Y9.blocks(ErrorCode::DependentsPresent, message))
    }

    pub(crate) fn has_buffer(&self) -> bool {
        self.tables.iter().any(|it| it.engine.is_buffer())
    }

    /// Works out what the pause does to each client. `writers` is `None` if a server logs no queries.
    pub(crate) fn on_clients(
        &self,
        writers: Option<&[Writer]>,
        waiting: Option<Waiting<'_>>,
    ) -> BTreeSet<Effect> {
        let workload = waiting.map(|it| it.workload);
        let Some(writers) = writers else {
            let text = "unknown, because a server has no system.query_log, or it is off, or a row policy filters it: an insert that does not wait could be lost";
            return [Effect { risk: Some(Risk::LostInserts), text: text.to_owned(), ..Effect::default() }]
                .into();
        };
        let mut effects = BTreeSet::new();
        // An asynchronous insert is logged twice: with its user, and as the server's flush. Handle the entries with a user first, so
        // that the message names the user.
        let (of_the_server, of_users): (Vec<_>, Vec<_>) =
            writers.iter().partition(|it| it.query.user.is_empty());
        let mut described = BTreeSet::new();
        for writer in of_users.into_iter().chain(of_the_server) {
            let user = if writer.query.user.is_empty() { "the server" } else { &writer.query.user };
            let is_held = workload == Some(writer.workload.as_str());
            if is_held && writer.breaks_off && !writer.query.user.is_empty() {
                let text = format!(
                    "{user}, into any table: with timeout_overflow_mode = 'break', an insert that waits for longer than its max_execution_time is lost"
                );
                effects.insert(writer.effect(Some(Risk::LostInserts), text));
            }
            let Some(into) = self.inlets.entered_by(&writer.query) else { continue };
            let effect = |risk, text: &str| {
                writer.effect(risk, format!("{user} into {}.{}: {text}", into.database, into.table))
            };
            let waiting = self.of_waiting(writer, into, waiting.map_or(0, |it| it.slots));
            let (risk, text) = if is_held { waiting } else { self.of_the_pause(writer, into) };
            let text = match workload.filter(|_| !is_held) {
                Some(name) if writer.workload.is_empty() => {
                    format!("{text} (it is not in the workload {name})")
                }
                Some(name) => format!("{text} (its workload is {}, not {name})", writer.workload),
                None => text.to_owned(),
            };
            let is_new = described.insert((into, risk, text.clone()));
            // A risk stands for as long as the insert is in the last hour's log. A mere notice is dropped once the client has moved
            // into the workload.
            let is_over = risk.is_none() && workload.is_some_and(|name| writer.has_joined(name, writers));
            // The server's own inserts only pass on other clients' rows, so list them only if they add a new risk.
            if (risk.is_some() && is_new) || !(writer.query.user.is_empty() || is_over) {
                effects.insert(Effect {
                    could_wait: waiting.0.is_none() && !writer.breaks_off,
                    ..effect(risk, &text)
                });
            }
        }
        effects
    }

    /// Finds the clients whose inserts would not fit the new table's columns. The inserts before `recent_ms` are called earlier ones.
    pub(crate) fn on_columns(&self, writers: &[Writer], mapping: &Mapping, recent_ms: u64) -> Vec<Effect> {
        let effect = |writer: &Writer| {
            let TableName { database, table } = self.entered_directly(writer)?;
            let misfit = Insert::logged(writer).misfit(mapping)?;
            let when = if writer.seen.last_ms < recent_ms { ", earlier in the last 8 days" } else { "" };
            let text = format!("{} into {database}.{table}{when}: {misfit}", writer.query.user);
            Some(writer.effect(Some(Risk::ChangedColumns), text))
        };
        writers.iter().filter_map(effect).collect()
    }

    /// The target, if a client's own statement names it. When the server flushes an asynchronous insert, it adds a column list that
    /// the client has not sent.
    fn entered_directly(&self, writer: &Writer) -> Option<&TableName> {
        self.inlets
            .entered_by(&writer.query)
            .filter(|into| self.inlets.is_end(into) && !writer.query.user.is_empty())
    }

    /// Finds the clients that rely on the target to drop their repeated inserts. The new table knows none of the inserts that the old
    /// one has stored, whether or not the client waits for the switch.
    pub(crate) fn on_repeats(&self, writers: &[Writer]) -> Vec<Effect> {
        let effect = |writer: &Writer| {
            let into = self.inlets.entered_by(&writer.query)?;
            let ends_deduplication = |table: &TableName| {
                let is_view = table != into && self.is(table, EngineClass::MaterializedView);
                self.is(table, EngineClass::Buffer) || (is_view && !writer.deduplicates_in_views)
            };
            self.inlets
                .reached_from(into, ends_deduplication)
                .into_iter()
                .find(|it| self.inlets.is_end(it))?;
            let user = if writer.query.user.is_empty() { "the server" } else { &writer.query.user };
            let sign = if writer.was_deduplicated {
                "a repeated insert was deduplicated"
            } else {
                "it sets insert_deduplication_token or async_insert_deduplicate"
            };
            let text = format!(
                "{user} into {}.{}: {sign}, and an insert that is repeated across the switch is stored twice",
                into.database, into.table
            );
            Some(writer.effect(Some(Risk::RepeatedInserts), text))
        };
        // The flush of an asynchronous insert has the settings of its client, which is listed itself.
        let is_own = |writer: &&Writer| writer.was_deduplicated || !writer.query.user.is_empty();
        writers.iter().filter(|writer| writer.may_repeat()).filter(is_own).filter_map(effect).collect()
    }

    /// Warns of clients that may fail on the new columns. Whether they do depends on their own code.
    pub(crate) fn doubts(&self, writers: &[Writer], mapping: &Mapping) -> BTreeSet<String> {
        let is_direct = |writer: &&Writer| self.entered_directly(writer).is_some();
        let warning = |it: &Writer| Some(format!("{} {}", it.name(), Insert::logged(it).doubt(mapping)?));
        writers.iter().filter(is_direct).filter_map(warning).collect()
    }

    /// Finds the views, Distributed tables and Buffer tables whose rows would not fit the new table's columns. A Distributed or Buffer
    /// table that nothing writes to is left out, and so is a view that `changes` with the table.
    pub(crate) fn on_forwarders(
        &self,
        writers: &[Writer],
        mapping: &Mapping,
        changes: impl Fn(&TableName) -> bool,
    ) -> Vec<Effect> {
        let views = self.inlets.tables().filter(|it| self.is(it, EngineClass::MaterializedView));
        let entered = BTreeSet::from_iter(
            writers.iter().filter_map(|it| self.inlets.entered_by(&it.query)).chain(views),
        );
        let used = BTreeSet::from_iter(entered.into_iter().flat_map(|it| self.reached_from(it)));
        let is_last = |it: &&&Table| {
            used.contains(&it.name)
                && !changes(&it.name)
                && self.inlets.after(&it.name).any(|to| self.inlets.is_end(to))
        };
        let misfit =
            |it: &&Table| Some(on_table(it, Some(Risk::ChangedColumns), &forwarded_misfit(it, mapping)?));
        self.tables.iter().filter(is_last).filter_map(misfit).collect()
    }

    pub(crate) fn on_consumers(&self, profiles: &[Profile]) -> BTreeSet<Effect> {
        let is_untested = profiles.iter().any(|it| line(&it.version) < Some(KAFKA_TESTED_FROM));
        let ignores_errors = profiles.iter().any(|it| it.ignores_view_errors);
        let mut effects = BTreeSet::new();
        for table in self.tables.iter().filter(|it| kafka::is_consumer(it)) {
            let loses = kafka::commits_early(table)
                .or(ignores_errors
                    .then_some("with materialized_views_ignore_errors, messages of the pause are lost"))
                .or(is_untested
                    .then_some("before ClickHouse 25.8, it is not shown to read refused messages again"));
            effects.insert(match loses {
                Some(text) => on_table(table, Some(Risk::LostInserts), text),
                None => on_table(table, None, "reads the messages of the pause afterwards"),
            });
            // Another view or shard can store a batch of messages before the paused table refuses it, and then gets it again with the
            // retry.
            for reached in self.reached_from(&table.name) {
                let text = if !self.is(reached, EngineClass::MergeTree) && self.inlets.views_of(reached) > 1 {
                    "a second view can get messages twice, unless it reads a stored table"
                } else if self.is_sharded && self.is(reached, EngineClass::Distributed) {
                    "one shard can get messages twice, unless the view writes to a local table"
                } else {
                    continue;
                };
                effects.insert(on_table(table, Some(Risk::RepeatedInserts), text));
            }
        }
        effects
    }

    /// Says what happens to a client whose inserts wait in the workload during the switch. A Buffer table flushes outside the workload,
    /// so the rows behind it still meet the paused table (Y-17).
    fn of_waiting(&self, writer: &Writer, into: &TableName, slots: u64) -> (Option<Risk>, &'static str) {
        let mut buffers = self.reached_from(into).into_iter().filter(|it| self.is(it, EngineClass::Buffer));
        let behind =
            buffers.find_map(|it| Some(self.of_the_pause(writer, it)).filter(|(risk, _)| risk.is_some()));
        let text = if (1..=slots).contains(&writer.queries_max) {
            "waits during the switch, but gets error 202 if more inserts have waited than its limit on concurrent queries allows"
        } else if writer.has_admission_limit {
            "waits during the switch, and fails if that takes longer than its workload_admission_timeout_ms"
        } else if writer.has_time_limit {
            "waits during the switch, and fails if that takes longer than its max_execution_time"
        } else {
            "waits during the switch, and gets no error"
        };
        behind.unwrap_or((None, text))
    }

    fn of_the_pause(&self, writer: &Writer, into: &TableName) -> (Option<Risk>, &'static str) {
        let reached = self.reached_from(into);
        let reaches = |class: EngineClass| reached.iter().any(|table| self.is(table, class));
        let forks =
            reached.iter().any(|table| self.is(table, EngineClass::Null) && self.inlets.views_of(table) > 1);
        if writer.unwaited && !self.is(into, EngineClass::Buffer) {
            (Some(Risk::LostInserts), "with wait_for_async_insert = 0, inserts of the pause are lost")
        } else if writer.ignores_view_errors && !self.inlets.is_end(into) {
            (Some(Risk::LostInserts), "with materialized_views_ignore_errors, rows of the pause are lost")
        } else if forks {
            (Some(Risk::RepeatedInserts), "a retry can double rows behind the second view of a Null table")
        } else if self.is_sharded && reaches(EngineClass::Distributed) && !writer.queues_all_shards {
            let effect = "a retry can double one shard's rows, unless inserts run in the background with prefer_localhost_replica = 0";
            (Some(Risk::RepeatedInserts), effect)
        } else if self.is(into, EngineClass::Buffer) {
            (None, "its rows arrive after the pause, but it can get error 252, and must then retry")
        } else if self.is(into, EngineClass::Distributed) && writer.queues_all_shards {
            (None, "its rows arrive after the pause")
        } else {
            (None, "gets error 252 or 741 during the pause, and must retry")
        }
    }
}

fn on_table(table: &Table, risk: Option<Risk>, text: &str) -> Effect {
    let text = format!("{}.{} ({}): {text}", table.name.database, table.name.table, table.engine);
    Effect { risk, text, ..Effect::default() }
}

/// Finds the changes of the columns that would make a client store wrong rows without an error. They count also if the query log
/// shows no such client.
pub(crate) fn on_unseen_clients(mapping: &Mapping) -> impl Iterator<Item = Effect> {
    let misses = unfilled(mapping).map(|why| format!("an update can miss its row if it {why}"));
    let shifts = moved(mapping).map(|why| format!("values by position reach other columns, because {why}"));
    misses.into_iter().chain(shifts).map(|harm| Effect {
        risk: Some(Risk::ChangedColumns),
        text: format!("any client: {harm}"),
        ..Effect::default()
    })
}

/// Says what the pause of inserts means for a refreshable view. `leaves_time` is true if a pause fits between two of its refreshes.
pub(crate) fn on_refreshable(view: &TableName, leaves_time: bool) -> Effect {
    let (risk, text) = if leaves_time {
        (None, "the pause begins only if no refresh is running or due")
    } else {
        (
            Some(Risk::LostInserts),
            "it refreshes too often for a pause, whose refreshes are lost unless SYSTEM STOP VIEW holds it",
        )
    };
    Effect {
        risk,
        text: format!("{}.{} (refreshable view): {text}", view.database, view.table),
        ..Effect::default()
    }
}

/// Gives an error if a materialized view reads from the new table, because that view would get every copied row.
pub(crate) fn fires_view(candidate: &TableName, activity: &ActivityAnswer) -> Option<Finding> {
    let mut triggers = activity.replicas.iter().flat_map(|its| &its.triggers);
    let (_, TableName { database, table }) = triggers.find(|(source, _)| source == candidate)?;
    let message = format!(
        "candidate: materialized view {database}.{table} reads it, and would get every copied row; drop the view"
    );
    Some(Rule::Y1.blocks(ErrorCode::DependentsPresent, message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admission::activity::RunningQuery;
    use query_log::Seen;

    fn writer(workload: &str, first_ms: u64, last_ms: u64) -> Writer {
        let query = RunningQuery {
            user: "app".into(),
            head: "INSERT INTO d.t VALUES".into(),
            ..RunningQuery::default()
        };
        Writer {
            query,
            workload: workload.into(),
            client: "tool/1".into(),
            seen: Seen { first_ms, last_ms },
            ..Writer::default()
        }
    }

    fn preview(writers: &[Writer], slots: u64) -> Vec<String> {
        let (target, snapshot) =
            (TableName { database: "d".into(), table: "t".into() }, TableSnapshot::default());
        let inflow = Inflow::new(Inlets::of(target, []), &snapshot, false);
        lines(inflow.on_clients(Some(writers), Some(Waiting { workload: "w", slots })))
    }

    // proves: Y-17
    #[test]
    fn only_a_writer_without_limits_is_promised_no_error() {
        let held = writer("w", 1, 1);
        for (writer, slots, words) in [
            (Writer { queries_max: 4, ..held.clone() }, 4, "error 202"),
            (Writer { queries_max: 4, ..held.clone() }, 3, "no error"),
            (Writer { has_admission_limit: true, ..held.clone() }, 9, "workload_admission_timeout_ms"),
            (held, 9, "no error"),
        ] {
            let lines = preview(&[writer], slots);
            assert!(lines[0].contains(words), "{lines:?}");
        }
    }

    // proves: Y-9
    #[test]
    fn a_client_that_has_joined_the_workload_is_listed_once() {
        let held = writer("w", 5_000, 3_723_000);
        let waits =
            "app into d.t: waits during the switch, and gets no error [tool/1, last insert 01:02:03 UTC]";
        assert_eq!(preview(&[writer("", 1_000, 4_000), held.clone()], 9), [waits]);
        assert_eq!(preview(&[writer("", 1_000, 6_000), held], 9).len(), 2);
    }
}
