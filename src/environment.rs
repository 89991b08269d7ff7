//! Time and randomness of the real world.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use publication_protocol::authority::Now;
use publication_protocol::driver::ports::Environment;
use publication_protocol::types::identity::Random;
use rustix::time::{ClockId, clock_gettime};
use std::time::{SystemTime, UNIX_EPOCH};

/// The system's clocks and generator.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct System;

#[cfg(target_os = "linux")]
const WITH_SUSPENSION: ClockId = ClockId::Boottime;
/// On macOS this clock goes on while the machine sleeps.
#[cfg(not(target_os = "linux"))]
const WITH_SUSPENSION: ClockId = ClockId::Monotonic;

/// Both clocks (C-12): one that counts suspension, and the wall clock.
pub(crate) fn now() -> Now {
    let boot = clock_gettime(WITH_SUSPENSION);
    let ms = |seconds: i64, nanos: i64| u64::try_from(seconds * 1000 + nanos / 1_000_000).unwrap_or(0);
    let wall = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |d| d.as_millis());
    Now { boot_ms: ms(boot.tv_sec, boot.tv_nsec), wall_ms: u64::try_from(wall).unwrap_or(u64::MAX) }
}

impl Environment for System {
    fn now(&self) -> Now {
        now()
    }

    fn random(&self) -> Random {
        // `rand::random` draws from a generator that is seeded and reseeded by the operating system; tokens must not
        // depend on it, so the bytes come from the operating system itself.
        let mut bytes = [0; 32];
        let mut source = rand::rngs::SysRng;
        if rand::TryRng::try_fill_bytes(&mut source, &mut bytes).is_err() {
            // Without randomness no token is unique: better no operator than a weak one.
            std::process::abort();
        }
        Random(bytes)
    }
}

/// The time in whole seconds, as Kubernetes stores it. A finer time would look like a change at each reconcile.
pub(crate) fn kube_now() -> Time {
    Time(Timestamp::from_second(Timestamp::now().as_second()).unwrap_or(Timestamp::UNIX_EPOCH))
}
