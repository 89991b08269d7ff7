//! Finds out whether the settings of the new cluster drop other repeated inserts than those of the source.
//!
//! No login can tell which settings an application sends. So an insert counts if the two clusters could treat it differently.

use super::object::Object;
use super::risk::Risk;
use super::schema::Schema;
use publication_protocol::admission::preflight::server_settings::Settings;
use publication_protocol::rebuild::candidate::redesign::deduplication::Windows;
use publication_protocol::sql::quoting::literal;

/// From 26.2 it is `enable`, which overrides the next two.
const OVERRIDE: &str = "deduplicate_insert";
const OF_SYNCHRONOUS: &str = "insert_deduplicate";
const OF_ASYNCHRONOUS: &str = "async_insert_deduplicate";
const IS_ASYNCHRONOUS: &str = "async_insert";
const OF_VIEWS: &str = "deduplicate_blocks_in_dependent_materialized_views";
/// The names to read from `system.settings`.
pub(in crate::import) const SETTINGS: [&str; 5] =
    [OVERRIDE, OF_SYNCHRONOUS, OF_ASYNCHRONOUS, IS_ASYNCHRONOUS, OF_VIEWS];
/// A server that lacks [`OVERRIDE`] behaves as with this value.
const NO_OVERRIDE: &str = "backward_compatible_choice";
const SHOWN_TABLES: usize = 5;

/// The settings of the two logins.
pub(in crate::import) struct Profiles<'a> {
    pub source: Settings,
    /// Each new server, by its address.
    pub new: Vec<(&'a str, Settings)>,
}

impl Profiles<'_> {
    /// The source comes first.
    pub(in crate::import) fn all(&self) -> Vec<(&str, &Settings)> {
        let new = self.new.iter().map(|(address, settings)| (*address, settings));
        [("the source", &self.source)].into_iter().chain(new).collect()
    }
}

/// Gives the value that is in effect.
fn value<'a>(settings: &'a Settings, name: &str) -> &'a str {
    let overriding = settings.get(OVERRIDE).map_or(NO_OVERRIDE, String::as_str);
    match (name, overriding) {
        (OVERRIDE, _) => overriding,
        (OF_SYNCHRONOUS | OF_ASYNCHRONOUS, "enable") => "1",
        (OF_SYNCHRONOUS | OF_ASYNCHRONOUS, "disable") => "0",
        _ => settings.get(name).map_or("0", String::as_str),
    }
}

/// Gives the risk of the new settings, with the first kind of insert that has it.
fn changes(old: &Settings, new: &Settings, has_views: bool) -> Vec<(Risk, &'static str)> {
    let is_on = |settings, name| value(settings, name) == "1";
    let usual = |settings| {
        is_on(settings, if is_on(settings, IS_ASYNCHRONOUS) { OF_ASYNCHRONOUS } else { OF_SYNCHRONOUS })
    };
    let is_forced = |settings| value(settings, OVERRIDE) == "enable";
    // Each has whether the source drops its repeat, and whether the new server does.
    let kinds = [
        ("an insert", usual(old), usual(new)),
        // An application that comes from a server which ignores this setting has no reason to set it.
        ("an insert with insert_deduplicate = 0", false, is_forced(new) && !is_forced(old)),
        ("an asynchronous insert", is_on(old, OF_ASYNCHRONOUS), is_on(new, OF_ASYNCHRONOUS)),
        ("the insert of a view", has_views && is_on(old, OF_VIEWS), has_views && is_on(new, OF_VIEWS)),
    ];
    let first = |(risk, wanted)| {
        kinds.iter().find(|(_, old, new)| (*old, *new) == wanted).map(|(kind, ..)| (risk, *kind))
    };
    [(Risk::Deduplication, (false, true)), (Risk::RepeatedInserts, (true, false))]
        .into_iter()
        .filter_map(first)
        .collect()
}

impl Schema<'_> {
    /// Gives a refusal for each risk that is not accepted, if one of these tables drops repeated inserts.
    pub(in crate::import) fn other_repeats(
        &self,
        copied: &[&Object],
        profiles: &Profiles<'_>,
        accepted: &[Risk],
    ) -> Vec<String> {
        let drops_repeats = |table: &&&Object| {
            Windows::of_engine(&table.store(self.objects).engine_full).drops_repeats(&self.windows)
        };
        let tables = Vec::from_iter(copied.iter().filter(drops_repeats).map(|table| table.name.as_str()));
        if tables.is_empty() {
            return Vec::new();
        }
        let has_views = self.objects.iter().filter(|object| object.is_materialized_view()).any(|view| {
            tables.contains(&view.destination().map_or_else(|| view.name.clone(), |to| to.table).as_str())
        });
        let more = if tables.len() > SHOWN_TABLES { " and others" } else { "" };
        let tables = tables[..tables.len().min(SHOWN_TABLES)].join(", ") + more;
        let refusals = |(address, new): &(&str, Settings)| {
            let differing = SETTINGS.into_iter().filter_map(|name| {
                let wanted = value(&profiles.source, name);
                (new.get(name)? != wanted).then(|| format!("{name} = {}", literal(wanted)))
            });
            let remedy = Vec::from_iter(differing).join(", ");
            let risks = changes(&profiles.source, new, has_views).into_iter();
            Vec::from_iter(risks.filter(|(risk, _)| !accepted.contains(risk)).map(|(risk, kind)| {
                let [there, at_the_source] =
                    if risk == Risk::Deduplication { ["drops", "stores"] } else { ["stores", "drops"] };
                format!(
                    "{address} {there} {kind} that equals a recent one, which the source {at_the_source}. That concerns {tables}. \
                     Set {remedy} in the default profile of every new server, or pass --accept {}",
                    <&str>::from(risk)
                )
            }))
        };
        profiles.new.iter().map(refusals).find(|refusals| !refusals.is_empty()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_insert_is_compared() {
        use Risk::{Deduplication, RepeatedInserts};
        const OLDER: &str = "insert_deduplicate=1";
        const NEWER: &str = "deduplicate_insert=enable async_insert=1";
        let settings = |text: &str| {
            let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
            Settings::from_iter(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())))
        };
        let in_views = format!("{OLDER} {OF_VIEWS}=1");
        for (old, new, has_views, wanted) in [
            (OLDER, OLDER, true, &[][..]),
            (NEWER, NEWER, true, &[]),
            (OLDER, NEWER, false, &[Deduplication]),
            (NEWER, OLDER, false, &[RepeatedInserts]),
            (NEWER, "insert_deduplicate=1 async_insert_deduplicate=1", false, &[]),
            ("insert_deduplicate=1 async_insert_deduplicate=1", NEWER, false, &[Deduplication]),
            ("insert_deduplicate=0", OLDER, false, &[Deduplication]),
            (OLDER, "insert_deduplicate=1 async_insert=1", false, &[RepeatedInserts]),
            (OLDER, "deduplicate_insert=backward_compatible_choice insert_deduplicate=1", false, &[]),
            (OLDER, &in_views, false, &[]),
            (OLDER, &in_views, true, &[Deduplication]),
        ] {
            let risks = changes(&settings(old), &settings(new), has_views).into_iter().map(|(risk, _)| risk);
            assert_eq!(Vec::from_iter(risks), wanted, "{old} to {new}");
        }
    }
}
