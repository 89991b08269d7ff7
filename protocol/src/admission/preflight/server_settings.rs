//! Compares the server settings that decide what a table's definition means, and finds the part of a definition that depends on one.
//! Replicas that differ in such a setting compute other keys, defaults or deadlines for the same row (B-4, Y-1).

use super::MemberFacts;
use crate::sql::data_type::named;
use crate::sql::lexer::{Token, lex};
use crate::sql::shape::{Shape, column_clauses, column_name};
use crate::sql::zone::Zones;
use crate::types::code::ErrorCode;
use crate::types::finding::Finding;
use crate::types::identity::Names;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// The engine under which [`MemberFacts::definitions`] has a setting, with its value in place of a CREATE.
pub const SERVER_SETTING: &str = "ServerSetting";

/// The server's time zone.
pub const TIME_ZONE: &str = "timezone";
/// The zone that a profile puts in its place. Its value here is the zone in effect, so it is never empty.
pub const SESSION_ZONE: &str = "session_timezone";
/// With this default in `merge_tree`, a SummingMergeTree or an AggregatingMergeTree combines the elements of a Tuple.
pub const TUPLE_SUMS: &str = "allow_tuple_element_aggregation";
/// The settings of a profile that change what functions return, each with the beginnings of their names in lower case.
const OF_FUNCTIONS: [(&str, &[&str]); 15] = [
    ("enable_extended_results_for_datetime_functions", &["tostartof", "tolastdayof", "tomonday", "timeslot"]),
    ("function_date_trunc_return_type_behavior", &["datetrunc", "date_trunc"]),
    ("date_time_overflow_behavior", &["todate", "cast"]),
    ("use_legacy_to_time", &["totime"]),
    ("formatdatetime_parsedatetime_m_is_month_name", &["formatdatetime", "parsedatetime", "fromunixtime"]),
    ("formatdatetime_format_without_leading_zeros", &["formatdatetime", "fromunixtime"]),
    ("cast_keep_nullable", &["cast"]),
    ("least_greatest_legacy_null_behavior", &["least", "greatest"]),
    ("function_locate_has_mysql_compatible_argument_order", &["locate"]),
    ("splitby_max_substrings_includes_remaining_string", &["splitby", "alphatokens"]),
    ("function_json_value_return_type_allow_complex", &["json_value"]),
    ("function_json_value_return_type_allow_nullable", &["json_value"]),
    ("geo_distance_returns_float64_on_float64_arguments", &["geodistance", "greatcircle"]),
    ("geotoh3_argument_order", &["geotoh3"]),
    ("h3togeo_lon_lat_result_order", &["h3togeo"]),
];
const NAMES_OF_UTC: [&str; 9] =
    ["UTC", "UCT", "Universal", "Zulu", "GMT", "GMT0", "GMT+0", "GMT-0", "Greenwich"];

const SAME_ZONE: &str = "Name the zone, as in toDate(at, 'UTC'), or give every server the same time zone and restart it. If servers in several zones have written to a replicated target, first rebuild it with the zone named (docs/reference/limits.md).";
const SAME_VALUE: &str = "Give the setting the same value on every server, in the default profile or in merge_tree, and restart those that you have changed.";

/// The values of these settings on one server, by their names. It lacks those that its version does not know.
pub type Settings = BTreeMap<String, String>;

/// The names to read from `system.settings`.
pub fn of_profiles() -> impl Iterator<Item = &'static str> {
    OF_FUNCTIONS.iter().map(|(name, _)| *name)
}

/// A setting that does not have the same value on all servers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    setting: &'static str,
    /// Each value, with the first server that has it.
    values: String,
}

impl Difference {
    /// Takes the name and the settings of each server.
    pub fn all(servers: &[(&str, &Settings)]) -> Vec<Self> {
        let zone = Self::of(TIME_ZONE, servers).or_else(|| Self::of(SESSION_ZONE, servers));
        let others = of_profiles().chain([TUPLE_SUMS]).filter_map(|setting| Self::of(setting, servers));
        zone.into_iter().chain(others).collect()
    }

    fn of(setting: &'static str, servers: &[(&str, &Settings)]) -> Option<Self> {
        let mut seen = BTreeSet::new();
        let values = servers.iter().filter_map(|(server, settings)| {
            let value = settings.get(setting)?.as_str();
            let is_utc = NAMES_OF_UTC.contains(&value.trim_start_matches("Etc/"));
            seen.insert(if is_utc { "UTC" } else { value }).then(|| format!("{value} on {server}"))
        });
        let values = Vec::from_iter(values);
        (values.len() > 1).then(|| Self { setting, values: values.join(" and ") })
    }

    fn is_of_zones(&self) -> bool {
        [TIME_ZONE, SESSION_ZONE].contains(&self.setting)
    }

    /// Whether the setting can change the value of an expression over these columns.
    pub(crate) fn decides(&self, expression: &str, columns: &Zones) -> bool {
        if self.is_of_zones() {
            return columns.decide(expression);
        }
        let functions =
            OF_FUNCTIONS.iter().filter(|(name, _)| *name == self.setting).flat_map(|(_, all)| *all);
        lex(expression).windows(2).any(|pair| match pair {
            [Token::Word(called), Token::Symbol('(')] => {
                functions.clone().any(|start| called.to_lowercase().starts_with(start))
            }
            _ => false,
        })
    }

    /// Names the first part of this table's definition that depends on the setting.
    pub(crate) fn dependent_part(&self, create_query: &str) -> Option<String> {
        let Some(shape) = Shape::parse(create_query) else { return Some("definition".to_owned()) };
        let columns = Vec::from_iter(shape.columns().map(|(name, declaration)| {
            let clauses = column_clauses(declaration);
            (name, named(clauses[0]).1, clauses)
        }));
        if self.setting == TUPLE_SUMS {
            let combines = ["Summing", "Aggregating", "Coalescing"]
                .iter()
                .any(|it| shape.get("ENGINE =").starts_with(it));
            let (name, ..) = columns.iter().find(|(_, data_type, _)| data_type.starts_with("Tuple("))?;
            return (combines && !shape.settings().contains_key(TUPLE_SUMS))
                .then(|| format!("column {name}"));
        }
        let zones = Zones::of(columns.iter().map(|(name, data_type, _)| (name.as_str(), *data_type)));
        let keys = ["PARTITION BY", "ORDER BY", "PRIMARY KEY"];
        if let Some(key) = keys.into_iter().find(|key| self.decides(shape.get(key), &zones)) {
            return Some(key.to_owned());
        }
        if shape
            .ttls()
            .any(|ttl| if self.is_of_zones() { zones.decide_ttl(ttl) } else { self.decides(ttl, &zones) })
        {
            return Some("TTL".to_owned());
        }
        for (name, data_type, clauses) in &columns {
            let mut each = clauses.iter().filter_map(|it| it.split_once(' '));
            let default =
                each.find(|(kind, _)| ["DEFAULT", "MATERIALIZED", "ALIAS", "EPHEMERAL"].contains(kind));
            let Some((_, default)) = default else { continue };
            if self.decides(default, &zones)
                || (self.is_of_zones() && zones.decide_default(default, data_type))
            {
                return Some(format!("default of column {name}"));
            }
        }
        // An index, a projection and a constraint each have a keyword and a name before their expressions.
        shape.elements.iter().filter(|it| column_name(it).is_none()).find_map(|element| {
            let (kind, rest) = element.split_once(' ')?;
            let (name, expressions) = rest.split_once(' ')?;
            self.decides(expressions, &zones).then(|| format!("{kind} {name}"))
        })
    }

    /// The warning of `doctor`, which knows no table.
    pub fn warning(&self) -> Finding {
        let Self { setting, values } = self;
        let message =
            format!("{setting} is {values}, so one table definition can mean different things on them");
        self.remedied(Rule::B4.warns(ErrorCode::CapabilityMissing, message))
    }

    pub(crate) fn message(&self, subject: &str) -> String {
        let Self { setting, values } = self;
        format!("{subject} depends on {setting}, which is {values}, so they can give different rows")
    }

    pub(crate) fn remedied(&self, finding: Finding) -> Finding {
        finding.remedied(if self.is_of_zones() { SAME_ZONE } else { SAME_VALUE })
    }
}

/// A publication only warns, because its candidate is loaded already.
pub(super) fn findings(names: &Names, members: &[(String, &MemberFacts)]) -> Vec<Finding> {
    let settings = Vec::from_iter(members.iter().map(|(_, facts)| {
        let own = facts.definitions.iter().filter(|it| it.engine == SERVER_SETTING);
        Settings::from_iter(own.map(|it| (it.name.table.clone(), it.create_query.clone())))
    }));
    let servers = Vec::from_iter(members.iter().map(|(member, _)| member.as_str()).zip(&settings));
    let mut tables = members.iter().flat_map(|(_, facts)| &facts.definitions);
    let candidate = tables.find(|it| it.name.database == names.database && it.name.table == names.candidate);
    let warning = |difference: &Difference| {
        let part = difference.dependent_part(&candidate?.create_query)?;
        let message = difference.message(&format!("candidate: its {part}"));
        Some(difference.remedied(Rule::B4.warns(ErrorCode::CapabilityMissing, message)))
    };
    Difference::all(&servers).iter().filter_map(warning).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn differences(setting: &str, values: [&str; 2]) -> Vec<Difference> {
        let [one, other] = values.map(|value| Settings::from([(setting.to_owned(), value.to_owned())]));
        Difference::all(&[("one", &one), ("other", &other), ("older", &Settings::new())])
    }

    // proves: B-4
    #[test]
    fn the_names_of_utc_are_one_zone() {
        assert_eq!(differences(TIME_ZONE, ["UTC", "Etc/UTC"]), []);
        assert_eq!(differences(TIME_ZONE, ["UTC", "Etc/GMT+1"]).len(), 1);
    }

    // proves: B-4, Y-1
    #[test]
    fn only_a_definition_that_uses_a_setting_depends_on_it() {
        let locate = "function_locate_has_mysql_compatible_argument_order";
        let projection = ", PROJECTION p (SELECT toDate(at), count() GROUP BY toDate(at))";
        for (setting, elements, engine, part) in [
            (TIME_ZONE, ", INDEX i at TYPE minmax GRANULARITY 1", "MergeTree ORDER BY (s, at)", None),
            (TIME_ZONE, "", "MergeTree PARTITION BY toDate(at) ORDER BY s", Some("PARTITION BY")),
            (SESSION_ZONE, "", "MergeTree ORDER BY s TTL at + toIntervalMonth(1)", Some("TTL")),
            (
                TIME_ZONE,
                ", `day` Date MATERIALIZED at",
                "MergeTree ORDER BY s",
                Some("default of column day"),
            ),
            (TIME_ZONE, projection, "MergeTree ORDER BY s", Some("PROJECTION p")),
            (locate, "", "MergeTree ORDER BY locate(s, 'a')", Some("ORDER BY")),
            (locate, "", "MergeTree ORDER BY toDate(at)", None),
            (TUPLE_SUMS, ", `t` Tuple(a UInt8)", "SummingMergeTree ORDER BY s", Some("column t")),
            (TUPLE_SUMS, ", `t` Tuple(a UInt8)", "MergeTree ORDER BY s", None),
        ] {
            let create = format!(
                "CREATE TABLE d.t (`s` String, `at` DateTime DEFAULT now() CODEC(Delta(4), ZSTD(1)){elements}) ENGINE = {engine}"
            );
            let found = differences(setting, ["0", "1"])[0].dependent_part(&create);
            assert_eq!(found.as_deref(), part, "{create}");
        }
    }
}
