//! The one table of the functions whose result varies with the clock, with chance or with the server. Each use takes its own set.

use Varying::{AllowedInDefault, Clock, NamedInKeyError, SpreadsRows, Stamp, Unrepeatable};

/// A property that a function may have. The first three go by its whole name, and the others by how its name begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Varying {
    /// It gives the current time, which a rebuild may store in a column.
    Clock,
    /// A default in a manifest's table definition may call it.
    AllowedInDefault,
    /// A sharding key that calls it puts a row on any shard.
    SpreadsRows,
    /// Its result makes a row differ between the copies that have it.
    Stamp,
    /// `diff` cannot expect the same result from it twice.
    Unrepeatable,
    /// The refusal of a sharding key says that it is not deterministic. Only this property tells upper from lower case.
    NamedInKeyError,
}

const FUNCTIONS: [(&[&str], &[Varying]); 12] = [
    (&["now", "today"], &[Clock, AllowedInDefault, Stamp, Unrepeatable, NamedInKeyError]),
    (&["now64", "UTCTimestamp", "UTC_timestamp"], &[Clock, AllowedInDefault]),
    (&["current_timestamp", "current_date", "curdate"], &[Clock, AllowedInDefault, Unrepeatable]),
    (&["yesterday"], &[AllowedInDefault, Stamp, Unrepeatable]),
    (&["UTC"], &[Stamp, Unrepeatable]),
    (&["rand"], &[SpreadsRows, Stamp, Unrepeatable, NamedInKeyError]),
    (&["rand32", "rand64"], &[SpreadsRows]),
    (&["generate"], &[Stamp, Unrepeatable, NamedInKeyError]),
    (&["generateUUIDv4", "generateUUIDv7"], &[AllowedInDefault, SpreadsRows]),
    (&["cur", "canonicalRand", "hostName", "FQDN", "server", "getMacro", "queryID"], &[Stamp]),
    (&["rowNumber", "blockNumber"], &[NamedInKeyError]),
    (&["dictGet"], &[Unrepeatable, NamedInKeyError]),
];

impl Varying {
    /// Whether the function of this name has the property.
    pub fn applies_to(self, function: &str) -> bool {
        let mut listed =
            FUNCTIONS.iter().filter(|(_, its)| its.contains(&self)).flat_map(|(names, _)| *names);
        listed.any(|name| match self {
            Clock | AllowedInDefault | SpreadsRows => function.eq_ignore_ascii_case(name),
            Stamp | Unrepeatable => function.to_lowercase().starts_with(&name.to_lowercase()),
            NamedInKeyError => function.starts_with(name),
        })
    }
}

pub(crate) fn is_clock(function: &str) -> bool {
    Clock.applies_to(function)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_property_matches_names_in_its_own_way() {
        let properties = |name| [Clock, Stamp, NamedInKeyError].map(|it| it.applies_to(name));
        assert_eq!(properties("NOW"), [true, true, false]);
        assert_eq!(properties("nowInBlock"), [false, true, true]);
        assert_eq!(properties("toDate"), [false; 3]);
        assert!(
            ["current_date", "curdate", "UTC_timestamp"]
                .iter()
                .all(|it| is_clock(it) && Unrepeatable.applies_to(it))
        );
    }
}
