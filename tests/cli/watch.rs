//! What `status --watch` draws, and colours: from constructed data, without a terminal.
#![allow(clippy::panic, clippy::unwrap_used)]

use super::support::status_of;
use publication_operator::cli::colour::painted;
use publication_operator::cli::status::changes::{Change, change, heading, seconds};
use publication_operator::cli::status::live::{Size, fitted, frame, left};
use publication_operator::cli::status::screen;
use publication_operator::cli::status::view::{ErrorView, View};
use std::path::Path;
use std::time::Duration;

/// As it is printed where nothing moves.
fn line(after: Duration, before: Option<&View>, now: &View) -> Option<String> {
    change(after, before, now).map(|Change { row, notes }| row + &notes)
}

fn view(name: &str) -> View {
    View::of(&status_of(name))
}

/// One publication through all of it.
fn story() -> Vec<Change> {
    let looks = ["unseen", "waiting", "running", "stuck", "blocked", "succeeded"];
    let mut before = None;
    let mut told = Vec::new();
    for (at, look) in looks.iter().map(|name| view(name)).enumerate() {
        told.extend(change(Duration::from_millis(1_300 * at as u64), before.as_ref(), &look));
        before = Some(look);
    }
    told
}

fn printed() -> String {
    let lines: String = story().into_iter().map(|Change { row, notes }| row + &notes).collect();
    heading() + &lines
}

#[test]
fn running_checks_do_not_look_like_an_error() {
    let (code, message) = ("CHECKS_RUNNING".to_owned(), "1 of 2 have finished".to_owned());
    let checking = View {
        error: Some(ErrorView { code, message, remedy: Some("Wait.".to_owned()), rule: None }),
        ..view("unseen")
    };
    for text in [screen::table(&checking), line(Duration::ZERO, None, &checking).unwrap()] {
        assert!(text.to_lowercase().contains("running the checks"), "{text}");
        assert!(!text.contains("CHECKS_RUNNING") && !text.contains("Wait."), "{text}");
    }
}

#[test]
fn each_change_is_a_line_and_what_stays_is_none() {
    insta::assert_snapshot!("watch_lines", printed());
    for name in ["unseen", "waiting", "running", "stuck", "blocked", "succeeded", "newer"] {
        assert_eq!(line(Duration::ZERO, Some(&view(name)), &view(name)), None, "{name}");
    }
    // Conditions are the operator's own steps; the status at the end has them.
    let mut other = view("running");
    other.conditions.clear();
    assert_eq!(line(Duration::ZERO, Some(&view("running")), &other), None);
}

#[test]
fn only_members_that_changed_are_told_and_never_too_many() {
    let mut now = view("running");
    now.replicas[1].state = "Committed".into();
    let told = line(Duration::ZERO, Some(&view("running")), &now).unwrap();
    assert!(told.contains("replica 2 Committed InProgress") && !told.contains("replica 1"), "{told}");
    let one = now.replicas[0].clone();
    now.replicas =
        (1..=64).map(|n| publication_operator::api::ReplicaStatus { replica: n, ..one.clone() }).collect();
    let told = line(Duration::ZERO, None, &now).unwrap();
    assert!(
        told.contains("replica 4 ") && !told.contains("replica 5 ") && told.contains("60 more"),
        "{told}"
    );
}

#[test]
fn replicas_with_the_same_number_in_two_shards_are_told_apart() {
    let mut before = view("running");
    for (shard, replica) in (1..).zip(&mut before.replicas) {
        (replica.shard, replica.replica) = (Some(shard), 1);
    }
    assert_eq!(line(Duration::ZERO, Some(&before), &before), None);
    let mut now = before.clone();
    now.replicas[1].state = "Committed".into();
    let told = line(Duration::ZERO, Some(&before), &now).unwrap();
    assert!(told.contains("shard 2 replica 1 Committed") && !told.contains("shard 1"), "{told}");
}

#[test]
fn time_is_told_as_people_do() {
    let told = |ms| seconds(Duration::from_millis(ms));
    assert_eq!([told(0), told(1_349), told(99_900)], ["0.0 s", "1.3 s", "99.9 s"]);
    assert_eq!([told(100_000), told(3_600_000)], ["1 m 40 s", "60 m 00 s"]);
}

#[test]
fn a_picture_is_never_larger_than_the_terminal() {
    let status = screen::table(&view("stuck"));
    let story = &story().into_iter().map(|new| new.row).collect::<Vec<_>>();
    for rows in [1, 2, 3, 10, 24, 40, 60] {
        for columns in [1, 20, 80, 200] {
            let lines = fitted(&status, story, "watching", Size { rows, columns });
            assert!(lines.len() < rows.max(2), "{rows} rows: {}", lines.len());
            assert!(lines.iter().all(|line| line.chars().count() <= columns), "{columns} columns");
            assert!("watching".starts_with(lines.last().unwrap().trim_end_matches('…')));
        }
    }
    let everything = Size { rows: usize::MAX, columns: usize::MAX };
    let all = fitted(&status, story, "watching", everything);
    assert!(all.len() > status.lines().count() + story.len(), "{all:?}");
    insta::assert_snapshot!(
        "watch_picture",
        fitted(&status, story, "watching for 7.0 s", Size { rows: 40, columns: 100 }).join("\n")
    );
}

/// Drawn over what was there: from the corner, each line to its end, and nothing below.
#[test]
fn a_picture_wipes_what_it_replaces() {
    let drawn = frame(&["one".to_owned(), "two".to_owned()]);
    assert_eq!(drawn, "\x1b[Hone\x1b[K\r\ntwo\x1b[K\r\n\x1b[J");
    assert_eq!(left("end\n"), "\x1b[H\x1b[Jend\n");
}

fn bare(text: &str) -> String {
    let mut parts = text.split('\x1b');
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| text + part.split_once('m').unwrap().1)
}

#[test]
fn colour_changes_nothing_but_colour() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cli/snapshots");
    let mut seen = 0;
    for file in std::fs::read_dir(folder).unwrap() {
        let text = std::fs::read_to_string(file.unwrap().path()).unwrap();
        assert_eq!(bare(&painted(&text)), text);
        seen += 1;
    }
    assert!(seen > 20);
    for odd in
        ["", "\n", "  ", "  Succeeded", "a  Failed (why)  b", "  Failedly", "# ", "\u{1f600}  Pending\n\n"]
    {
        assert_eq!(bare(&painted(odd)), odd);
    }
}

#[test]
fn words_stand_out_where_they_are_a_cell() {
    let visible = |text: &str| painted(text).replace('\x1b', "^");
    insta::assert_snapshot!("colour_status", visible(&screen::table(&view("blocked"))));
    insta::assert_snapshot!("colour_lines", visible(&printed()));
    assert_eq!(visible("  it Failed there  ok"), "  it Failed there  ok");
    assert_eq!(visible("  BLOCK TARGET_INVALID (B-3)\n"), "  ^[31mBLOCK^[0m TARGET_INVALID (B-3)\n");
    assert_eq!(visible("  outcome  Succeeded"), "  outcome  ^[32mSucceeded^[0m");
}
