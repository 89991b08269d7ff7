//! Carries a table's deduplication of inserts over to its successor. A replicated table drops an insert that equals a recent one
//! unless its settings forbid that, and a plain table does so only if they ask for it (Y-16, Y-21).

use crate::observation::rebuild::{Both, Table};
use crate::sql::shape::Shape;

pub const PLAIN_WINDOW: &str = "non_replicated_deduplication_window";
pub(crate) const WINDOW: &str = "replicated_deduplication_window";
pub(crate) const ASYNC_WINDOW: &str = "replicated_deduplication_window_for_async_inserts";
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
    #[doc(hidden)]
    pub fn replicate(&mut self, usual_window: &str) {
        let window = self.settings().remove(PLAIN_WINDOW).unwrap_or_else(|| usual_window.to_owned());
        for (name, value) in Self::windows_like(&window) {
            self.remove_setting(name);
            self.add_setting(name, &value);
        }
        self.is_replicated = true;
    }

    /// A definition with a plain engine leaves a replicated target replicated, so it also leaves it the windows that it does not state.
    /// If it changes the window of a plain table, they follow that.
    pub fn keep_deduplication_of(&mut self, target: &Self) {
        if self.is_replicated || !target.is_replicated {
            return;
        }
        let (own, mut present) = (self.settings(), target.settings());
        let settings = if own.get(PLAIN_WINDOW) == present.get(PLAIN_WINDOW) {
            let names = [WINDOW, ASYNC_WINDOW, SECONDS, ASYNC_SECONDS].into_iter();
            names.filter_map(|name| Some((name, present.remove(name)?))).collect()
        } else {
            Self::windows_like(own.get(PLAIN_WINDOW).map_or("0", String::as_str))
        };
        for (name, value) in settings {
            self.add_setting(name, &value);
        }
    }
}

/// Whether the table drops repeated inserts of the kind that this window of a replicated table is for.
fn drops_repeats(table: &Shape, window: &str) -> bool {
    let name = if table.is_replicated { window } else { PLAIN_WINDOW };
    table.settings().get(name).map_or(table.is_replicated, |it| it != "0")
}

/// Warns if the rebuild turns deduplication on. If a table becomes replicated without it, this says how to turn it on.
pub(crate) fn warning(tables: Both<&Table>) -> Option<String> {
    let (old, new) = (Shape::parse(&tables.old.create_query)?, Shape::parse(&tables.new.create_query)?);
    if [WINDOW, ASYNC_WINDOW].iter().any(|it| drops_repeats(&new, it) && !drops_repeats(&old, it)) {
        let off = if new.is_replicated {
            format!("{WINDOW} = 0, {ASYNC_WINDOW} = 0")
        } else {
            format!("{PLAIN_WINDOW} = 0")
        };
        return Some(format!(
            "the new table drops an insert that equals a recent one, which the target keeps; to keep such rows, give it SETTINGS {off}"
        ));
    }
    let stays_off = [&old, &new].iter().all(|it| !drops_repeats(it, WINDOW));
    (stays_off && new.is_replicated && !old.is_replicated).then(|| {
        format!(
            "as before, a repeated insert is stored again; to have it dropped, run after the switch: ALTER TABLE … RESET SETTING {WINDOW}, {ASYNC_WINDOW}"
        )
    })
}
