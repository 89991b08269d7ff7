//! Column types, as a server prints them, and which of them holds the values of another.

use super::lexer::{Token, lex, outer_parts, split_arguments};

/// No valid type has so many wrappers directly inside each other. This bounds the recursion.
const WRAPPERS_MAX: usize = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Integer,
    Float,
    Decimal,
    Date,
    DateTime,
    Text,
    Enum,
    IPv4,
    List,
    Tuple,
    Other,
}

/// A type without the wrappers that do not change its values.
#[derive(Debug, Default)]
pub struct Type {
    pub text: String,
    pub name: String,
    pub arguments: Vec<String>,
    pub nullable: bool,
    pub low_cardinality: bool,
    /// The function of a SimpleAggregateFunction.
    pub aggregate: Option<String>,
}

impl Type {
    pub fn parse(text: &str) -> Self {
        Self::inside_wrappers(text, 0)
    }

    fn inside_wrappers(text: &str, wrappers: usize) -> Self {
        let unwrapped = |inner: &str| Self::inside_wrappers(inner, wrappers + 1);
        let (name, rest) = text.split_at(text.find(['(', ' ']).unwrap_or(text.len()));
        let (arguments, _) = split_arguments(rest).unwrap_or_default();
        match (name, arguments.as_slice()) {
            _ if wrappers == WRAPPERS_MAX => Self { text: text.to_owned(), ..Self::default() },
            ("Nullable", [inner]) => Self { nullable: true, ..unwrapped(inner) },
            ("LowCardinality", [inner]) => Self { low_cardinality: true, ..unwrapped(inner) },
            ("SimpleAggregateFunction", [function, inner]) => {
                Self { aggregate: Some(function.clone()), ..unwrapped(inner) }
            }
            _ => Self { text: text.to_owned(), name: name.to_owned(), arguments, ..Self::default() },
        }
    }

    /// Whether every value of `narrow` is one of this type too.
    pub fn holds(&self, narrow: &Self) -> bool {
        let is_same = self.plain_tokens() == narrow.plain_tokens();
        if self.aggregate.is_some() || narrow.aggregate.is_some() {
            // With another type or function, merges give other results.
            return is_same && self.aggregate == narrow.aggregate && self.nullable == narrow.nullable;
        }
        (self.nullable || !narrow.nullable) && (is_same || self.extends(narrow))
    }

    /// Whether this is a type of the same family with at least the range of `narrow`. NULL does not count.
    pub fn extends(&self, narrow: &Self) -> bool {
        let bits = |it: &Self| it.name.trim_start_matches(char::is_alphabetic).parse::<u32>().ok();
        let whole_digits = |it: &Self| it.arguments.first()?.parse::<u32>().ok()?.checked_sub(it.scale()?);
        let has_more_bits = bits(narrow).is_some() && bits(self) > bits(narrow);
        let has_the_places = self.scale() >= narrow.scale();
        match self.kind() {
            kind if kind != narrow.kind() => false,
            Kind::Integer => {
                has_more_bits && (self.name.starts_with("Int") || narrow.name.starts_with("UInt"))
            }
            Kind::Float => has_more_bits,
            Kind::Decimal => has_the_places && whole_digits(self) >= whole_digits(narrow),
            Kind::Date => self.name == "Date32",
            Kind::DateTime => self.name == "DateTime64" && has_the_places && self.zone() == narrow.zone(),
            Kind::Enum => narrow.arguments.iter().all(|value| self.arguments.contains(value)),
            _ => self.name == "Array" && narrow.name == "Array" && type_holds(&self.item(), &narrow.item()),
        }
    }

    /// LowCardinality changes no value inside a Map or a Tuple either.
    fn plain_tokens(&self) -> Vec<Token> {
        let mut tokens = lex(&self.text);
        tokens.retain(|token| !matches!(token, Token::Symbol('(' | ')')) && !token.is_word("LowCardinality"));
        tokens
    }

    /// The time zone that a DateTime names, as a literal.
    pub fn zone(&self) -> Option<&String> {
        self.arguments.last().filter(|zone| zone.starts_with('\''))
    }

    pub fn kind(&self) -> Kind {
        match self.name.trim_end_matches(|c: char| c.is_ascii_digit()) {
            "Int" | "UInt" | "Bool" => Kind::Integer,
            "Float" | "BFloat" => Kind::Float,
            "Decimal" => Kind::Decimal,
            "Date" => Kind::Date,
            "DateTime" => Kind::DateTime,
            "String" | "FixedString" | "Dynamic" | "Variant" => Kind::Text,
            "Enum" => Kind::Enum,
            "IPv" if self.name == "IPv4" => Kind::IPv4,
            "Array" | "Map" | "Nested" => Kind::List,
            "Tuple" => Kind::Tuple,
            _ => Kind::Other,
        }
    }

    /// The decimal places that it stores, if their number is fixed.
    pub fn scale(&self) -> Option<u32> {
        match self.kind() {
            Kind::Float | Kind::Text => None,
            Kind::Decimal => self.arguments.last()?.parse().ok(),
            _ if self.name == "DateTime64" => self.arguments.first()?.parse().ok(),
            _ => Some(0),
        }
    }

    /// The type of a list's items.
    pub fn item(&self) -> String {
        let arguments = self.arguments.join(", ");
        if self.name == "Array" { arguments } else { format!("Tuple({arguments})") }
    }

    /// Of a tuple: the name, if it has one, and the type of each element.
    pub fn elements(&self) -> Vec<(Option<&str>, &str)> {
        self.arguments.iter().map(|element| named(element)).collect()
    }
}

/// The name, if there is one, and the rest of a column or of an element of a tuple.
pub fn named(element: &str) -> (Option<&str>, &str) {
    match outer_parts(element).as_slice() {
        [name, next, ..] if !element[next.start..].starts_with('(') => {
            (Some(&element[name.clone()]), &element[next.start..])
        }
        _ => (None, element),
    }
}

pub(crate) fn type_holds(wide: &str, narrow: &str) -> bool {
    Type::parse(wide).holds(&Type::parse(narrow))
}

#[cfg(test)]
mod tests {
    use super::{Kind, Type, type_holds};

    #[test]
    fn a_type_holds_another_only_with_all_of_its_values() {
        for (wide, narrow, expected) in [
            ("Array ( Nullable ( Int16 ) )", "Array(UInt8)", true),
            ("Array(Int16)", "Array(Nullable(UInt8))", false),
            ("Map(String, UInt8)", "Map(LowCardinality(String), UInt8)", true),
            ("Enum16('a' = 1)", "Enum8('a' = 1)", true),
            ("DateTime64(3, 'UTC')", "DateTime('UTC')", true),
            ("DateTime64(3)", "DateTime('UTC')", false),
            ("SimpleAggregateFunction(max, UInt8)", "SimpleAggregateFunction(min, UInt8)", false),
        ] {
            assert_eq!(type_holds(wide, narrow), expected, "{wide} and {narrow}");
        }
    }

    /// The author of a query writes the types of its parameters.
    #[test]
    fn endless_wrappers_make_an_unknown_type() {
        let text = "Nullable(".repeat(20_000) + "UInt8" + &")".repeat(20_000);
        assert_eq!(Type::parse(&text).kind(), Kind::Other);
        let deepest = Type::parse("SimpleAggregateFunction(any, LowCardinality(Nullable(UInt8)))");
        assert_eq!(deepest.kind(), Kind::Integer);
    }
}
