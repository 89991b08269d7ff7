//! Schedules the pause of inserts around refreshable views that write to the table. A refresh during the pause would be refused and
//! lost, so the pause must fit between two refreshes (Y-9).

use crate::admission::activity::{ActivityAnswer, Inlets};
use crate::observation::rebuild::Table;
use crate::sql::lexer::{Token, lex};
use crate::sql::parse::TableName;
use std::collections::BTreeMap;

/// The time allowed for the EXCHANGE and for resuming inserts. It comes on top of `maxPauseSeconds`, which ends when the EXCHANGE is
/// sent.
const MARGIN_SECONDS: u64 = 20;
/// The shortest length in seconds of each time unit in a REFRESH clause.
const UNITS: [(&str, u64); 7] = [
    ("SECOND", 1),
    ("MINUTE", 60),
    ("HOUR", 3_600),
    ("DAY", 86_400),
    ("WEEK", 7 * 86_400),
    ("MONTH", 28 * 86_400),
    ("YEAR", 365 * 86_400),
];

/// A row of `system.view_refreshes`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
#[non_exhaustive]
pub struct Refresh {
    database: String,
    view: String,
    status: String,
    seconds_to_next: u64,
}

impl Refresh {
    fn is_stopped(&self) -> bool {
        self.status == "Disabled"
    }
}

/// What a refreshable view does with its result.
pub(super) struct Refreshable {
    /// Otherwise each refresh replaces the whole table.
    pub(super) appends: bool,
    /// There is none if the view has an inner table.
    pub(super) to: Option<TableName>,
    has_all_replicas: bool,
}

impl Refreshable {
    /// Gives `None` unless this creates a refreshable view. The text may end before the columns.
    pub(super) fn of(create: &str) -> Option<Self> {
        let tokens = lex(create);
        // The first six tokens are `CREATE MATERIALIZED VIEW db.name`, and the columns end the clauses.
        let clauses = tokens.get(6..)?.split(|it| *it == Token::Symbol('(')).next()?;
        clauses.first().filter(|it| it.is_word("REFRESH"))?;
        let is_keyword = |at: usize, word: &str| {
            let is_dot = |at: usize| clauses.get(at) == Some(&Token::Symbol('.'));
            clauses[at].is_word(word) && !is_dot(at - 1) && !is_dot(at + 1)
        };
        let after =
            |word: &str| (1..clauses.len()).find(|at| is_keyword(*at, word)).map(|at| &clauses[at + 1..]);
        let to = match after("TO") {
            Some(
                [
                    Token::Word(database) | Token::Quoted(database),
                    Token::Symbol('.'),
                    Token::Word(table) | Token::Quoted(table),
                    ..,
                ],
            ) => Some(TableName { database: database.clone(), table: table.clone() }),
            _ => None,
        };
        let is_off = |value: &Token| value.is_word("0") || value.is_word("false");
        let has_all_replicas = after("all_replicas").is_some_and(|rest| !rest.get(1).is_some_and(is_off));
        Some(Self { appends: after("APPEND").is_some(), to, has_all_replicas })
    }

    /// In a Replicated database, one replica refreshes for all unless the view says otherwise.
    pub(super) fn runs_on_each_replica(&self, view: &Table) -> bool {
        !view.in_replicated_database || self.has_all_replicas
    }
}

/// Gives the refreshable views that write to the table, directly or not, each with the seconds between its refreshes. That is 0 if the
/// schedule is unknown.
pub(crate) fn periods(inlets: &Inlets, activity: &ActivityAnswer) -> BTreeMap<TableName, u64> {
    let forwarders = activity.members.iter().flat_map(|it| &it.forwarders).filter(|it| inlets.has(&it.name));
    forwarders.filter_map(|it| Some((it.name.clone(), period(&it.clause)?))).collect()
}

/// Gives the seconds between two refreshes, or `None` unless this creates a refreshable view.
fn period(create: &str) -> Option<u64> {
    let tokens = lex(create);
    // The first six tokens are `CREATE MATERIALIZED VIEW db.name`. In a refreshable view, REFRESH and then EVERY or AFTER follow.
    let [keyword, _, schedule @ ..] = tokens.get(6..)? else { return None };
    let length = |pair: &[Token]| {
        let [Token::Word(count), unit] = pair else { return None };
        let (_, seconds) = UNITS.into_iter().find(|(name, _)| unit.is_word(name))?;
        Some(count.parse::<u64>().ok()?.saturating_mul(seconds))
    };
    keyword.is_word("REFRESH").then(|| schedule.chunks(2).map_while(length).fold(0, u64::saturating_add))
}

fn pause_seconds(max_pause_ms: u64) -> u64 {
    max_pause_ms / 1_000 + MARGIN_SECONDS
}

fn states_of<'a>(view: &TableName, all: &'a [Refresh]) -> Vec<&'a Refresh> {
    all.iter().filter(|it| it.database == view.database && it.view == view.table).collect()
}

/// Whether the view's period is at least twice as long as a pause of inserts can be, or the view is stopped on every server.
pub(crate) fn leaves_time(view: &TableName, period_seconds: u64, all: &[Refresh], max_pause_ms: u64) -> bool {
    let states = states_of(view, all);
    !states.is_empty()
        && (period_seconds >= 2 * pause_seconds(max_pause_ms) || states.iter().all(|it| it.is_stopped()))
}

/// Gives one of these views that is refreshing, or would start to refresh during a pause of inserts that begins now.
pub(crate) fn due<'a>(views: &'a [TableName], all: &[Refresh], max_pause_ms: u64) -> Option<&'a TableName> {
    let rests = |it: &&Refresh| {
        it.is_stopped() || (it.status == "Scheduled" && it.seconds_to_next > pause_seconds(max_pause_ms))
    };
    views.iter().find(|view| !states_of(view, all).iter().all(rests))
}

#[cfg(test)]
mod tests {
    use super::*;

    // proves: Y-9
    #[test]
    fn the_period_is_read_without_its_offset() {
        for (clauses, seconds) in [
            ("REFRESH EVERY 1 DAY OFFSET 2 HOUR APPEND TO d.t", Some(86_400)),
            ("REFRESH AFTER 1 MINUTE 30 SECOND TO d.t", Some(90)),
            ("REFRESH DEPENDS ON d.other APPEND TO d.t", Some(0)),
            ("TO d.refresh", None),
        ] {
            assert_eq!(period(&format!("CREATE MATERIALIZED VIEW d.v {clauses}")), seconds, "{clauses}");
        }
    }

    // proves: Y-21
    #[test]
    fn a_name_is_not_taken_for_a_clause() {
        for (clauses, wanted) in [
            ("EVERY 1 DAY APPEND TO d.t (`id` UInt64) AS SELECT 1", (true, Some("t"), false)),
            ("EVERY 1 DAY DEPENDS ON to.append TO append.to", (false, Some("to"), false)),
            ("EVERY 1 DAY SETTINGS all_replicas = 1 APPEND (`to` UInt8)", (true, None, true)),
            ("EVERY 1 DAY SETTINGS all_replicas = 0 APPEND INCREMENTAL TO d.t", (true, Some("t"), false)),
        ] {
            let view = Refreshable::of(&format!("CREATE MATERIALIZED VIEW d.v REFRESH {clauses}")).unwrap();
            let to = view.to.as_ref().map(|it| it.table.as_str());
            assert_eq!((view.appends, to, view.has_all_replicas), wanted, "{clauses}");
        }
    }

    // proves: Y-9
    #[test]
    fn no_pause_begins_during_a_refresh_or_just_before_it() {
        let views = [TableName { database: "d".into(), table: "v".into() }];
        for (status, seconds_to_next, is_due) in [
            ("Scheduled", 31, false),
            ("Scheduled", 30, true),
            ("Running", 900, true),
            ("Disabled", 0, false),
        ] {
            let state =
                Refresh { database: "d".into(), view: "v".into(), status: status.into(), seconds_to_next };
            assert_eq!(due(&views, &[state], 10_000).is_some(), is_due, "{status}, {seconds_to_next}");
        }
    }
}
