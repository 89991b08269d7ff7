//! SQL for the types that the values in a `JSON` or `Dynamic` column have. ClickHouse converts JSON to another JSON type through its
//! text, so the float 20.0 can become an integer and still print the same.

use publication_protocol::observation::rebuild::Both;
use publication_protocol::sql::data_type::{Type, named};
use publication_protocol::sql::lexer::{Token, tokenize, unquoted};
use publication_protocol::sql::quoting::literal;

/// The types of the values inside `value`, before and after a conversion between these types. Each is SQL for a number that is never
/// NULL. Gives `None` unless the conversion is from one `JSON` or `Dynamic` type to another, at any depth.
pub(super) fn inner_types(value: Both<&str>, data_type: Both<&str>) -> Option<Both<String>> {
    let Both { old: from, new: to } = data_type.map(Type::parse);
    if from.text == to.text || from.name != to.name {
        return None;
    }
    let each = |sql: &dyn Fn(&str) -> String| value.map(sql);
    match to.name.as_str() {
        "Dynamic" => Some(each(&|value| format!("cityHash64(toString(dynamicType({value})))"))),
        "JSON" => {
            let is_dynamic = String::from_iter(
                [&from, &to].into_iter().flat_map(declared).map(|it| format!(" AND NOT {it}")),
            );
            // The type of an array of objects repeats the limits of its column.
            Some(each(&|value| {
                format!(
                    "if(isNull({value}), 0, arraySum(mapValues(mapApply((__our_path, __our_type) -> (__our_path, if(1{is_dynamic}, \
                     cityHash64(__our_path, replaceRegexpAll(__our_type, 'max_[a-z_]+=[0-9]+|[(), ]', '')), 0)), \
                     JSONAllPathsWithTypes(assumeNotNull({value}))))))"
                )
            }))
        }
        "Array" | "Map" => {
            // Each level of lambdas needs its own name, and an inner type has a shorter text.
            let item = format!("__our_typed{}", to.text.len());
            let items = Both { old: from.arguments.last()?.as_str(), new: to.arguments.last()?.as_str() };
            let types = inner_types(Both { old: &item, new: &item }, items)?;
            let list = each(&|value| {
                if to.name == "Map" { format!("mapValues({value})") } else { value.to_owned() }
            });
            let sum = |types: String, list: String| format!("arraySum(arrayMap({item} -> {types}, {list}))");
            Some(Both { old: sum(types.old, list.old), new: sum(types.new, list.new) })
        }
        "Tuple" => {
            let old = from.elements();
            let elements = to.elements().into_iter().enumerate().filter_map(|(new_at, (name, new_type))| {
                let old_at = old.iter().position(|(own, _)| name.is_some() && *own == name).unwrap_or(new_at);
                let element = |value: &str, at: usize| format!("tupleElement({value}, {})", at + 1);
                let (was, is) = (element(value.old, old_at), element(value.new, new_at));
                inner_types(Both { old: &was, new: &is }, Both { old: old.get(old_at)?.1, new: new_type })
            });
            elements.reduce(|all, next| Both {
                old: format!("cityHash64({}, {})", all.old, next.old),
                new: format!("cityHash64({}, {})", all.new, next.new),
            })
        }
        _ => None,
    }
}

/// A condition that holds if this JSON value has objects or mixed values inside an array, and the conversion changes a type in there.
/// No function lists those types. So the value's text must give the same value again, and the new limits must not change that.
pub(super) fn loses_nested_types(value: &str, json: Both<&Type>) -> String {
    let object = format!("assumeNotNull({value})");
    let mut changes = format!("{object} != CAST(toJSONString({object}), {})", literal(&json.old.text));
    if limits(json.old) != limits(json.new) {
        let paths = json.new.arguments.iter().map(String::as_str).filter(|it| !is_limit(it));
        let arguments = Vec::from_iter(limits(json.old).into_iter().chain(paths)).join(", ");
        let with_old_limits =
            if arguments.is_empty() { "JSON".to_owned() } else { format!("JSON({arguments})") };
        let [was, is] = [&with_old_limits, &json.new.text]
            .map(|it| sums_of_bytes(&format!("CAST({object}, {})", literal(it))));
        changes += &format!(" OR {was} != {is}");
    }
    format!("if(isNotNull({value}) AND {}, {changes}, 0)", has_nested_types(&object))
}

/// A condition that holds if this JSON value has objects or mixed values inside an array.
pub(super) fn has_nested_types(json: &str) -> String {
    format!(
        "arrayExists(__our_type -> match(__our_type, 'JSON|Dynamic'), mapValues(JSONAllPathsWithTypes({json})))"
    )
}

fn is_limit(argument: &str) -> bool {
    argument
        .split_once('=')
        .is_some_and(|(name, _)| ["max_dynamic_paths", "max_dynamic_types"].contains(&name.trim()))
}

fn limits(json: &Type) -> Vec<&str> {
    json.arguments.iter().map(String::as_str).filter(|it| is_limit(it)).collect()
}

/// RowBinary has the type of every value. The order of its paths depends on the limits, so only sums of its bytes are comparable.
fn sums_of_bytes(json: &str) -> String {
    // These bytes say "array of JSON", perhaps Nullable, and are followed by the limits and by three empty lists.
    let array_type = literal(r"\x1E\x23?\x30\x00\C{2,4}?\x00{3}");
    let bytes = format!(
        "reinterpret(replaceRegexpAll(formatRow('RowBinary', {json}), {array_type}, ''), 'Array(UInt8)')"
    );
    format!("(arraySum({bytes}), L2SquaredNorm({bytes}))")
}

/// The paths of a JSON type that have a type, without its settings and the paths that it skips.
pub(super) fn typed_paths(json: &Type) -> impl Iterator<Item = (String, &str)> {
    let arguments = json.arguments.iter().filter(|_| json.name == "JSON");
    arguments.filter_map(|argument| match named(argument) {
        (Some(path), data_type) if path != "SKIP" && !data_type.starts_with('=') => {
            Some((unquoted(path), data_type))
        }
        _ => None,
    })
}

/// Conditions on `__our_path` for the paths that a JSON type gives a type to, or skips.
fn declared(json: &Type) -> Vec<String> {
    let typed = typed_paths(json)
        .map(|(path, _)| format!("startsWith(concat(__our_path, '.'), {})", literal(&format!("{path}."))));
    let skipped = json.arguments.iter().filter_map(|argument| {
        let rule = argument.strip_prefix("SKIP ")?;
        Some(match tokenize(rule)?.as_slice() {
            [_, Token::Text(pattern)] => format!("match(__our_path, {})", literal(pattern)),
            _ => format!("startsWith(__our_path, {})", literal(&unquoted(rule))),
        })
    });
    typed.chain(skipped).collect()
}
