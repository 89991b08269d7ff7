//! Cases that report their seconds, and why they failed, as soon as they end. The runner gives reasons only after the last case.

use libtest_mimic::Trial;
use std::time::Instant;

use crate::Result;

/// `engine` is the server version. tools/test reads the line that this prints.
pub fn timed(engine: &str, name: &str, play: impl FnOnce() -> Result<()> + Send + 'static) -> Trial {
    let label = format!("[{engine}] {name}");
    let run = move || {
        let started = Instant::now();
        let outcome = play();
        let reason = outcome.as_ref().err().map(|error| format!(" and failed: {error}")).unwrap_or_default();
        println!("case {label} took {:.1} s{reason}", started.elapsed().as_secs_f64());
        Ok(outcome?)
    };
    Trial::test(name, run).with_kind(engine)
}
