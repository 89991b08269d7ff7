use super::*;

const TIMING: Timing = Timing { lease_ms: 15_000, renew_ms: 10_000, retry_ms: 2_000 };

fn seen(version: u64, holder: &str, mark: &str) -> Seen {
    let holder = (!holder.is_empty()).then(|| holder.to_owned());
    Seen {
        version: version.to_string(),
        holder,
        mark: mark.to_owned(),
        lease_ms: Some(15_000),
        transitions: 0,
    }
}

fn candidate() -> Election {
    Election::new("me".to_owned(), TIMING)
}

fn leader(at: u64) -> Election {
    let mut me = candidate();
    me.saw(at, None);
    assert_eq!(me.next(at), Next::Create);
    me.wrote(at, at, seen(1, "me", "a"));
    me
}

#[test]
fn the_proportions_are_those_of_kubernetes() {
    assert_eq!(Timing::of_lease(15), TIMING);
}

#[test]
fn a_lease_runs_from_when_its_record_was_last_seen_to_change() {
    let mut me = candidate();
    assert_eq!(me.next(100), Next::Read);
    // The holder's clock is years off: its marks are only told apart.
    me.saw(100, Some(seen(1, "other", "1999")));
    assert_eq!(me.next(100), Next::Wait { ms: 2_000 });
    me.saw(15_000, Some(seen(2, "other", "1998")));
    me.saw(29_999, Some(seen(2, "other", "1998")));
    assert_eq!(me.next(31_999), Next::Read);
    me.saw(31_999, Some(seen(2, "other", "1998")));
    assert_eq!(me.next(31_999), Next::Write { over: "2".into(), transitions: 1, renews: false });
    assert_eq!(me.until(), None, "nobody leads before the answer");
    me.wrote(31_999, 32_500, seen(3, "me", "2000"));
    assert_eq!(me.until(), Some(41_999), "from before it was sent");
}

#[test]
fn a_longer_promise_of_the_holder_is_kept() {
    let mut me = candidate();
    let promised = Seen { lease_ms: Some(60_000), ..seen(1, "other", "a") };
    me.saw(0, Some(promised.clone()));
    me.saw(59_999, Some(promised.clone()));
    assert!(matches!(me.next(59_999), Next::Wait { .. }));
    me.saw(60_000, Some(promised));
    assert!(matches!(me.next(60_000), Next::Write { .. }));
}

#[test]
fn what_was_released_is_taken_at_once() {
    let mut me = candidate();
    me.saw(0, Some(seen(7, "", "a")));
    assert_eq!(me.next(0), Next::Write { over: "7".into(), transitions: 1, renews: false });
}

#[test]
fn a_holder_renews_and_gives_up_when_it_cannot() {
    let mut me = leader(1_000);
    assert_eq!(me.next(1_000), Next::Wait { ms: 2_000 });
    assert_eq!(me.next(3_000), Next::Write { over: "1".into(), transitions: 0, renews: true });
    me.failed(3_500, false);
    assert_eq!(me.next(5_500), Next::Read);
    me.failed(10_000, false);
    assert_eq!(me.next(10_000), Next::Wait { ms: 1_000 }, "awake at the end of the term");
    assert_eq!(me.next(11_000), Next::Lost);
    assert_eq!(me.release(11_000), None);
}

#[test]
fn a_holder_that_finds_another_one_leads_no_more() {
    let mut me = leader(0);
    me.failed(2_000, true);
    assert_eq!(me.next(2_000), Next::Read, "at once");
    me.saw(2_100, Some(seen(5, "other", "b")));
    assert_eq!(me.next(2_100), Next::Lost);
    assert_eq!(me.release(2_100), None);
}

#[test]
fn a_holder_whose_lease_was_deleted_makes_a_new_one() {
    let mut me = leader(0);
    me.failed(2_000, true);
    me.saw(2_100, None);
    assert_eq!(me.next(2_100), Next::Create);
}

#[test]
fn an_answer_that_was_lost_makes_no_leader() {
    let mut me = candidate();
    me.saw(0, None);
    me.failed(100, false);
    assert_eq!(me.until(), None);
    // It was written all the same.
    me.saw(2_100, Some(seen(1, "me", "a")));
    assert_eq!(me.next(2_100), Next::Write { over: "1".into(), transitions: 0, renews: true });
    assert_eq!(me.until(), None);
}

#[test]
fn only_what_is_held_is_released() {
    let me = leader(0);
    assert_eq!(me.release(9_999), Some("1"));
    assert_eq!(me.release(10_000), None);
    assert_eq!(candidate().release(0), None);
}

#[test]
fn a_pause_cuts_the_term_before_the_short_lease_is_written() {
    let mut me = leader(0);
    me.follow_pause(500, true);
    assert_eq!((me.until(), me.timing().lease_ms), (Some(3_833), 5_000));
    assert!(matches!(me.next(500), Next::Write { renews: true, .. }));
    me.failed(600, false);
    // The lost write may have arrived, so the end of the pause gives nothing back.
    me.follow_pause(700, false);
    assert_eq!(me.next(3_833), Next::Lost);
}

#[test]
fn after_a_pause_a_leader_outlasts_a_short_outage_again() {
    let mut me = leader(0);
    me.follow_pause(500, true);
    me.wrote(500, 510, seen(2, "me", "b"));
    me.follow_pause(900, false);
    me.wrote(900, 910, seen(3, "me", "c"));
    me.failed(8_000, false);
    assert_eq!(me.next(10_000), Next::Read);
}

#[test]
fn a_raised_lease_stays_in_a_pause() {
    let mut me = Election::new("me".to_owned(), Timing::of_lease(16));
    me.follow_pause(0, true);
    assert_eq!(me.timing(), Timing::of_lease(16));
}

#[test]
fn a_standby_follows_a_short_lease_closely() {
    let (mut me, short) = (candidate(), Seen { lease_ms: Some(5_000), ..seen(1, "other", "a") });
    me.saw(0, Some(short.clone()));
    assert_eq!(me.next(0), Next::Wait { ms: 666 });
    me.saw(4_900, Some(short));
    assert_eq!(me.next(4_900), Next::Wait { ms: 100 });
}

/// A server that stores one record and may be out of reach, and candidates whose wall clocks have nothing in common.
struct World {
    stored: Option<Seen>,
    version: u64,
    seed: u64,
}

impl World {
    fn draw(&mut self, below: u64) -> u64 {
        self.seed = self.seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.seed >> 33) % below
    }

    /// Stored only over what is there.
    fn put(&mut self, over: Option<&str>, holder: &str, transitions: i32, lease_ms: u64) -> Option<Seen> {
        if self.stored.as_ref().map(|s| s.version.as_str()) != over {
            return None;
        }
        self.version += 1;
        let mark = self.draw(1_000_000).to_string();
        let next = Seen { transitions, lease_ms: Some(lease_ms), ..seen(self.version, holder, &mark) };
        self.stored = Some(next.clone());
        Some(next)
    }

    /// One call of a candidate, which takes its time; the answer, or the request, may be lost.
    fn act(&mut self, me: &mut Election, name: &str, asked_at: u64) -> u64 {
        let (request_lost, answer_lost) = (self.draw(6) == 0, self.draw(6) == 0);
        let now = asked_at + self.draw(3_000);
        let (over, transitions) = match me.next(asked_at) {
            Next::Wait { ms } => return asked_at + ms,
            Next::Lost => return asked_at,
            Next::Read if request_lost || answer_lost => {
                me.failed(now, false);
                return now;
            }
            Next::Read => {
                me.saw(now, self.stored.clone());
                return now;
            }
            Next::Create => (None, 0),
            Next::Write { over, transitions, .. } => (Some(over), transitions),
        };
        let written = if request_lost {
            None
        } else {
            self.put(over.as_deref(), name, transitions, me.timing().lease_ms)
        };
        match written {
            Some(seen) if !answer_lost => me.wrote(asked_at, now, seen),
            other => me.failed(now, !request_lost && !answer_lost && other.is_none()),
        }
        now
    }
}

// proves: K28
#[test]
fn no_two_lead_at_once_while_clocks_run_alike() {
    let mut terms = 0;
    for seed in 0..2_000 {
        let mut world = World { stored: None, version: 0, seed };
        let names = ["a", "b", "c"];
        // Each has its own beginning of time.
        let offsets = names.map(|_| world.draw(1_000_000_000));
        let mut candidates = names.map(|name| Election::new(name.to_owned(), TIMING));
        let mut wakes = names.map(|_| world.draw(5_000));
        for _ in 0..400 {
            let turn = (0..3).min_by_key(|i| wakes[*i]).unwrap_or_default();
            let now = wakes[turn];
            // It ends, and comes back as somebody who remembers nothing.
            if candidates[turn].next(now + offsets[turn]) == Next::Lost {
                candidates[turn] = Election::new(names[turn].to_owned(), TIMING);
                wakes[turn] = now + world.draw(5_000);
                continue;
            }
            let before = candidates[turn].until();
            if before.is_some() && world.draw(8) == 0 {
                candidates[turn].follow_pause(now + offsets[turn], world.draw(2) == 0);
            }
            let woken = world.act(&mut candidates[turn], names[turn], now + offsets[turn]);
            wakes[turn] = woken - offsets[turn] + world.draw(50);
            if before.is_none() && candidates[turn].until().is_some() {
                terms += 1;
                let others = (0..3).filter(|i| *i != turn);
                let holds = |i: &usize| candidates[*i].until().is_some_and(|u| u - offsets[*i] > now);
                assert_eq!(others.filter(holds).collect::<Vec<_>>(), Vec::<usize>::new(), "seed {seed}");
            }
        }
    }
    assert!(terms > 2_000, "{terms} terms: hardly anybody was elected");
}
