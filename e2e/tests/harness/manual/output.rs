//! Compares the output that a page shows with a real one.

const UNITS: [&str; 4] = ["s", "B", "KiB", "MiB"];
/// The shortest random id has so many hexadecimal digits.
const ID_LENGTH: usize = 12;

/// Says whether a page shows this output. `…` stands for any text.
pub fn shows(shown: &str, output: &str) -> bool {
    let (shown, output) = (comparable(shown).replace(" … ", "…"), comparable(output));
    let pieces = Vec::from_iter(shown.split('…'));
    let [first, middle @ .., last] = pieces.as_slice() else { return shown == output };
    let mut rest = output.strip_prefix(*first);
    for piece in middle {
        rest = rest.and_then(|text| text.split_once(*piece)).map(|(_, after)| after);
    }
    rest.is_some_and(|text| text.ends_with(*last))
}

/// Replaces each line that is shown in full with the real one. The rows of a query keep their layout.
pub fn refresh(shown: &mut [String], output: &str) {
    let mut rest = output.lines().filter(|line| !line.contains('\t'));
    for line in shown {
        let mut ahead = rest.clone();
        if let Some(real) = ahead.find(|real| comparable(real) == comparable(line)) {
            *line = real.trim_end().to_owned();
            rest = ahead;
        }
    }
}

/// Makes all white space alike, and masks what differs from run to run.
fn comparable(text: &str) -> String {
    let mut words = text.split_whitespace().peekable();
    let mut result = String::new();
    while let Some(word) = words.next() {
        let next = words.peek().copied().unwrap_or_default();
        let word = if varies(word, next) { masked(word) } else { word.to_owned() };
        // Each word gets its own two spaces, so that `10 …` does not match `100`, and `…` can stand for nothing.
        result.extend([" ", word.as_str(), " "]);
    }
    result
}

fn varies(word: &str, next: &str) -> bool {
    let [word, next] = [word, next].map(|it| it.trim_matches(|c: char| c.is_ascii_punctuation()));
    let is_seconds = word.strip_suffix('s').is_some_and(|number| number.parse::<f64>().is_ok());
    let is_time = word.matches(':').count() == 2;
    let has_id = word.split(|c: char| !c.is_ascii_hexdigit()).any(|digits| digits.len() >= ID_LENGTH);
    UNITS.contains(&next) || is_seconds || is_time || has_id
}

/// Keeps the parts of a word that have no digit, such as the table's name before an id.
fn masked(word: &str) -> String {
    let parts = word.split(['_', '-']).map(|part| if part.contains(char::is_numeric) { "#" } else { part });
    Vec::from_iter(parts).join("_")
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

#[test]
fn only_measures_times_and_ids_may_differ() {
    let shown = "orders_32ae59bc6a3a39d8 has 100 rows, 9 KiB, since 2026-12-30T15:59:41Z. Took 3 s.";
    let real = "orders_c95672f53a3ffb27 has 100 rows, 21 KiB, since 2027-01-02T04:00:00Z. Took 0.4 s.";
    assert!(shows(shown, real));
    assert!(!shows(shown, &real.replace("100", "101")));
    assert!(!shows(shown, &real.replace("orders", "events")));

    let mut lines = ["…", shown, "Done …"].map(str::to_owned);
    refresh(&mut lines, &format!("Loading.\n{real}\nDone at last."));
    assert_eq!(lines, ["…", real, "Done …"]);
}
