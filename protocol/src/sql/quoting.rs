//! Names and texts as ClickHouse reads them back. Always quoted: a user or a table may be named like a keyword.

/// An identifier in backticks.
pub fn identifier(name: &str) -> String {
    quoted(name, '`')
}

pub fn literal(text: &str) -> String {
    quoted(text, '\'')
}

fn quoted(text: &str, quote: char) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push(quote);
    for c in text.chars() {
        match c {
            '\\' => out.push_str("\\\\"),
            '\0' => out.push_str("\\0"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            c if c == quote => {
                out.push('\\');
                out.push(c);
            }
            c => out.push(c),
        }
    }
    out.push(quote);
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_in_a_name_or_a_text_ends_it() {
        assert_eq!(identifier("a`b'c.d\\"), r"`a\`b'c.d\\`");
        assert_eq!(literal("a`b'c\\\0\n\r\t"), r"'a`b\'c\\\0\n\r\t'");
    }
}
