//! Gives each value a form whose hash is the same in both tables exactly if the values are, whatever their two types, and whatever
//! the versions and the time zones of their servers.
//!
//! A direct hash sees only a value's bytes. It serves only where both sides have one type.

use super::states::State;
use publication_protocol::sql::data_type::{Kind, Type};
use publication_protocol::sql::lexer::unquoted;
use publication_protocol::sql::quoting::literal;

/// The hash of NULL. It is not that of any short value.
const NULL: u64 = 0x9e37_79b9_7f4a_7c15;
/// The bytes of these types mean the same on every server. So do those of numbers, dates and times.
const DIRECT: [&str; 5] = ["String", "FixedString", "UUID", "IPv4", "IPv6"];
const SHAPES: [(&str, &str); 6] = [
    ("Point", "Tuple(Float64, Float64)"),
    ("Ring", "Array(Point)"),
    ("LineString", "Array(Point)"),
    ("MultiLineString", "Array(Ring)"),
    ("Polygon", "Array(Ring)"),
    ("MultiPolygon", "Array(Polygon)"),
];

/// The type of a value, and that of the value with which it is compared.
#[derive(Clone, Copy)]
pub(super) struct Types<'a> {
    pub own: &'a str,
    pub other: &'a str,
    /// It is the time zone of the other side's server.
    pub other_zone: &'a str,
    /// It tells the parameters of nested lambdas apart.
    pub depth: usize,
    /// An aggregate state counts with all that it holds, and not only with its result.
    pub with_contents: bool,
}

impl<'a> Types<'a> {
    fn inner(self, own: &'a str, other: &'a str) -> Self {
        Self { own, other, depth: self.depth + 1, ..self }
    }
}

/// Gives what `cityHash64` gets for the value. It is never NULL.
pub(super) fn argument(value: &str, types: Types<'_>) -> String {
    let (own, other) = (parsed(types.own), parsed(types.other));
    let form = common_form(value, &own, &other, types);
    if has_own_types(&own) {
        format!("ifNull(if(isNull({value}), NULL, cityHash64({form})), {NULL})")
    } else if own.nullable || other.nullable || has_own_types(&other) {
        format!("ifNull(cityHash64({form}), {NULL})")
    } else if types.depth == 0 && (own.low_cardinality || other.low_cardinality) {
        // The server then hashes each distinct value once.
        format!("cityHash64({form})")
    } else {
        form
    }
}

/// Gives a value's text for people, with quotes and escapes as in SQL. A value that has types of its own is followed by them.
pub(super) fn shown(value: &str, data_type: &str) -> String {
    let text = format!("substring(toString(tuple({value})), 2, -1)");
    match parsed(data_type) {
        own if has_own_types(&own) => format!("concat({text}, '::', {})", type_of(value, &own)),
        own if own.name == "JSON" => {
            format!("concat({text}, '::', toString(JSONAllPathsWithTypes(assumeNotNull({value}))))")
        }
        _ => text,
    }
}

fn parsed(text: &str) -> Type {
    let shape = SHAPES.iter().find(|(name, _)| *name == text);
    Type::parse(shape.map_or(text, |(_, shape)| shape))
}

/// Whether each value of this type has a type of its own.
fn has_own_types(data_type: &Type) -> bool {
    matches!(data_type.name.as_str(), "Dynamic" | "Variant")
}

fn type_of(value: &str, data_type: &Type) -> String {
    let function = if data_type.name == "Dynamic" { "dynamicType" } else { "variantType" };
    format!("toString({function}({value}))")
}

/// Both sides must take the same branch here, so each condition treats the two types alike.
fn common_form(value: &str, own: &Type, other: &Type, types: Types<'_>) -> String {
    let both = |test: &dyn Fn(&Type) -> bool| test(own) && test(other);
    let is_time = |it: &Type| matches!(it.kind(), Kind::Date | Kind::DateTime);
    let is_narrow =
        |it: &Type| it.kind() == Kind::Integer && !it.name.ends_with("128") && !it.name.ends_with("256");
    let is_direct = |it: &Type| {
        matches!(it.kind(), Kind::Integer | Kind::Decimal | Kind::Enum) || DIRECT.contains(&it.name.as_str())
    };
    let is_same_time = both(&is_time) && own.name == other.name && own.scale() == other.scale();
    if is_same_time || (own.text == other.text && both(&is_direct)) {
        value.to_owned()
    } else if both(&|it| it.kind() == Kind::Float) {
        // The sum turns -0 into 0, as a sparse part does.
        format!("if(isNaN({value}), nan, toFloat64({value}) + 0.)")
    } else if both(&|it| is_narrow(it) && !it.name.starts_with("Int")) {
        format!("toUInt64({value})")
    } else if both(&|it| is_narrow(it) && it.name != "UInt64") {
        format!("toInt64({value})")
    } else if both(&is_time) && !both(&|it| it.kind() == Kind::Date) {
        // A day begins at midnight in the zone of the time with which it is compared.
        let zone = other.zone().cloned().unwrap_or_else(|| literal(types.other_zone));
        format!("toDecimal128(toDateTime64({value}, {}, {zone}), 9)", own.scale().unwrap_or(0))
    } else if both(&|it| it.name == "Map") {
        map(value, own, other, types)
    } else if both(&|it| matches!(it.name.as_str(), "Array" | "Nested")) {
        array(value, own, other, types)
    } else if both(&|it| it.kind() == Kind::Tuple) && own.arguments.len() == other.arguments.len() {
        tuple(value, own, other, types)
    } else if both(&has_own_types) {
        format!("concat({}, ':', toJSONString({value}))", type_of(value, own))
    } else if both(&|it| it.name == "JSON") {
        json(value, own, other)
    } else if let Some(state) = State::of(own) {
        let result = format!("toJSONString({})", state.result(value));
        match state.contents(value).filter(|_| types.with_contents) {
            Some(contents) => format!("cityHash64({contents}, {result})"),
            None => result,
        }
    } else {
        text(value, own, other)
    }
}

fn text(value: &str, own: &Type, other: &Type) -> String {
    match own.name.as_str() {
        // A FixedString is padded with zeros, which its text lacks.
        "FixedString" if other.name == "String" => value.to_owned(),
        "String" if other.name == "FixedString" => {
            let length = other.arguments.join("");
            format!(r"if(length({value}) < {length}, rightPad({value}, {length}, '\0'), {value})")
        }
        "Bool" if matches!(other.kind(), Kind::Integer | Kind::Float | Kind::Decimal) => {
            format!("toString(toUInt8({value}))")
        }
        "IPv4" if other.name == "IPv6" => format!("toString(toIPv6({value}))"),
        // The text of a large float has rounded digits. That of a very small one has an exponent, which an exact number's never has.
        _ if own.kind() == Kind::Float && matches!(other.kind(), Kind::Integer | Kind::Decimal) => {
            let (text, wide) = (format!("toString({value})"), format!("toFloat64({value})"));
            // `toDecimalString` fails beyond 60 digits.
            let is_whole = format!("abs({wide}) < 1e59 AND {wide} = trunc({wide})");
            format!(
                "multiIf({is_whole}, toDecimalString(if({is_whole}, {wide} + 0., 0), 0), \
                 position({text}, 'e') > 0 AND abs({value}) > 1e-20, ifNull(toString(toDecimal256OrNull({text}, 38)), {text}), {text})"
            )
        }
        _ if own.kind() == Kind::Float => format!("toString(if({value} = 0, 0, {value}))"),
        _ => format!("toString({value})"),
    }
}

fn array(value: &str, own: &Type, other: &Type, types: Types<'_>) -> String {
    let (name, items) = (format!("__our_item{}", types.depth), [own.item(), other.item()]);
    let item = argument(&name, types.inner(&items[0], &items[1]));
    if item == name && parsed(&items[0]).kind() != Kind::List {
        return value.to_owned();
    }
    format!("arrayMap({name} -> cityHash64({item}), {value})")
}

/// A sum does not depend on the order of the entries.
fn map(value: &str, own: &Type, other: &Type, types: Types<'_>) -> String {
    let names = ["__our_name", "__our_entry"].map(|name| format!("{name}{}", types.depth));
    let each = names.iter().zip(own.arguments.iter().zip(&other.arguments));
    let each = Vec::from_iter(each.map(|(name, (own, other))| argument(name, types.inner(own, other))));
    format!(
        "arraySum(({}) -> cityHash64({}), mapKeys({value}), mapValues({value}))",
        names.join(", "),
        each.join(", ")
    )
}

/// Elements are paired by name if both tuples have the same names, and otherwise by position.
fn tuple(value: &str, own: &Type, other: &Type, types: Types<'_>) -> String {
    let [mut own, mut other] = [own, other].map(|it| Vec::from_iter(it.elements().into_iter().zip(1..)));
    if own.iter().all(|((name, _), _)| name.is_some() && other.iter().any(|((its, _), _)| its == name)) {
        own.sort_unstable();
        other.sort_unstable();
    }
    let each = own.iter().zip(&other).map(|(((_, own), position), ((_, other), _)): (&(_, usize), _)| {
        format!(", {}", argument(&format!("tupleElement({value}, {position})"), types.inner(own, other)))
    });
    format!("cityHash64(0{})", String::from_iter(each))
}

/// The text of 20.0 is 20, so the type of each path counts too, unless one of the columns declares it.
fn json(value: &str, own: &Type, other: &Type) -> String {
    let declared = own
        .arguments
        .iter()
        .chain(&other.arguments)
        .filter(|it| !it.starts_with("SKIP ") && !it.starts_with("max_dynamic_"));
    let declared = declared.filter_map(|it| publication_protocol::sql::data_type::named(it).0);
    let declared = Vec::from_iter(declared.map(|path| literal(&unquoted(path)))).join(", ");
    // The limits of a nested object follow from those of its column.
    let path_type = if own.text == other.text {
        "__our_type"
    } else {
        r"replaceRegexpAll(__our_type, '(JSON|Dynamic)\\([^()]*\\)', '\\1')"
    };
    let paths = format!("JSONAllPathsWithTypes(assumeNotNull({value}))");
    format!(
        "cityHash64(toJSONString({value}), arraySum((__our_path, __our_type) -> if(has(CAST([{declared}], 'Array(String)'), __our_path), 0, cityHash64(__our_path, {path_type})), \
         mapKeys({paths}), mapValues({paths})))"
    )
}
