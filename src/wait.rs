//! Paces a command that asks again until something holds or its time is over.

use std::time::Duration;
use tokio::time::{Instant, sleep};

/// A wait begins when it is created. A limit never cuts a question short, because it counts only between two of them.
pub(crate) struct Wait {
    begun: Instant,
    pause: Duration,
    longest: Duration,
}

impl Wait {
    pub(crate) fn every_ms(ms: u64) -> Self {
        let pause = Duration::from_millis(ms);
        Self { begun: Instant::now(), pause, longest: pause }
    }

    /// Makes each pause a quarter longer than the last, up to this length.
    pub(crate) fn slowing_to(self, longest: Duration) -> Self {
        Self { longest, ..self }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.begun.elapsed()
    }

    pub(crate) async fn pause(&mut self) {
        sleep(self.pause).await;
        self.pause = (self.pause * 5 / 4).min(self.longest);
    }

    /// It is true at once if the wait has lasted longer than `limit`. Otherwise it pauses until the next question.
    pub(crate) async fn times_out(&mut self, limit: Duration) -> bool {
        let is_over = self.elapsed() > limit;
        if !is_over {
            self.pause().await;
        }
        is_over
    }
}
