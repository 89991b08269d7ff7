//! What is compared of an aggregate state. Equal results do not make equal states: the `uniqExact` of {7} and of {8} are both 1.

use publication_protocol::sql::data_type::{Kind, Type};

/// The result of each of these functions shows all that its state holds. So does that of a bitmap, which is its members.
const SHOWN_BY_RESULT: [&str; 13] = [
    "count",
    "sum",
    "sumWithOverflow",
    "sumMap",
    "sumMappedArrays",
    "sumForEach",
    "minMap",
    "maxMap",
    "groupBitAnd",
    "groupBitOr",
    "groupBitXor",
    "groupArray",
    "groupUniqArray",
];
/// `uniq` and `uniqCombined` store hashes of this size, or of twice that.
const HASH_BYTES: usize = 4;
/// `uniqExact` stores a hash of this size in place of a value that is not a plain number.
const LONG_HASH_BYTES: usize = 16;

/// A type `AggregateFunction(…)`.
pub(super) struct State<'a> {
    /// It has no parameters and no `If`.
    name: &'a str,
    /// These are the types of the function's arguments, without the condition of `If`.
    arguments: Vec<Type>,
    /// A state begins with a flag if any argument is Nullable.
    has_flag: bool,
}

impl<'a> State<'a> {
    pub(super) fn of(data_type: &'a Type) -> Option<Self> {
        // The function may follow the version of its format.
        let mut words = data_type.arguments.iter().skip_while(|it| it.parse::<u32>().is_ok());
        let function = words.next().filter(|_| data_type.name == "AggregateFunction")?;
        let name = function.split('(').next()?;
        let mut arguments = Vec::from_iter(words.map(|it| Type::parse(it)));
        let has_flag = arguments.iter().any(|it| it.nullable);
        if name.ends_with("If") {
            arguments.pop();
        }
        Some(Self { name: name.strip_suffix("If").unwrap_or(name), arguments, has_flag })
    }

    /// Gives what a reader gets from the state.
    pub(super) fn result(&self, value: &str) -> String {
        match self.name {
            "groupBitmap" => format!("arraySort(bitmapToArray({value}))"),
            "groupUniqArray" | "groupUniqArrayArray" => format!("arraySort(finalizeAggregation({value}))"),
            _ => format!("finalizeAggregation({value})"),
        }
    }

    /// Gives a hash that two states of this type share only if they hold the same, or none if [`Self::result`] shows that.
    /// States that hold the same may still have different hashes, if their format depends on the order of their rows.
    pub(super) fn contents(&self, value: &str) -> Option<String> {
        let bytes = format!("toString({value})");
        let is_shown = |name: &str| SHOWN_BY_RESULT.contains(&name);
        Some(match self.name {
            "groupBitmap" => return None,
            name if is_shown(name) || name.strip_suffix("Array").is_some_and(is_shown) => return None,
            "uniq" => set(&bytes, HASH_BYTES),
            "uniqExact" => set(&bytes, self.member_bytes()),
            // The kind 3 is a HyperLogLog, in which the position of each byte counts.
            "uniqCombined" | "uniqCombined64" => format!(
                r"if(position(substring({bytes}, 1, {}), '\x03') > 0, cityHash64({bytes}), {})",
                1 + usize::from(self.has_flag),
                set(&bytes, HASH_BYTES)
            ),
            _ => format!("cityHash64({bytes})"),
        })
    }

    /// The same for all that no rounding changes. An average of floats stores its number of rows after their sum.
    pub(super) fn unrounded_contents(&self, value: &str) -> Option<String> {
        match self.arguments.as_slice() {
            [only] if self.name == "avg" && only.kind() == Kind::Float => {
                let start = 1 + usize::from(self.has_flag) + size_of::<f64>();
                Some(format!("cityHash64(substring(toString({value}), {start}))"))
            }
            _ => self.contents(value),
        }
    }

    fn member_bytes(&self) -> usize {
        let [only] = self.arguments.as_slice() else { return LONG_HASH_BYTES };
        let bits = only.name.trim_start_matches(char::is_alphabetic).parse::<usize>().ok();
        match (only.name.as_str(), only.kind()) {
            ("Bool", _) => 1,
            ("Date", _) => 2,
            ("Date32" | "DateTime" | "IPv4", _) => 4,
            (_, Kind::Integer | Kind::Float | Kind::Enum) => bits.map_or(LONG_HASH_BYTES, |bits| bits / 8),
            _ => LONG_HASH_BYTES,
        }
    }
}

/// A set is stored as a header and then its members, in an order that depends on how it was filled. So it is cut up from its end.
fn set(bytes: &str, member_bytes: usize) -> String {
    format!("cityHash64(arraySort(extractAll(hex(reverse({bytes})), '.{{1,{}}}')))", 2 * member_bytes)
}
