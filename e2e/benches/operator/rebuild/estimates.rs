//! How well `status.progress.secondsLeft` has predicted the end of the comparison.

use std::time::Duration;

use serde_json::Value;

use crate::figures::Figure;

const IGNORED_FIRST_SHARE: f64 = 0.2;
const IGNORED_LAST_SECONDS: f64 = 10.0;
const GOAL: f64 = 2.0;

/// Times are in seconds since the object was created.
#[derive(Default)]
pub struct Estimates {
    samples: Vec<Sample>,
    compared_at: Option<f64>,
}

struct Sample {
    at: f64,
    seconds_left: Option<f64>,
}

impl Estimates {
    pub fn note(&mut self, elapsed: Duration, status: &Value) {
        let at = elapsed.as_secs_f64();
        if matches!(status["phase"].as_str(), Some("CaughtUp" | "Switching" | "Completed")) {
            self.compared_at = self.compared_at.or(Some(at));
        }
        self.samples.push(Sample { at, seconds_left: status["progress"]["secondsLeft"].as_f64() });
    }

    /// The worst factor in each direction. A run that is too short to judge has no figures.
    pub fn figures(&self, name: &str) -> Vec<Figure> {
        let end = self.compared_at.unwrap_or_default();
        let judged = end * IGNORED_FIRST_SHARE..end - IGNORED_LAST_SECONDS;
        let samples: Vec<&Sample> = self.samples.iter().filter(|it| judged.contains(&it.at)).collect();
        let factors: Vec<f64> =
            samples.iter().filter_map(|it| Some(it.seconds_left?.max(1.0) / (end - it.at))).collect();
        let mut figures = Vec::new();
        if !factors.is_empty() {
            let high = factors.iter().copied().fold(1.0, f64::max);
            let low = factors.iter().copied().fold(1.0, f64::min);
            figures.push(Figure::new(format!("{name}, time left too high"), "times", high).goal(GOAL));
            figures.push(Figure::new(format!("{name}, time left too low"), "times", 1.0 / low).goal(GOAL));
        }
        let missing = samples.len() - factors.len();
        if missing > 0 {
            figures.push(Figure::new(format!("{name}, no estimate"), "samples", missing as f64).goal(0.0));
        }
        figures
    }
}
