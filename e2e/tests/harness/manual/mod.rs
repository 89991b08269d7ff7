//! Reads the blocks of the quickstart and the guides. docs/internals/testing.md describes their markers.

pub mod output;

use publication_e2e::paths;
use std::ops::Range;
use std::path::PathBuf;

/// A fenced block, with the options of its marker.
#[derive(Default)]
pub struct Block {
    pub language: String,
    pub text: String,
    pub needs_shards: bool,
    pub is_awaited: bool,
    pub exit_code: i32,
    /// The lines of the page that are between its fences.
    lines: Range<usize>,
}

impl Block {
    /// Splits a `console` block into its one command and the output that it shows.
    pub fn command_and_output(&self) -> (String, String) {
        let lines = Vec::from_iter(self.text.strip_prefix("$ ").unwrap().lines());
        let last = lines.iter().position(|line| !line.ends_with('\\')).unwrap();
        (lines[..=last].join("\n"), lines[last + 1..].join("\n"))
    }

    fn read_options(&mut self, marker: &str) {
        let Some(options) = marker.strip_prefix("<!-- example: ") else { return };
        for option in options.trim_end_matches(" -->").split(", ") {
            match option {
                "two shards" => self.needs_shards = true,
                "eventually" => self.is_awaited = true,
                _ => {
                    let code = option.strip_prefix("exit code ").expect("a marker has an unknown option");
                    self.exit_code = code.parse().unwrap();
                }
            }
        }
    }
}

pub struct Page {
    pub name: String,
    path: PathBuf,
    lines: Vec<String>,
}

impl Page {
    fn read(path: PathBuf) -> Self {
        let name = path.file_stem().unwrap().to_string_lossy().into_owned();
        let lines = std::fs::read_to_string(&path).unwrap().lines().map(str::to_owned).collect();
        Self { name, path, lines }
    }

    pub fn quickstart() -> Self {
        Self::read(paths::root().join("docs/getting-started/quickstart.md"))
    }

    pub fn guide(name: &str) -> Self {
        Self::read(paths::root().join(format!("docs/guides/{name}.md")))
    }

    /// Leaves out the pages that only keep released links.
    fn guides() -> Vec<Self> {
        let entries = paths::root().join("docs/guides").read_dir().unwrap();
        let mut guides = Vec::from_iter(entries.map(|entry| Self::read(entry.unwrap().path())));
        guides.retain(|guide| !guide.lines[2].starts_with("See "));
        guides.sort_by(|one, other| one.name.cmp(&other.name));
        guides
    }

    /// Gives the guides that `GUIDES` names, in that order, or else all.
    pub fn selected_guides() -> Vec<Self> {
        let Ok(names) = std::env::var("GUIDES") else { return Self::guides() };
        names.split_whitespace().map(Self::guide).collect()
    }

    /// In the quickstart, a block runs unless it is marked.
    pub fn steps(&self) -> Vec<Block> {
        self.blocks(|marker| !marker.starts_with("<!-- not run: "))
    }

    pub fn block_with(&self, text: &str) -> Block {
        self.blocks(|_| true).into_iter().find(|block| block.text.contains(text)).unwrap()
    }

    /// In a guide, a block runs only if it is marked.
    pub fn examples(&self) -> Vec<Block> {
        let is_marker = |line: &str| line.contains("<!-- example");
        let examples = self.blocks(is_marker);
        let markers = self.lines.iter().filter(|line| is_marker(line)).count();
        assert_eq!(examples.len(), markers, "{}: a marker has no unindented block below it", self.name);
        examples
    }

    fn blocks(&self, runs: impl Fn(&str) -> bool) -> Vec<Block> {
        let mut fences = (0..self.lines.len()).filter(|at| self.lines[*at].starts_with("```"));
        let mut blocks = Vec::new();
        while let (Some(open), Some(close)) = (fences.next(), fences.next()) {
            let marker = self.lines[open - 1].as_str();
            if runs(marker) {
                let language = self.lines[open].trim_start_matches('`').to_owned();
                let lines = open + 1..close;
                let text = self.lines[lines.clone()].join("\n");
                let mut block = Block { language, text, lines, ..Block::default() };
                block.read_options(marker);
                blocks.push(block);
            }
        }
        blocks
    }

    pub fn refresh(&mut self, block: &Block, said: &str) {
        output::refresh(&mut self.lines[block.lines.clone()], said);
    }

    pub fn save_if_asked(&self) {
        if std::env::var_os("UPDATE_GUIDES").is_some() {
            std::fs::write(&self.path, self.lines.join("\n") + "\n").unwrap();
        }
    }
}

#[test]
fn every_guide_has_an_example_from_create_table_to_an_output() {
    let guides = Page::guides();
    assert!(!guides.is_empty());
    for guide in guides {
        let examples = guide.examples();
        // This command creates its own tables, and compares their rows.
        if examples.iter().any(|block| block.text.starts_with("$ publication-operator certify ")) {
            continue;
        }
        let mut from_the_table = examples.iter().skip_while(|block| !block.text.contains("CREATE TABLE"));
        assert!(from_the_table.any(|block| block.language == "text"), "{} has none", guide.name);
    }
}
