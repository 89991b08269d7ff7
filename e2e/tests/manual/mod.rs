//! Reads the examples of the guides. docs/internals/testing.md describes their markers.

use publication_e2e::paths;
use std::path::PathBuf;

/// A fenced block below an `<!-- example -->` marker.
#[derive(Default)]
pub struct Example {
    pub language: String,
    pub text: String,
    pub needs_shards: bool,
    pub exit_code: i32,
}

impl Example {
    /// Splits a `console` block into its one command and the output that it shows.
    pub fn command_and_output(&self) -> (String, String) {
        let lines = Vec::from_iter(self.text.strip_prefix("$ ").unwrap().lines());
        let last = lines.iter().position(|line| !line.ends_with('\\')).unwrap();
        (lines[..=last].join("\n"), lines[last + 1..].join("\n"))
    }
}

pub fn guides() -> Vec<PathBuf> {
    let entries = paths::root().join("docs/guides").read_dir().unwrap();
    let mut guides = Vec::from_iter(entries.map(|entry| entry.unwrap().path()));
    guides.sort();
    guides
}

pub fn examples(page: &str) -> Vec<Example> {
    page.split("\n<!-- example").skip(1).map(example).collect()
}

fn example(rest: &str) -> Example {
    let (options, rest) = rest.split_once(" -->\n```").unwrap();
    let (block, _) = rest.split_once("\n```").unwrap();
    let (language, text) = block.split_once('\n').unwrap();
    let mut example = Example { language: language.to_owned(), text: text.to_owned(), ..Example::default() };
    for option in options.split([':', ',']).skip(1).map(str::trim) {
        if let Some(code) = option.strip_prefix("exit code ") {
            example.exit_code = code.parse().unwrap();
        } else {
            assert_eq!(option, "two shards", "a marker has an unknown option");
            example.needs_shards = true;
        }
    }
    example
}

/// Says whether a page shows this output. `…` stands for any text, and all white space is alike.
pub fn shows(shown: &str, output: &str) -> bool {
    // Each word gets its own two spaces, so that `10 …` does not match `100`, and `…` can stand for nothing.
    let spaced = |text: &str| String::from_iter(text.split_whitespace().flat_map(|word| [" ", word, " "]));
    let (shown, output) = (spaced(shown).replace(" … ", "…"), spaced(output));
    let pieces = Vec::from_iter(shown.split('…'));
    let [first, middle @ .., last] = pieces.as_slice() else { return shown == output };
    let mut rest = output.strip_prefix(*first);
    for piece in middle {
        rest = rest.and_then(|text| text.split_once(*piece)).map(|(_, after)| after);
    }
    rest.is_some_and(|text| text.ends_with(*last))
}

#[test]
fn a_page_may_leave_out_only_what_it_marks() {
    let output = "Loading orders_1f.\nrows\t100\nDone.\n";
    for shown in ["Loading orders_….\nrows  100\nDone.", "…\nrows 100\n…\nDone.\n…"] {
        assert!(shows(shown, output), "{shown}");
    }
    for shown in ["", "rows 100\n…", "…\nrows 100", "…\nrows 10\n…", "…\nDone.\n…\nrows 100\n…"]
    {
        assert!(!shows(shown, output), "{shown}");
    }
}
