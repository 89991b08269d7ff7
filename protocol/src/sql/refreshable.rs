//! Reads the clauses of a refreshable view that come before its columns.

use super::lexer::{Token, lex};
use super::parse::TableName;
use super::table::view::Clauses;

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

/// When a view is refreshed, and what it does with its result.
#[derive(Debug)]
pub struct Refreshable {
    /// The time between two refreshes, or 0 if the schedule is unknown.
    pub(crate) period_seconds: u64,
    /// Otherwise each refresh replaces the whole table.
    pub appends: bool,
    /// With `APPEND INCREMENTAL`, it reads only the blocks whose numbers are higher than those that it has read before.
    pub is_incremental: bool,
    /// There is none if the view has an inner table.
    pub to: Option<TableName>,
    has_all_replicas: bool,
}

impl Refreshable {
    /// Gives `None` unless this creates a refreshable view. The text may end before the columns.
    pub fn of(create: &str) -> Option<Self> {
        let tokens = lex(create);
        let clauses = Clauses::of(&tokens)?;
        clauses.0.first().filter(|it| it.is_word("REFRESH"))?;
        let is_off = |value: &Token| value.is_word("0") || value.is_word("false");
        // The schedule follows REFRESH EVERY or REFRESH AFTER.
        let schedule = clauses.0.get(2..).unwrap_or_default();
        Some(Self {
            period_seconds: schedule.chunks(2).map_while(seconds).fold(0, u64::saturating_add),
            appends: clauses.after("APPEND").is_some(),
            is_incremental: clauses
                .after("APPEND")
                .and_then(<[_]>::first)
                .is_some_and(|it| it.is_word("INCREMENTAL")),
            to: clauses.to(),
            has_all_replicas: clauses
                .after("all_replicas")
                .is_some_and(|rest| !rest.get(1).is_some_and(is_off)),
        })
    }

    /// In a Replicated database, one replica refreshes for all unless the view says otherwise.
    pub fn runs_on_each_replica(&self, in_replicated_database: bool) -> bool {
        !in_replicated_database || self.has_all_replicas
    }
}

fn seconds(interval: &[Token]) -> Option<u64> {
    let [Token::Word(count), unit] = interval else { return None };
    let (_, seconds) = UNITS.into_iter().find(|(name, _)| unit.is_word(name))?;
    Some(count.parse::<u64>().ok()?.saturating_mul(seconds))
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
            let view = Refreshable::of(&format!("CREATE MATERIALIZED VIEW d.v {clauses}"));
            assert_eq!(view.map(|it| it.period_seconds), seconds, "{clauses}");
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
}
