//! What an INSERT does to a value whose type is not that of its column. ClickHouse wraps, clamps or blanks such a value
//! without an error, so the load tests each one itself.

use super::value_types::{inner_types, loses_nested_types, typed_paths};
use publication_protocol::observation::rebuild::Both;
use publication_protocol::sql::data_type::{Kind, Type};
use publication_protocol::sql::quoting::{identifier, literal};

/// How the values of one column are converted.
#[derive(Debug, Default)]
pub(crate) struct Conversion {
    /// SQL conditions, each true for a value that would change.
    pub changes: Vec<String>,
    /// The new type has fewer decimal places.
    pub rounds: bool,
    /// Further conditions, each true for a value that would only come close: a time without its fraction, or the nearest `Float32`.
    pub inexact: Vec<String>,
}

impl Conversion {
    /// Of the SQL expression `value`, between two types as the server prints them.
    pub(crate) fn of(value: &str, from: &str, to: &str) -> Self {
        let (from, to, mut all) = (Type::parse(from), Type::parse(to), Self::default());
        if from.nullable && !to.nullable && !["Dynamic", "Variant"].contains(&to.name.as_str()) {
            all.changes.push(format!("isNull({value})"));
        }
        match (from.kind(), to.kind()) {
            _ if from.text == to.text || from.name == "Nothing" => {}
            _ if to.name == "JSON" && from.kind() != Kind::Text => {
                all.changes.extend(changes_of_paths(value, &from, &to));
            }
            (Kind::List, Kind::List) => {
                // Longer than the name that it hides, so that nested lists get different names.
                let item = format!("_item{}", value.len());
                let items = Self::of(&item, &from.item(), &to.item());
                let list = format!("CAST({value}, {})", literal(&format!("Array({})", from.item())));
                let for_any = |condition: &String| format!("arrayExists({item} -> {condition}, {list})");
                all.changes.extend(items.changes.iter().map(for_any));
                all.inexact.extend(items.inexact.iter().map(for_any));
                all.rounds = items.rounds;
            }
            (Kind::Tuple, Kind::Tuple) => {
                let new = to.elements();
                for (at, (name, from)) in from.elements().into_iter().enumerate() {
                    // Named tuples are matched by name, and an element without a partner is dropped.
                    let by_name = name.is_some() && new.iter().all(|(name, _)| name.is_some());
                    let element = match if by_name { new.iter().find(|it| it.0 == name) } else { new.get(at) }
                    {
                        Some((_, to)) => Self::of(&format!("tupleElement({value}, {})", at + 1), from, to),
                        None => Self { changes: vec!["materialize(1)".to_owned()], ..Self::default() },
                    };
                    all.changes.extend(element.changes);
                    all.inexact.extend(element.inexact);
                    all.rounds |= element.rounds;
                }
            }
            kinds => {
                let mut value = value.to_owned();
                // The CAST would fail on it, without the column's name.
                if kinds.0 == Kind::Float && !matches!(kinds.1, Kind::Float | Kind::Text | Kind::Other) {
                    all.changes.push(format!("ifNull(NOT isFinite({value}), 0)"));
                    value = format!("ifNotFinite({value}, 0)");
                }
                all.changes.extend(
                    changes(&value, &from, &to).iter().map(|changes| format!("ifNull({changes}, 0)")),
                );
                all.inexact
                    .extend(inexact(&value, &from, &to).map(|inexact| format!("ifNull({inexact}, 0)")));
                all.rounds = rounds(&from, &to);
            }
        }
        all
    }
}

/// A JSON path with a type of its own rounds or wraps its value, so each must print as it did. All other paths must keep the
/// types of their values.
fn changes_of_paths(value: &str, from: &Type, to: &Type) -> Vec<String> {
    let old = if from.name == "JSON" { value.to_owned() } else { format!("CAST({value}, 'JSON')") };
    let new = format!("CAST(assumeNotNull({value}), {})", literal(&to.text));
    let at = |json: &str, path: &str| format!("getSubcolumn({json}, {})", literal(path));
    // Whether a number or a time has quotes, or a fraction of zeros, depends only on its type.
    let text = |value: &str| format!(r#"replaceRegexpAll(toJSONString({value}), '"|[.]0+\\b', '')"#);
    let mut changes = Vec::new();
    if let Some(types) = inner_types(Both { old: value, new: &new }, Both { old: &from.text, new: &to.text })
    {
        changes.push(format!("isNotNull({value}) AND {} != {}", types.old, types.new));
        changes.push(loses_nested_types(value, Both { old: from, new: to }));
    }
    for (path, data_type) in typed_paths(to).filter(|it| !typed_paths(from).any(|own| own == *it)) {
        let (was, is) = (at(&old, &path), text(&at(&new, &path)));
        changes.push(format!("ifNull(isNotNull({was}) AND {} != {is}, 0)", text(&was)));
        // Until a path has such a type, the values in it are paths of their own.
        if ["Map", "Tuple", "JSON"].contains(&Type::parse(data_type).name.as_str()) {
            let steps = Vec::from_iter(path.split('.').map(identifier)).join(".");
            let object = text(&at(&old, &format!("^{steps}")));
            changes.push(format!("ifNull({object} != '{{}}' AND {object} != {is}, 0)"));
        }
    }
    changes
}

fn may_be_null(from: &Type, to: &Type) -> bool {
    (from.nullable || to.nullable) && !matches!(to.kind(), Kind::List | Kind::Tuple | Kind::Text)
}

fn converted(old: &str, from: &Type, to: &Type) -> String {
    let new = if may_be_null(from, to) { format!("Nullable({})", to.text) } else { to.text.clone() };
    format!("CAST({old}, {})", literal(&new))
}

fn changes(old: &str, from: &Type, to: &Type) -> Vec<String> {
    use Kind::{Date, DateTime, Decimal, Enum, Float, IPv4, Integer, List, Text, Tuple};
    let (may_be_null, new) = (may_be_null(from, to), converted(old, from, to));
    let text = format!("toString({old})");
    let changed = match (from.kind(), to.kind()) {
        (Integer, Integer | Float) => Some(format!("{old} != {new}")),
        (Integer, IPv4) => Some(format!("{old} != toUInt32({new})")),
        (Integer, Enum) => {
            let values: Vec<&str> =
                to.arguments.iter().filter_map(|replica| replica.rsplit(' ').next()).collect();
            Some(format!("NOT has([{}], toFloat64({old}))", values.join(", ")))
        }
        (Enum, Enum) => Some(format!("{text} != toString({new})")),
        (Date, Date | DateTime) | (DateTime, Date) => {
            Some(format!("toYYYYMMDDhhmmss({old}) != toYYYYMMDDhhmmss({new})"))
        }
        // Text with a time zone or in another order is left to the parser.
        (Text, Date | DateTime) => Some(format!(
            "match({text}, '^[0-9]{{4}}([^0-9][0-9]{{2}}){{2}}(([ T:][0-9]{{2}}){{3}}([.][0-9]*)?)?$') \
             AND rightPad(left(replaceRegexpAll({text}, '[^0-9]', ''), 14), 14, '0') != toString(toYYYYMMDDhhmmss({new}))"
        )),
        (Text, List | Tuple) => {
            Some(format!("replaceAll({text}, ' ', '') != replaceAll(toString({new}), ' ', '')"))
        }
        (
            Integer | Float | Decimal | Date | DateTime | Text | Enum,
            Integer | Float | Decimal | Date | DateTime,
        ) => {
            let number = if from.kind() == Text {
                format!("toFloat64OrNull({text})")
            } else {
                format!("toFloat64({old})")
            };
            let comparable =
                if to.kind() == Float { format!("isFinite({number}) AND ") } else { String::new() };
            // Decimal places are less than 1, and Float64 itself is exact to far more than nine digits.
            let is_narrow = to.kind() == Float && to.name != "Float64";
            let limit = if is_narrow { "1".to_owned() } else { format!("1 + 1e-9 * abs({number})") };
            Some(format!("{comparable}ifNull(abs({number} - toFloat64({new})) < {limit}, 1) = 0"))
        }
        _ => None,
    };
    let blanked = (may_be_null && from.kind() == Text).then(|| format!("isNull({new}) AND isNotNull({old})"));
    changed.into_iter().chain(blanked).chain(loses_digits(old, from, to)).collect()
}

/// The condition for a value that is not the same number or time afterwards. A float counts with its printed digits. Only
/// `Float64` may take the nearest value of a fraction, because no type has more digits.
fn inexact(old: &str, from: &Type, to: &Type) -> Option<String> {
    use Kind::{Date, DateTime, Decimal, Enum, Float, IPv4, Integer, Text};
    let new = converted(old, from, to);
    let (was, is) = (digits(old, from), digits(&new, to));
    Some(match (from.kind(), to.kind()) {
        _ if to.extends(from) => return None,
        // These are compared exactly already.
        (Integer, Integer | Float) | (Date, Date | DateTime) => return None,
        (Float, Integer) => format!("{old} != {new}"),
        (Float, Float) => format!("toFloat64({new}) != {old} AND toString({new}) != toString({old})"),
        (Text, Date | DateTime) => format!(
            "match(toString({old}), '(:[0-9]{{2}}|^-?[0-9]{{5,}})[.][0-9]{{{}}}0*[1-9]')",
            to.scale()?
        ),
        (DateTime, Date) => format!("{was} != trunc({was})"),
        (Decimal | Text | DateTime, Float) if to.name == "Float64" => format!(
            "abs({new}) >= {} AND toInt256({was}) != accurateCastOrNull({new}, 'Int256')",
            1_u64 << f64::MANTISSA_DIGITS
        ),
        (Decimal | Text | DateTime, Float) => {
            format!("{was} != {is} AND toFloat64({old}) != toFloat64({new})")
        }
        (
            Integer | Float | Decimal | Date | DateTime | Text | Enum | IPv4,
            Integer | Float | Decimal | Date | DateTime,
        ) => format!("{was} != {is}"),
        _ if from.name == "Time64" && to.name.starts_with("Time") => {
            format!("{} != {old}", converted(&new, to, from))
        }
        _ => return None,
    })
}

/// The number that a value stands for, such as the seconds of a time. It is NULL beyond 38 digits, and for other text.
fn digits(value: &str, of: &Type) -> String {
    let number = match of.kind() {
        Kind::DateTime if of.name == "DateTime64" => format!("toDecimal128({value}, 9)"),
        Kind::Date | Kind::DateTime | Kind::Enum => format!("toInt64({value})"),
        Kind::IPv4 => format!("toUInt32({value})"),
        _ if of.name == "Bool" => format!("toInt8({value})"),
        _ => value.to_owned(),
    };
    format!("toDecimal256OrNull(toString({number}), 38)")
}

/// The condition for a number with more decimal places than its column. A float counts with its printed digits.
fn loses_digits(old: &str, from: &Type, to: &Type) -> Option<String> {
    let places = to.scale().filter(|_| rounds(from, to))?;
    let number = match (from.kind(), to.kind()) {
        (Kind::Decimal, Kind::Decimal | Kind::Integer) | (Kind::Float, Kind::Integer) => old.to_owned(),
        (Kind::Float | Kind::Text, Kind::Decimal) => format!("toDecimal256OrNull(toString({old}), 38)"),
        _ => return None,
    };
    Some(format!("{number} != trunc({number}, {places})"))
}

fn rounds(from: &Type, to: &Type) -> bool {
    match (from.kind(), to.kind()) {
        // The parser refuses a fraction.
        (Kind::Text, Kind::Integer) => false,
        (_, Kind::Float) => to.name != "Float64" && from.scale() != Some(0),
        (_, Kind::Integer | Kind::Decimal | Kind::DateTime) => {
            from.scale().is_none() || from.scale() > to.scale()
        }
        _ => false,
    }
}
