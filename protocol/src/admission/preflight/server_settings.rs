//! Compares the server settings that decide what a table's definition means, and finds the part of a definition that depends on one.
//! Servers that differ in such a setting compute other keys, defaults or deadlines for the same row (B-4, Y-1).

use super::ReplicaFacts;
use crate::observation::inventory::Replica;
use crate::sql::data_type::named;
use crate::sql::lexer::{Token, lex};
use crate::sql::shape::{Shape, column_clauses, column_name};
use crate::sql::zone::Zones;
use crate::types::code::ErrorCode;
use crate::types::finding::{Finding, Severity};
use crate::types::identity::Names;
use crate::types::rule::Rule;
use std::collections::{BTreeMap, BTreeSet};

/// The engine under which [`ReplicaFacts::definitions`] has a setting, with its value in place of a CREATE.
pub const SERVER_SETTING: &str = "ServerSetting";

/// The server's time zone.
pub const TIME_ZONE: &str = "timezone";
/// The zone that a profile puts in its place. Its value here is the zone in effect, so it is never empty.
pub const SESSION_ZONE: &str = "session_timezone";
/// With this default in `merge_tree`, a SummingMergeTree or an AggregatingMergeTree combines the elements of a Tuple.
pub const TUPLE_SUMS: &str = "allow_tuple_element_aggregation";

const FORMATS_TIMES: &[&str] = &["formatdatetime", "fromunixtime"];
const PARSES_TIMES: &[&str] = &["parsedatetime"];
const WRITES_JSON: &[&str] = &["tojsonstring", "formatrow"];
const EXTRACTS_JSON: &[&str] = &["jsonextract"];
const TIMES: Only = Only::Types(&["datetime"]);
/// The settings of a profile that change what functions return. Each has its name, the value that stands for the behaviour of the
/// versions without it, the functions, and when it matters to them.
#[rustfmt::skip]
const OF_FUNCTIONS: [OfFunctions; 34] = [
    of("enable_extended_results_for_datetime_functions", "0", &["tostartof", "tolastdayof", "tomonday", "timeslot"], Only::Always),
    of("to_start_of_interval_preserves_argument_type", "0", &["tostartofinterval"], Only::Always),
    of("function_date_trunc_return_type_behavior", "1", &["datetrunc", "date_trunc"], Only::Types(&["64", "date32"])),
    of("date_time_overflow_behavior", "ignore", &["todate", "cast"], Only::Always),
    of("use_legacy_to_time", "1", &["totime("], Only::Always),
    of("formatdatetime_parsedatetime_m_is_month_name", "0", &["formatdatetime", "parsedatetime", "fromunixtime"], Only::Always),
    of("formatdatetime_format_without_leading_zeros", "0", FORMATS_TIMES, Only::Always),
    of("formatdatetime_e_with_space_padding", "1", FORMATS_TIMES, Only::Text("%e")),
    of("formatdatetime_f_prints_scale_number_of_digits", "1", FORMATS_TIMES, Only::Text("%f")),
    of("formatdatetime_f_prints_single_zero", "1", FORMATS_TIMES, Only::Text("%f")),
    of("parsedatetime_e_requires_space_padding", "1", PARSES_TIMES, Only::Text("%e")),
    of("parsedatetime_parse_without_leading_zeros", "0", PARSES_TIMES, Only::Text("%")),
    of("cast_string_to_date_time_mode", "basic", &["todatetimeor", "todatetime64or", "accuratecastor", "jsonextract"], TIMES),
    of("json_extract_use_cast_string_to_date_time_mode", "0", EXTRACTS_JSON, TIMES),
    of("date_time_input_format", "basic", EXTRACTS_JSON, TIMES),
    of("input_format_read_datetime_number_as_raw_value", "1", EXTRACTS_JSON, TIMES),
    of("precise_float_parsing", "0", &["tofloat"], Only::Types(&["string", "json", "dictget", "joinget"])),
    of("cast_keep_nullable", "0", &["cast"], Only::Always),
    of("least_greatest_legacy_null_behavior", "1", &["least(", "greatest("], Only::Types(&["null", "dynamic", "variant", "json", "dictget", "joinget"])),
    of("array_count_legacy_uint32_result", "1", &["arraycount"], Only::Text("hash")),
    of("count_matches_stop_at_empty_match", "1", &["countmatches"], Only::Always),
    of("function_locate_has_mysql_compatible_argument_order", "0", &["locate"], Only::Always),
    of("function_visible_width_behavior", "0", &["visiblewidth"], Only::Always),
    of("splitby_max_substrings_includes_remaining_string", "0", &["splitby", "alphatokens"], Only::Always),
    of("function_json_value_return_type_allow_complex", "0", &["json_value"], Only::Always),
    of("function_json_value_return_type_allow_nullable", "0", &["json_value"], Only::Always),
    of("output_format_json_quote_64bit_integers", "1", WRITES_JSON, Only::Always),
    of("enable_named_columns_in_function_tuple", "0", WRITES_JSON, Only::Text("tuple(")),
    of("print_pretty_type_names", "0", &["totypename"], Only::Always),
    of("geo_distance_returns_float64_on_float64_arguments", "0", &["geodistance", "greatcircle"], Only::Always),
    of("geotoh3_argument_order", "lon_lat", &["geotoh3"], Only::Always),
    of("h3togeo_lon_lat_result_order", "1", &["h3togeo("], Only::Always),
    of("join_use_nulls", "0", &["join "], Only::Always),
    of("analyzer_compatibility_apply_final_to_all_joined_tables", "1", &["join "], Only::Text(" final")),
];
const NAMES_OF_UTC: [&str; 9] =
    ["UTC", "UCT", "Universal", "Zulu", "GMT", "GMT0", "GMT+0", "GMT-0", "Greenwich"];

const SAME_ZONE: &str = "Name the zone, as in toDate(at, 'UTC'), or give every server the same time zone and restart it. If servers in several zones have written to a replicated target, first rebuild it with the zone named (docs/reference/limits.md).";
const SAME_VALUE: &str = "Give the setting the same value on every server, in the default profile or in merge_tree, and restart those that you have changed. If a version lacks the setting, give the other servers its value.";

#[derive(Clone, Copy)]
struct OfFunctions {
    setting: &'static str,
    former_value: &'static str,
    /// The beginnings of calls, in lower case. One that ends with a blank is a keyword.
    calls: &'static [&'static str],
    only: Only,
}

/// What else an expression must have to depend on a setting, in lower case.
#[derive(Clone, Copy)]
enum Only {
    Always,
    Text(&'static str),
    /// One of these is part of its text, or of the type of a column that it reads.
    Types(&'static [&'static str]),
}

const fn of(
    setting: &'static str,
    former_value: &'static str,
    calls: &'static [&'static str],
    only: Only,
) -> OfFunctions {
    OfFunctions { setting, former_value, calls, only }
}

impl OfFunctions {
    /// `columns` is none if the types of some columns that the expression reads are unknown.
    fn decides(&self, expression: &str, columns: Option<&Zones>) -> bool {
        let (tokens, text) = (lex(expression), expression.to_lowercase());
        let is_called = tokens.windows(2).any(|pair| {
            let Token::Word(word) = &pair[0] else { return false };
            let (word, is_call) = (word.to_lowercase(), pair[1] == Token::Symbol('('));
            self.calls.iter().any(|start| match start.strip_suffix(' ') {
                Some(keyword) => word == keyword,
                None => is_call && format!("{word}(").starts_with(start),
            })
        });
        let reads_other_tables =
            ["(select ", "(with ", " join ", " union "].iter().any(|it| text.contains(it));
        is_called
            && match (self.only, columns.filter(|_| !reads_other_tables)) {
                (Only::Always, _) | (Only::Types(_), None) => true,
                (Only::Text(part), _) => text.contains(part),
                (Only::Types(parts), Some(columns)) => {
                    let types = tokens.iter().filter_map(|token| match token {
                        Token::Word(name) | Token::Quoted(name) => columns.type_of(name),
                        _ => None,
                    });
                    let mut texts = types.map(str::to_lowercase).chain([text]);
                    texts.any(|text| parts.iter().any(|part| text.contains(part)))
                }
            }
    }
}

/// The values of these settings on one server, by their names. It lacks those that its version does not know.
pub type Settings = BTreeMap<String, String>;

/// The names to read from `system.settings`.
pub fn of_profiles() -> impl Iterator<Item = &'static str> {
    OF_FUNCTIONS.iter().map(|it| it.setting)
}

/// Gives the value that stands for the behaviour of a server whose version lacks the setting.
pub fn former_value(setting: &str) -> Option<&'static str> {
    let of_functions = OF_FUNCTIONS.iter().find(|it| it.setting == setting);
    of_functions.map(|it| it.former_value).or((setting == TUPLE_SUMS).then_some("0"))
}

/// A setting that does not have the same value on all servers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    pub setting: &'static str,
    /// It is that of the first server.
    pub first_value: String,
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
        let (mut seen, mut values, mut first_value) = (BTreeSet::new(), Vec::new(), None);
        for (server, settings) in servers {
            let own = settings.get(setting).map(String::as_str);
            let Some(value) = own.or(former_value(setting)) else { continue };
            let is_utc = NAMES_OF_UTC.contains(&value.trim_start_matches("Etc/"));
            first_value.get_or_insert(value);
            if seen.insert(if is_utc { "UTC" } else { value }) {
                let remark = if own.is_none() { " (whose version lacks the setting)" } else { "" };
                values.push(format!("{value} on {server}{remark}"));
            }
        }
        let first_value = first_value?.to_owned();
        (values.len() > 1).then(|| Self { setting, first_value, values: values.join(" and ") })
    }

    fn is_of_zones(&self) -> bool {
        [TIME_ZONE, SESSION_ZONE].contains(&self.setting)
    }

    /// Whether the setting can change the value of an expression over these columns.
    pub fn decides(&self, expression: &str, columns: &Zones) -> bool {
        if self.is_of_zones() {
            return columns.decide(expression);
        }
        OF_FUNCTIONS.iter().any(|it| it.setting == self.setting && it.decides(expression, Some(columns)))
    }

    /// The same for an expression over columns whose types are unknown.
    pub fn may_decide(&self, expression: &str) -> bool {
        OF_FUNCTIONS
            .iter()
            .find(|it| it.setting == self.setting)
            .is_none_or(|it| it.decides(expression, None))
    }

    /// Names the first part of this table's definition that depends on the setting.
    pub fn dependent_part(&self, create_query: &str) -> Option<String> {
        let Some(shape) = Shape::parse(create_query) else {
            return self.may_decide(create_query).then(|| "definition".to_owned());
        };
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
        let Self { setting, values, .. } = self;
        let message =
            format!("{setting} is {values}, so one table definition can mean different things on them");
        self.remedied(Rule::B4.warns(ErrorCode::CapabilityMissing, message))
    }

    /// Says that `subject` depends on the setting.
    pub fn message(&self, subject: &str) -> String {
        let Self { setting, values, .. } = self;
        format!("{subject} depends on {setting}, which is {values}, so they can give different rows")
    }

    pub(crate) fn remedied(&self, finding: Finding) -> Finding {
        finding.remedied(if self.is_of_zones() { SAME_ZONE } else { SAME_VALUE })
    }
}

/// Blocks a candidate that means different things on the replicas of one of the `groups`. Other servers share no parts, and only warn.
pub(super) fn findings(
    names: &Names,
    replicas: &[(String, &ReplicaFacts)],
    groups: &[Vec<&Replica>],
) -> Vec<Finding> {
    let mut tables = replicas.iter().flat_map(|(_, facts)| &facts.definitions);
    let candidate = tables.find(|it| it.name.database == names.database && it.name.table == names.candidate);
    let among = |is_compared: &dyn Fn(&ReplicaFacts) -> bool, severity: Severity| {
        let settings = Vec::from_iter(replicas.iter().filter(|(_, facts)| is_compared(facts)).map(
            |(replica, facts)| {
                let own = facts.definitions.iter().filter(|it| it.engine == SERVER_SETTING);
                (
                    replica.as_str(),
                    Settings::from_iter(own.map(|it| (it.name.table.clone(), it.create_query.clone()))),
                )
            },
        ));
        let servers = Vec::from_iter(settings.iter().map(|(replica, settings)| (*replica, settings)));
        let finding = |difference: &Difference| {
            let part = difference.dependent_part(&candidate?.create_query)?;
            let message = difference.message(&format!("candidate: its {part}"));
            Some(difference.remedied(Finding::new(
                severity,
                ErrorCode::CapabilityMissing,
                Rule::B4.id(),
                message,
            )))
        };
        Vec::from_iter(Difference::all(&servers).iter().filter_map(finding))
    };
    let of_group = |group: &Vec<&Replica>| {
        among(&|facts| group.iter().any(|it| it.server_uuid == facts.server_uuid), Severity::Block)
    };
    let blocks = Vec::from_iter(groups.iter().flat_map(of_group));
    if blocks.is_empty() { among(&|_| true, Severity::Warn) } else { blocks }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn differences(setting: &str, values: [&str; 2]) -> Vec<Difference> {
        let [one, other] = values.map(|value| Settings::from([(setting.to_owned(), value.to_owned())]));
        Difference::all(&[("one", &one), ("other", &other)])
    }

    // proves: B-4
    #[test]
    fn the_names_of_utc_are_one_zone() {
        assert_eq!(differences(TIME_ZONE, ["UTC", "Etc/UTC"]), []);
        assert_eq!(differences(TIME_ZONE, ["UTC", "Etc/GMT+1"]).len(), 1);
    }

    // proves: B-4
    #[test]
    fn a_server_that_lacks_a_setting_has_its_former_behaviour() {
        let beside_an_older = |value: &str| {
            let newer = Settings::from([("geotoh3_argument_order".to_owned(), value.to_owned())]);
            Difference::all(&[("older", &Settings::new()), ("newer", &newer)])
        };
        assert_eq!(beside_an_older("lon_lat"), []);
        assert_eq!(beside_an_older("lat_lon")[0].first_value, "lon_lat");
    }

    // proves: B-4, Y-1
    #[test]
    fn a_call_depends_on_a_setting_only_with_the_arguments_that_it_changes() {
        let (least, padding) = ("least_greatest_legacy_null_behavior", "formatdatetime_e_with_space_padding");
        let columns = Zones::of([("a", "UInt8"), ("b", "Nullable(UInt8)")]);
        for (setting, expression, depends) in [
            (least, "least(a, 5)", false),
            (least, "greatest(a, b + 1)", true),
            (least, "least(nullIf(a, 0), 5)", true),
            (least, "SELECT least(c, 5) FROM d.t LEFT JOIN d.u USING (a)", true),
            (padding, "formatDateTime(a, '%d')", false),
            (padding, "formatDateTime(a, '%e')", true),
            ("use_legacy_to_time", "toTimeZone(a, 'UTC')", false),
            ("use_legacy_to_time", "toTime(a)", true),
            ("join_use_nulls", "SELECT joinGet('d.j', 'c', a) FROM d.t", false),
            ("join_use_nulls", "SELECT c FROM d.t LEFT JOIN d.u USING (a)", true),
        ] {
            assert_eq!(
                differences(setting, ["0", "1"])[0].decides(expression, &columns),
                depends,
                "{expression}"
            );
        }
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
