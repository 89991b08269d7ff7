//! Schedules the pause of inserts around refreshable views that write to the table. A refresh during the pause would be refused and
//! lost, so the pause must fit between two refreshes (Y-9).

use crate::admission::activity::{ActivityAnswer, Inlets};
use crate::sql::parse::TableName;
use crate::sql::refreshable::Refreshable;
use std::collections::BTreeMap;

/// The time allowed for the EXCHANGE and for resuming inserts. It comes on top of `maxPauseSeconds`, which ends when the EXCHANGE is
/// sent.
const MARGIN_SECONDS: u64 = 20;

/// A row of `system.view_refreshes`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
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

/// Gives the refreshable views that write to the table, directly or not, each with the seconds between its refreshes. That is 0 if the
/// schedule is unknown.
pub(crate) fn periods(inlets: &Inlets, activity: &ActivityAnswer) -> BTreeMap<TableName, u64> {
    let forwarders = activity.replicas.iter().flat_map(|it| &it.forwarders).filter(|it| inlets.has(&it.name));
    forwarders.filter_map(|it| Some((it.name.clone(), Refreshable::of(&it.clause)?.period_seconds))).collect()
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
