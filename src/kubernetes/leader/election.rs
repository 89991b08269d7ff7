//! Decides who leads, as one process sees it: pure, on a clock of its own that only goes forward.
//!
//! Times of other machines are never compared: another one's lease runs from the moment at which *we* saw its record
//! change. What we write ourselves counts from before it was sent, and for less than a lease: so a holder gives up
//! before anybody else may begin. Nothing of the protocol rests on it.

/// However long a lease is, one that was given back is taken within this.
const RETRY_MS_MAX: u64 = 2_000;
pub(crate) const DEFAULT_LEASE_SECONDS: u32 = 15;
/// If a leader dies while it has paused inserts, they stay paused until its lease ends.
const LEASE_IN_A_PAUSE_MS: u64 = 5_000;

/// How long things last.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Timing {
    /// What a holder promises to others.
    pub(crate) lease_ms: u64,
    /// Without an acknowledged renewal for so long, a holder gives up.
    pub(crate) renew_ms: u64,
    /// Between two attempts.
    pub(crate) retry_ms: u64,
}

impl Timing {
    /// In the proportions of Kubernetes' own components: 15, 10 and 2.
    pub(crate) fn of_lease(seconds: u32) -> Self {
        Self::of_ms(u64::from(seconds) * 1000)
    }

    fn of_ms(lease_ms: u64) -> Self {
        Self { lease_ms, renew_ms: lease_ms * 2 / 3, retry_ms: (lease_ms * 2 / 15).min(RETRY_MS_MAX) }
    }

    /// Whoever has raised the lease has an API server that needs it, so that one stays.
    fn in_a_pause(self) -> Self {
        let is_raised = self.lease_ms > Self::of_lease(DEFAULT_LEASE_SECONDS).lease_ms;
        if is_raised { self } else { Self::of_ms(self.lease_ms.min(LEASE_IN_A_PAUSE_MS)) }
    }
}

/// A Lease as the API server shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Seen {
    /// Writes go over this version only.
    pub(crate) version: String,
    /// None: released, or never held.
    pub(crate) holder: Option<String>,
    /// When it was renewed, by its holder's clock: compared with itself only, as a mark of change.
    pub(crate) mark: String,
    /// What its holder promised.
    pub(crate) lease_ms: Option<u64>,
    /// Hand-overs so far.
    pub(crate) transitions: i32,
}

/// What is to be done next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Next {
    Wait {
        ms: u64,
    },
    Read,
    Create,
    /// Over this version; `transitions` counts this hand-over, if it is one.
    Write {
        over: String,
        transitions: i32,
        renews: bool,
    },
    /// The lease ran out, or another one holds it.
    Lost,
}

#[derive(Debug, Clone)]
enum Known {
    Nothing,
    Absent,
    Present(Seen),
}

/// One candidate.
#[derive(Debug)]
pub(crate) struct Election {
    me: String,
    usual: Timing,
    /// The next write promises this.
    timing: Timing,
    known: Known,
    /// The record that was seen last, and since when it is as it is.
    unchanged: Option<(Option<String>, String, u64)>,
    next_at: u64,
    until: Option<u64>,
    ousted: bool,
}

impl Election {
    pub(crate) fn new(me: String, timing: Timing) -> Self {
        Self {
            me,
            usual: timing,
            timing,
            known: Known::Nothing,
            unchanged: None,
            next_at: 0,
            until: None,
            ousted: false,
        }
    }

    pub(crate) fn timing(&self) -> Timing {
        self.timing
    }

    /// Changes the lease that the next write promises, and makes that write due. Others may act on a shorter lease even if its answer
    /// is lost, so our term is cut first. A longer one counts only once it is acknowledged.
    pub(crate) fn follow_pause(&mut self, now: u64, is_paused: bool) {
        let wanted = if is_paused { self.usual.in_a_pause() } else { self.usual };
        if wanted != self.timing {
            (self.timing, self.next_at) = (wanted, now);
            self.until = self.until.map(|until| until.min(now.saturating_add(wanted.renew_ms)));
        }
    }

    /// The end of our term, unless it is renewed; none = we do not lead.
    pub(crate) fn until(&self) -> Option<u64> {
        self.until
    }

    pub(crate) fn next(&self, now: u64) -> Next {
        if self.ousted || self.until.is_some_and(|until| now >= until) {
            return Next::Lost;
        }
        if now < self.next_at {
            let wake = self.until.map_or(self.next_at, |until| until.min(self.next_at));
            return Next::Wait { ms: wake - now };
        }
        match &self.known {
            Known::Nothing => Next::Read,
            Known::Absent => Next::Create,
            Known::Present(seen) => {
                let renews = seen.holder.as_deref() == Some(&self.me);
                let transitions = seen.transitions.saturating_add(i32::from(!renews));
                Next::Write { over: seen.version.clone(), transitions, renews }
            }
        }
    }

    /// A read was answered. What may be taken is written at once; else it is read again later.
    pub(crate) fn saw(&mut self, now: u64, found: Option<Seen>) {
        self.next_at = now;
        let Some(seen) = found else {
            self.known = Known::Absent;
            return;
        };
        let since = self.observed(now, &seen);
        let others = seen.holder.as_deref().is_some_and(|holder| holder != self.me);
        let lease = seen.lease_ms.unwrap_or(self.timing.lease_ms);
        if others && self.until.is_some() {
            self.ousted = true;
        } else if others && now < since.saturating_add(lease) {
            self.known = Known::Nothing;
            let retry_ms = self.timing.retry_ms.min(Timing::of_ms(lease).retry_ms);
            self.next_at = now.saturating_add(retry_ms).min(since.saturating_add(lease));
        } else {
            self.known = Known::Present(seen);
        }
    }

    /// A write of ours was acknowledged: only that makes a leader.
    pub(crate) fn wrote(&mut self, asked_at: u64, now: u64, seen: Seen) {
        self.observed(now, &seen);
        self.known = Known::Present(seen);
        self.until = Some(asked_at.saturating_add(self.timing.renew_ms));
        self.next_at = asked_at.saturating_add(self.timing.retry_ms);
    }

    /// Refused, or without an answer. After a conflict a holder looks at once who is there.
    pub(crate) fn failed(&mut self, now: u64, conflict: bool) {
        self.known = Known::Nothing;
        let at_once = conflict && self.until.is_some();
        self.next_at = if at_once { now } else { now.saturating_add(self.timing.retry_ms) };
    }

    /// The version over which our lease can be given back; none = it is not ours as far as we know.
    pub(crate) fn release(&self, now: u64) -> Option<&str> {
        let held = !self.ousted && self.until.is_some_and(|until| now < until);
        match &self.known {
            Known::Present(seen) if held && seen.holder.as_deref() == Some(&self.me) => Some(&seen.version),
            _ => None,
        }
    }

    fn observed(&mut self, now: u64, seen: &Seen) -> u64 {
        match &self.unchanged {
            Some((holder, mark, since)) if *holder == seen.holder && *mark == seen.mark => *since,
            _ => {
                self.unchanged = Some((seen.holder.clone(), seen.mark.clone(), now));
                now
            }
        }
    }
}

#[cfg(test)]
#[path = "election_tests.rs"]
mod tests;
