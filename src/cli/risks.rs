//! The risks that `--accept` can name, as docs/reference/risks.md explains them.

use super::words::{self, Word, sentence};
use clap::builder::{PossibleValue, PossibleValuesParser};

pub fn all() -> Vec<Word> {
    words::of_page(include_str!("../../docs/reference/risks.md")).collect()
}

/// Takes these risks, and gives each its meaning in the help.
pub(super) fn parser(names: &[&'static str]) -> PossibleValuesParser {
    let risks = all().into_iter().filter(|risk| names.contains(&risk.name));
    PossibleValuesParser::new(risks.map(|risk| PossibleValue::new(risk.name).help(sentence(risk.meaning))))
}
