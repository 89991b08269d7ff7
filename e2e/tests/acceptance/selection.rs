//! Which cases a run plays, and on which server lines. docs/internals/testing.md lists the variables.

use crate::AREAS;
use crate::case::Case;
use publication_e2e::cluster::Lane;

/// With more, `make test` would outgrow its quarter of an hour.
const MOST_BY_DEFAULT: usize = 60;
const LINES: [Lane; 2] = [Lane::V25_8, Lane::V24_8];

enum Scope {
    /// The cases that opted in, on one line.
    Default(Lane),
    /// What the default run leaves out: the other cases, and its own on 24.8.
    Remaining,
    /// Every case, on one line.
    All(Lane),
    /// Every case, on both lines.
    Full,
    /// The cases that can run on servers that are not ours.
    Foreign,
}

pub struct Selection {
    scope: Scope,
    areas: Option<String>,
    filter: Option<String>,
}

impl Selection {
    /// With a `filter` the command line names cases, which then need not have opted in.
    pub fn from_env(external: bool, filter: Option<String>) -> Self {
        let areas = variable("E2E_AREA");
        let scope = if external {
            Scope::Foreign
        } else if Lane::own_binary().is_some() {
            Scope::All(Lane::V25_8)
        } else if let Some(line) = variable("E2E_LINE") {
            let lane = LINES.into_iter().find(|lane| lane.name() == line).expect("E2E_LINE is 25.8 or 24.8");
            if variable("E2E_DEFAULT").is_some() { Scope::Default(lane) } else { Scope::All(lane) }
        } else if variable("E2E_FULL").is_some() {
            Scope::Full
        } else if filter.is_some() || areas.is_some() {
            Scope::All(Lane::V25_8)
        } else if variable("E2E_SHARE").is_some() {
            Scope::Remaining
        } else {
            Scope::Default(Lane::V25_8)
        };
        Self { scope, areas, filter }
    }

    pub fn cases(&self) -> Vec<(Lane, Case)> {
        let all: Vec<Case> = AREAS.iter().flat_map(|(_, cases)| cases.concat()).collect();
        let by_default = all.iter().filter(|case| case.by_default).count();
        assert!(
            by_default <= MOST_BY_DEFAULT,
            "{by_default} cases run by default; the limit is {MOST_BY_DEFAULT}"
        );
        let cases =
            self.areas.as_ref().map_or(all, |areas| areas.split_whitespace().flat_map(cases_of).collect());
        let on_each_line = LINES.into_iter().flat_map(|lane| cases.iter().map(move |case| (lane, *case)));
        let (share, shares) = share();
        on_each_line
            .filter(|(lane, case)| self.includes(*lane, case))
            .skip(share - 1)
            .step_by(shares)
            .collect()
    }

    /// The same for the case files of the area `rebuild`. None of them runs by default, or on servers that are not ours.
    pub fn files<'a, T>(&self, files: &'a [T]) -> Vec<(Lane, &'a T)> {
        let is_in_area =
            self.areas.as_ref().is_none_or(|areas| areas.split_whitespace().any(|it| it == "rebuild"));
        let lanes = match self.scope {
            _ if !is_in_area => Vec::new(),
            Scope::Default(_) | Scope::Foreign => Vec::new(),
            Scope::Remaining => vec![Lane::V25_8],
            Scope::All(line) => vec![line],
            Scope::Full => LINES.to_vec(),
        };
        let on_each_line = lanes.into_iter().flat_map(|lane| files.iter().map(move |file| (lane, file)));
        let (share, shares) = share();
        on_each_line.skip(share - 1).step_by(shares).collect()
    }

    fn includes(&self, lane: Lane, case: &Case) -> bool {
        let is_named = self.filter.as_deref() == Some(case.name);
        if case.long && !is_named && !is_full_run() {
            return false;
        }
        if case.needs.is_some_and(|name| variable(name).is_none()) {
            return false;
        }
        match self.scope {
            Scope::Default(line) => case.by_default && lane == line,
            Scope::Remaining if case.by_default => lane == Lane::V24_8,
            Scope::Remaining => lane == Lane::V25_8,
            Scope::All(line) => lane == line,
            Scope::Full => true,
            Scope::Foreign => case.on_foreign_servers && lane == Lane::V25_8,
        }
    }
}

/// The suite `newer` of `make test-full` plays areas, so it is no full run.
pub fn is_full_run() -> bool {
    variable("E2E_FULL").is_some() && variable("E2E_AREA").is_none()
}

fn cases_of(area: &str) -> Vec<Case> {
    let found = AREAS.iter().find(|(name, _)| *name == area);
    found.unwrap_or_else(|| panic!("E2E_AREA: {area} is no folder of e2e/tests/acceptance")).1.concat()
}

/// `E2E_SHARE=2/4` plays every fourth case, from the second on.
fn share() -> (usize, usize) {
    let Some(text) = variable("E2E_SHARE") else { return (1, 1) };
    let numbers = text.split_once('/').and_then(|(share, of)| Some((share.parse().ok()?, of.parse().ok()?)));
    numbers.filter(|(share, of)| (1..=*of).contains(share)).expect("E2E_SHARE is like 2/4")
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty() && value != "0")
}
