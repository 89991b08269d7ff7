//! The lexer. No other code knows where a quote or a comment ends.

use std::collections::BTreeMap;
use std::ops::Range;
use std::str::Chars;

/// One lexical token of formatted ClickHouse SQL.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Token {
    /// A bare word: keyword or unquoted identifier.
    Word(String),
    /// An identifier in backticks or double quotes, unescaped.
    Quoted(String),
    /// A string literal, unescaped.
    Text(String),
    /// A number, as written.
    Number(String),
    /// Any other single character.
    Symbol(char),
}

impl Token {
    /// A word, as keywords are: whatever its case.
    pub(crate) fn is_word(&self, word: &str) -> bool {
        matches!(self, Self::Word(w) if w.eq_ignore_ascii_case(word))
    }
}

/// Who wrote a text.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Author {
    /// It quotes every unusual name. Stored digests depend on these tokens.
    Server,
    /// A bare name may begin with a digit or contain `$`, so a number is a word too. There may be heredocs and `#` comments.
    Person,
}

pub(super) struct Lexeme {
    /// None for a quote or a comment that never ends.
    pub(super) token: Option<Token>,
    pub(super) span: Range<usize>,
}

/// Splits a text into tokens, without comments; `None` when a quote or comment never ends.
pub fn tokenize(text: &str) -> Option<Vec<Token>> {
    lexemes(text, Author::Server).into_iter().map(|lexeme| lexeme.token).collect()
}

/// The same tokens, each with its place in the text.
pub fn spanned(text: &str) -> Vec<(Token, Range<usize>)> {
    lexemes(text, Author::Server).into_iter().filter_map(|it| Some((it.token?, it.span))).collect()
}

/// The tokens of a text that a person wrote, which may be cut off anywhere.
pub(crate) fn lex(text: &str) -> Vec<Token> {
    lexemes(text, Author::Person).into_iter().filter_map(|lexeme| lexeme.token).collect()
}

/// Whether an expression has this name, outside of its literals and comments.
pub fn has_name(expression: &str, name: &str) -> bool {
    lex(expression).iter().any(|token| matches!(token, Token::Word(it) | Token::Quoted(it) if it == name))
}

/// The name that a word or a quoted identifier stands for.
pub fn unquoted(name: &str) -> String {
    match lex(name).as_slice() {
        [Token::Quoted(inside)] => inside.clone(),
        _ => name.to_owned(),
    }
}

/// Quotes the bare names that have a `$`, as a server would. Only then does [`tokenize`] take each for one name.
pub(crate) fn quote_dollar_names(text: &str) -> String {
    let mut quoted = text.to_owned();
    for Lexeme { token, span } in lexemes(text, Author::Person).into_iter().rev() {
        if let Some(Token::Word(name)) = token
            && name.contains('$')
        {
            quoted.replace_range(span, &super::quoting::identifier(&name));
        }
    }
    quoted
}

/// Where the tokens are. A bracket and its content are one part.
pub fn outer_parts(text: &str) -> Vec<Range<usize>> {
    let mut parts: Vec<Range<usize>> = Vec::new();
    let mut depth = 0_usize;
    for Lexeme { token, span } in lexemes(text, Author::Person) {
        match parts.last_mut() {
            Some(bracket) if depth > 0 => bracket.end = span.end,
            _ => parts.push(span),
        }
        match token {
            Some(Token::Symbol('(' | '[' | '{')) => depth += 1,
            Some(Token::Symbol(')' | ']' | '}')) => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    parts
}

/// The text from its first parenthesis on, not counting those in quotes.
pub fn from_first_bracket(text: &str) -> Option<&str> {
    outer_parts(text).into_iter().map(|part| &text[part.start..]).find(|rest| rest.starts_with('('))
}

/// The items in the parentheses that begin the text, each as it is written, and what follows them.
pub fn split_arguments(text: &str) -> Option<(Vec<String>, &str)> {
    let bracket = outer_parts(text).into_iter().next()?;
    let list = text[bracket.clone()].strip_prefix('(')?.strip_suffix(')')?;
    let parts = outer_parts(list);
    let items = parts.split(|part| &list[part.clone()] == ",");
    let items = items.filter_map(|item| Some(list[item.first()?.start..item.last()?.end].to_owned()));
    Some((items.collect(), &text[bracket.end..]))
}

/// The text in parentheses. None if it would end them early, or not let them end.
pub fn bracketed(text: &str) -> Option<String> {
    // A final comment ends with its line.
    ["", "\n"].into_iter().map(|end| format!("({text}{end})")).find(|whole| {
        outer_parts(&format!("{whole} x")) == [0..whole.len(), whole.len() + 1..whole.len() + 2]
    })
}

/// The content, if the text is one pair of parentheses.
pub(crate) fn inside(text: &str) -> Option<&str> {
    text.trim().strip_prefix('(')?.strip_suffix(')').filter(|content| bracketed(content).is_some())
}

pub(super) fn lexemes(text: &str, author: Author) -> Vec<Lexeme> {
    let mut all = Vec::new();
    let tags = if author == Author::Person { last_tags(text) } else { BTreeMap::new() };
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        if let Some(length) = comment_length(rest, author) {
            rest = rest[length..].trim_start();
            continue;
        }
        let start = text.len() - rest.len();
        let (token, length) = heredoc(rest, &tags).or_else(|| first_token(rest, author)).unzip();
        let end = length.map_or(text.len(), |length| start + length);
        all.push(Lexeme { token, span: start..end });
        rest = text[end..].trim_start();
    }
    all
}

/// None unless the text begins with a comment that ends. Block comments nest.
fn comment_length(text: &str, author: Author) -> Option<usize> {
    match text.get(..2)? {
        "--" | "//" => text.lines().next().map(str::len),
        "# " | "#!" if author == Author::Person => text.lines().next().map(str::len),
        "/*" => {
            let mut length = 2;
            let mut depth = 1;
            while depth > 0 {
                let (step, change) = match text.as_bytes().get(length..length + 2)? {
                    b"/*" => (2, 1),
                    b"*/" => (2, -1),
                    _ => (1, 0),
                };
                length += step;
                depth += change;
            }
            Some(length)
        }
        _ => None,
    }
}

/// The token that begins the text, and its length.
fn first_token(text: &str, author: Author) -> Option<(Token, usize)> {
    let in_word = |c: char| c.is_alphanumeric() || c == '_' || (c == '$' && author == Author::Person);
    let mut rest = text.chars();
    match rest.next()? {
        quote @ ('`' | '"' | '\'') => {
            let kind = if quote == '\'' { Token::Text } else { Token::Quoted };
            Some((kind(quoted(&mut rest, quote)?), text.len() - rest.as_str().len()))
        }
        '0'..='9' if author == Author::Server => {
            let number = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '.').next()?;
            Some((Token::Number(number.to_owned()), number.len()))
        }
        first if in_word(first) => {
            let word = text.split(|c| !in_word(c)).next()?;
            Some((Token::Word(word.to_owned()), word.len()))
        }
        '/' if text.starts_with("/*") => None,
        symbol => Some((Token::Symbol(symbol), symbol.len_utf8())),
    }
}

/// Gives each `$tag$` of the text, and how far before the end it last begins. So no search for a closing tag is in vain.
fn last_tags(text: &str) -> BTreeMap<&str, usize> {
    let mut tags = BTreeMap::new();
    tags.extend(
        text.match_indices('$').filter_map(|(at, _)| Some((first_tag(&text[at..])?, text.len() - at))),
    );
    tags
}

fn first_tag(text: &str) -> Option<&str> {
    let name = text.strip_prefix('$')?.split(|c: char| !c.is_alphanumeric() && c != '_').next()?;
    text.get(..name.len() + 2).filter(|tag| tag.ends_with('$'))
}

/// `$tag$…$tag$`, if the text begins with it.
fn heredoc(text: &str, last_tags: &BTreeMap<&str, usize>) -> Option<(Token, usize)> {
    let (tag, rest) = text.split_at(first_tag(text)?.len());
    last_tags.get(tag).filter(|before_the_end| **before_the_end <= rest.len())?;
    let (content, _) = rest.split_once(tag)?;
    Some((Token::Text(content.to_owned()), content.len() + 2 * tag.len()))
}

/// The inside of a quoted token: backslash escapes, and the quote doubled.
pub(crate) fn quoted(rest: &mut Chars<'_>, quote: char) -> Option<String> {
    let mut inside = String::new();
    loop {
        inside.push(match rest.next()? {
            '\\' => match rest.next()? {
                'n' => '\n',
                't' => '\t',
                'r' => '\r',
                '0' => '\0',
                'b' => '\u{8}',
                'f' => '\u{c}',
                'a' => '\u{7}',
                'v' => '\u{b}',
                'e' => '\u{1b}',
                other => other,
            },
            c if c != quote => c,
            _ if rest.as_str().starts_with(quote) => rest.next()?,
            _ => return Some(inside),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::parse::fingerprint;

    // proves: A-4
    #[test]
    fn an_expression_stays_inside_its_brackets() {
        assert_eq!(bracketed("a, f(')')").as_deref(), Some("(a, f(')'))"));
        assert_eq!(bracketed("a -- why").as_deref(), Some("(a -- why\n)"));
        for text in ["a) TTL (b", "f(a", "a)", "'a", "a) --"] {
            assert_eq!(bracketed(text), None, "{text}");
        }
    }

    #[test]
    fn printed_text_keeps_the_tokens_of_stored_digests() {
        let tokens = tokenize(r"t.1.a_b - 1e-7 / `ä``b` 'it\'s'").unwrap();
        assert_eq!(fingerprint(&tokens), "w1:ts.n3:1.aw2:_bs-n2:1es-n1:7s/w4:ä`bt4:it's");
    }

    #[test]
    fn every_reader_skips_the_same_comments() {
        let text = "a /* ( /* ' */ */ // '\n-- (\r\né";
        assert_eq!(tokenize(text), tokenize("a é"));
        assert_eq!(lex(text), lex("a é"));
        assert_eq!(outer_parts(text), [0..1, text.len() - 2..text.len()]);
    }

    #[test]
    fn a_person_may_write_odd_names_and_stop_anywhere() {
        assert_eq!(fingerprint(&lex("1db.t$ $x$'$x$ # no\n'cut")), "w3:1dbs.w2:t$t1:'");
        assert_eq!(["'cut", "/* cut"].map(tokenize), [None, None]);
    }

    /// In quadratic time, each text would take many minutes.
    #[test]
    fn many_tags_of_heredocs_are_read_in_one_pass() {
        let unclosed = String::from_iter((0..200_000).map(|tag| format!("${tag}$ ")));
        assert_eq!(lex(&unclosed).len(), 200_000);
        assert_eq!(lex(&"$".repeat(800_000)), vec![Token::Text(String::new()); 200_000]);
    }
}
