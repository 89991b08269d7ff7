//! Every relative link in every Markdown file of the repository leads to a file that is there, and to a heading of it.
//! So does every page of the manual that the code, the chart or a CRD names.
#![allow(clippy::unwrap_used)]

use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

#[derive(Default)]
struct Page {
    links: Vec<String>,
    anchors: BTreeSet<String>,
}

/// As GitHub and Gitea write them: words in lower case, joined by hyphens, numbered when they come again.
fn anchor(heading: &str, known: &BTreeSet<String>) -> String {
    let kept = heading.chars().filter(|c| c.is_alphanumeric() || matches!(c, ' ' | '-' | '_'));
    let slug: String = kept.collect::<String>().to_lowercase().replace(' ', "-");
    let numbered = (1..).map(|n| format!("{slug}-{n}"));
    std::iter::once(slug.clone()).chain(numbered).find(|anchor| !known.contains(anchor)).unwrap()
}

fn page(text: &str) -> Page {
    let (mut page, mut heading) = (Page::default(), None::<String>);
    for event in Parser::new_ext(text, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) => {
                page.links.push(dest_url.into_string());
            }
            Event::Start(Tag::Heading { .. }) => heading = Some(String::new()),
            Event::Text(part) | Event::Code(part) => {
                if let Some(heading) = &mut heading {
                    heading.push_str(&part);
                }
            }
            Event::End(TagEnd::Heading(_)) => {
                let anchor = anchor(&heading.take().unwrap(), &page.anchors);
                page.anchors.insert(anchor);
            }
            _ => {}
        }
    }
    page
}

/// All of the tree, without what is built or fetched.
fn markdown(folder: &Path, found: &mut BTreeMap<PathBuf, Page>) {
    for entry in folder.read_dir().unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        if name.starts_with('.') || name == "target" {
            continue;
        }
        if path.is_dir() {
            markdown(&path, found);
        } else if name.ends_with(".md") {
            let text = std::fs::read_to_string(&path).unwrap();
            found.insert(path.canonicalize().unwrap(), page(&text));
        }
    }
}

#[test]
fn every_relative_link_leads_to_a_file_and_its_heading() {
    let mut pages = BTreeMap::new();
    markdown(Path::new(env!("CARGO_MANIFEST_DIR")), &mut pages);
    let (mut seen, mut broken) = (0, Vec::new());
    for (path, page) in &pages {
        for link in page.links.iter().filter(|link| !link.contains("://")) {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            // `join` with nothing adds a slash, which no file has.
            let target = if file.is_empty() { path.clone() } else { path.parent().unwrap().join(file) };
            let there = target.canonicalize().is_ok_and(|target| {
                anchor.is_empty() || pages.get(&target).is_some_and(|page| page.anchors.contains(anchor))
            });
            if !there {
                broken.push(format!("{}: {link}", path.display()));
            }
            seen += 1;
        }
    }
    assert!(broken.is_empty(), "links that lead nowhere: {broken:#?}");
    assert!(seen > 100, "found only {seen} links");
}

/// Each `docs/….md` in a text, with its anchor, which may be empty.
fn named_pages(text: &str) -> Vec<(&str, &str)> {
    let ends_path = |c: char| !c.is_ascii_alphanumeric() && !"/._-#".contains(c);
    let mut named = Vec::new();
    for (start, _) in text.match_indices("docs/") {
        let link = text[start..].split(ends_path).next().unwrap().trim_end_matches('.');
        let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
        if file.ends_with(".md") {
            named.push((file, anchor));
        }
    }
    named
}

#[test]
fn every_page_that_the_product_names_exists_with_its_heading() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut paths = Vec::from(["src", "protocol/src", "charts", "config", "crds"].map(|it| root.join(it)));
    let (mut seen, mut broken) = (0, Vec::new());
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
            continue;
        }
        let bytes = std::fs::read(&path).unwrap();
        let source = String::from_utf8_lossy(&bytes);
        for (file, anchor) in named_pages(&source) {
            let found = std::fs::read_to_string(root.join(file));
            if !found.is_ok_and(|text| anchor.is_empty() || page(&text).anchors.contains(anchor)) {
                broken.push(format!("{}: {file} {anchor}", path.display()));
            }
            seen += 1;
        }
    }
    assert!(broken.is_empty(), "pages or headings that do not exist: {broken:#?}");
    assert!(seen > 50, "found only {seen} pages");
}
