//! Carries a table's deduplication of inserts over to its successor. A replicated table drops an insert that equals a recent one
//! unless its settings forbid that, and a plain table does so only if they ask for it (Y-16, Y-21).

use crate::observation::rebuild::{Both, Table};
use crate::sql::engine::EngineName;
use crate::sql::marks::settings;
use crate::sql::shape::Shape;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::risk::Risk;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// A server's defaults of the window settings, by their names.
pub type ServerWindows = BTreeMap<String, String>;

pub const PLAIN_WINDOW: &str = "non_replicated_deduplication_window";
pub(crate) const WINDOW: &str = "replicated_deduplication_window";
pub(crate) const ASYNC_WINDOW: &str = "replicated_deduplication_window_for_async_inserts";
/// The settings that decide whether a table drops repeated inserts.
pub const WINDOWS: [&str; 3] = [PLAIN_WINDOW, WINDOW, ASYNC_WINDOW];
pub(super) const SECONDS: &str = "replicated_deduplication_window_seconds";
pub(super) const ASYNC_SECONDS: &str = "replicated_deduplication_window_seconds_for_async_inserts";
/// The window of a plain table has no time limit. That of a replicated one ends after an hour by default, or before 25.10 after a week.
const CENTURY_SECONDS: &str = "3153600000";

impl Shape {
    /// Gives the settings with which a replicated table drops the same inserts as a plain table with this window.
    fn windows_like(plain_window: &str) -> Vec<(&'static str, String)> {
        let mut settings = vec![(WINDOW, plain_window.to_owned()), (ASYNC_WINDOW, plain_window.to_owned())];
        if plain_window != "0" {
            settings.extend([SECONDS, ASYNC_SECONDS].map(|name| (name, CENTURY_SECONDS.to_owned())));
        }
        settings
    }

    /// Makes a plain table's definition a replicated one that drops the same repeated inserts.
    /// `usual_window` is the server's value of `non_replicated_deduplication_window`.
    pub fn replicate(&mut self, usual_window: &str) {
        let window = self.settings().remove(PLAIN_WINDOW).unwrap_or_else(|| usual_window.to_owned());
        for (name, value) in Self::windows_like(&window) {
            self.remove_setting(name);
            self.add_setting(name, &value);
        }
        self.is_replicated = true;
    }

    /// Makes a replicated table's definition a plain one that drops the same repeated inserts.
    pub fn unreplicate(&mut self, server: &ServerWindows) {
        let own = Windows { is_replicated: true, settings: self.settings() };
        self.remove_setting(PLAIN_WINDOW);
        self.add_setting(PLAIN_WINDOW, own.size(WINDOW, server));
        self.is_replicated = false;
    }

    /// Gives a new definition the target's windows, apart from those that it states. The windows of a replicated table follow that of
    /// a plain one if the table becomes replicated, or if a definition with a plain engine changes that window.
    pub fn keep_deduplication_of(&mut self, target: &Self) {
        let (own, present) = (self.settings(), target.settings());
        let plain_window = own.get(PLAIN_WINDOW).or(present.get(PLAIN_WINDOW));
        let follows_the_plain_window = if target.is_replicated {
            !self.is_replicated && plain_window != present.get(PLAIN_WINDOW)
        } else {
            self.is_replicated
        };
        if follows_the_plain_window {
            for (name, value) in Self::windows_like(plain_window.map_or("0", String::as_str)) {
                self.add_setting(name, &value);
            }
        }
        for name in [PLAIN_WINDOW, WINDOW, ASYNC_WINDOW, SECONDS, ASYNC_SECONDS] {
            if let Some(value) = present.get(name) {
                self.add_setting(name, value);
            }
        }
    }
}

/// What a table's definition says about the deduplication of inserts.
#[derive(Debug)]
pub struct Windows {
    is_replicated: bool,
    settings: BTreeMap<String, String>,
}

impl Windows {
    pub(crate) fn of(table: &Table) -> Self {
        Self { is_replicated: table.keeper_path.is_some(), settings: settings(&table.engine_full) }
    }

    pub fn of_engine(engine_full: &str) -> Self {
        Self { is_replicated: engine_full.is_replicated(), settings: settings(engine_full) }
    }

    /// Whether the definition says how many inserts the table remembers.
    pub fn is_stated(&self) -> bool {
        self.settings.contains_key(self.setting_for(WINDOW))
    }

    /// Whether it drops a synchronous insert that equals a recent one.
    pub fn is_on_for_inserts(&self, server: &ServerWindows) -> bool {
        self.is_on(WINDOW, server)
    }

    /// Gives the SETTINGS with which this table drops the inserts that the other does on its server.
    pub fn settings_like(&self, other: &Self, server: &ServerWindows) -> String {
        let size = other.size(WINDOW, server);
        let settings = match self.is_replicated {
            true => Shape::windows_like(size),
            false => vec![(PLAIN_WINDOW, size.to_owned())],
        };
        Vec::from_iter(settings.iter().map(|(name, value)| format!("{name} = {value}"))).join(", ")
    }

    /// Whether the table drops an insert that equals a recent one.
    pub fn drops_repeats(&self, server: &ServerWindows) -> bool {
        [WINDOW, ASYNC_WINDOW].into_iter().any(|window| self.is_on(window, server))
    }

    /// The setting that does for this table what `window` does for a replicated one.
    fn setting_for(&self, window: &'static str) -> &'static str {
        if self.is_replicated { window } else { PLAIN_WINDOW }
    }

    fn size<'a>(&'a self, window: &'static str, server: &'a ServerWindows) -> &'a str {
        let name = self.setting_for(window);
        let usual = if self.is_replicated { "10000" } else { "0" };
        self.settings.get(name).or(server.get(name)).map_or(usual, String::as_str)
    }

    fn is_on(&self, window: &'static str, server: &ServerWindows) -> bool {
        self.size(window, server).trim_matches('\'') != "0"
    }
}

/// Refuses a new table that turns deduplication on or off, unless its definition states that window or the risk is accepted.
pub(crate) fn check(
    tables: &Both<Windows>,
    server: &ServerWindows,
    accepted: &BTreeSet<Risk>,
) -> Result<(), Finding> {
    let Both { old, new } = tables;
    // `keep_deduplication_of` states 0 here, because it does not know the server's default.
    let may_be_assumed = new.is_replicated && !old.is_replicated && !old.settings.contains_key(PLAIN_WINDOW);
    for window in [WINDOW, ASYNC_WINDOW] {
        let is_stated = new.settings.contains_key(new.setting_for(window));
        let (risk, effect) = match (old.is_on(window, server), new.is_on(window, server)) {
            (false, true) if !is_stated => {
                (Risk::Deduplication, "drop an insert that equals a recent one, which the target keeps")
            }
            (true, false) if !is_stated || may_be_assumed => {
                (Risk::RepeatedInserts, "store a repeated insert again, which the target drops")
            }
            _ => continue,
        };
        if !accepted.contains(&risk) {
            let windows = if new.is_replicated { &[WINDOW, ASYNC_WINDOW][..] } else { &[WINDOW] };
            let setting =
                |window: &&'static str| format!("{} = {}", new.setting_for(window), old.size(window, server));
            let settings = Vec::from_iter(windows.iter().map(setting)).join(", ");
            let message = format!(
                "candidate: it would {effect}; give it SETTINGS {settings}, or add {risk} to spec.accept"
            );
            return Err(Rule::Y16.blocks(ErrorCode::CandidateInvalid, message).unless_accepted(risk));
        }
    }
    Ok(())
}

/// Warns if the rebuild turns deduplication on. If a table becomes replicated without it, this says how to turn it on.
pub(crate) fn warning(tables: &Both<Windows>, server: &ServerWindows) -> Option<String> {
    let Both { old, new } = tables;
    if [WINDOW, ASYNC_WINDOW]
        .into_iter()
        .any(|window| new.is_on(window, server) && !old.is_on(window, server))
    {
        return Some(
            "the new table drops an insert that equals a recent one, which the target keeps".to_owned(),
        );
    }
    let stays_off = !old.is_on(WINDOW, server) && !new.is_on(WINDOW, server);
    (stays_off && new.is_replicated && !old.is_replicated).then(|| {
        format!(
            "as before, a repeated insert is stored again; to have it dropped, run after the switch: ALTER TABLE … RESET SETTING {WINDOW}, {ASYNC_WINDOW}"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(engine: &str, settings: &str) -> Shape {
        let settings = if settings.is_empty() { String::new() } else { format!(" SETTINGS {settings}") };
        Shape::parse(&format!("(`id` UInt64) ENGINE = {engine} ORDER BY id{settings}")).unwrap()
    }

    // proves: Y-16
    #[test]
    fn no_window_changes_unless_the_new_table_states_it() {
        let plain = |settings| table("MergeTree", settings);
        let replicated = |settings| table("ReplicatedMergeTree('/t', 'r')", settings);
        let configured = ServerWindows::from([(PLAIN_WINDOW.to_owned(), "50".to_owned())]);
        let refusal = |old: &Shape, new: &Shape, server: &ServerWindows| {
            let windows =
                |table: &Shape| Windows { is_replicated: table.is_replicated, settings: table.settings() };
            check(&Both { old: windows(old), new: windows(new) }, server, &BTreeSet::new())
                .err()
                .map(|why| why.message)
        };
        for (old, mut new, risk) in [
            (plain(""), replicated(""), "Deduplication"),
            (plain(""), replicated("replicated_deduplication_window = 0"), "Deduplication"),
            (replicated("replicated_deduplication_window = 0"), replicated(""), "Deduplication"),
            (plain("non_replicated_deduplication_window = 50"), plain(""), "RepeatedInserts"),
        ] {
            assert!(refusal(&old, &new, &ServerWindows::default()).unwrap().contains(risk), "{}", new.sql());
            new.keep_deduplication_of(&old);
            assert_eq!(refusal(&old, &new, &ServerWindows::default()), None, "{}", new.sql());
        }
        let mut new = replicated("");
        new.keep_deduplication_of(&plain(""));
        assert!(
            refusal(&plain(""), &new, &configured).unwrap().contains("replicated_deduplication_window = 50")
        );
    }
}
