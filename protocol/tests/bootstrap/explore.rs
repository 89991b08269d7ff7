//! Every interleaving of two operators and the replicas' DDL workers, with one fault at any call: a crash, a lost
//! request, a lost answer, or a CREATE or Keeper write that arrives late. [`World`] checks each write. From each final
//! state, a new process then runs without faults, and the test judges the result.

use super::world::{Object, REPLICAS, World, binding, format_1, no_answer, old_root};
use publication_protocol::driver::bootstrap::{Bootstrap, Call, Input, Memory};
use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;

#[derive(Debug, Clone, Hash)]
enum Operator {
    Idle,
    /// It has read the object, which may be outdated by the time it probes the replicas.
    Probing(Object),
    Calling(Pass),
    Done,
}

/// A machine and the call that it asked for. Most steps leave it unchanged, so it is shared and hashed once.
#[derive(Debug, Clone)]
struct Pass {
    inner: Rc<(Bootstrap, Call, Object)>,
    fingerprint: u64,
}

impl Hash for Pass {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.fingerprint.hash(state);
    }
}

fn fingerprint(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[derive(Debug, Clone, Hash)]
struct State {
    world: World,
    operators: [Operator; 2],
    /// A request that its sender has given up on, and that has not arrived yet.
    late: Option<Call>,
    fault_left: bool,
    /// Somebody drops the control table on every replica, at any moment.
    drop_left: bool,
}

impl State {
    fn successors(&self) -> Vec<Self> {
        let mut next = Vec::new();
        for at in REPLICAS {
            let mut state = self.clone();
            if state.world.run_entry(at) {
                next.push(state);
            }
        }
        if let Some(call) = &self.late {
            next.push(self.with(|state| {
                state.world.perform(call, &mut Object::default());
                state.late = None;
            }));
        }
        if self.drop_left {
            next.push(self.with(|state| {
                state.world.drop_tables();
                state.drop_left = false;
            }));
        }
        for who in 0..self.operators.len() {
            self.steps_of(who, &mut next);
        }
        next
    }

    fn with(&self, change: impl FnOnce(&mut Self)) -> Self {
        let mut state = self.clone();
        change(&mut state);
        state
    }

    fn steps_of(&self, who: usize, next: &mut Vec<Self>) {
        let (machine, call, read) = match &self.operators[who] {
            Operator::Done => return,
            // The operators are alike, so the first one may always start first.
            Operator::Idle if who > 0 && matches!(self.operators[0], Operator::Idle) => return,
            Operator::Idle => {
                return next
                    .push(self.with(|s| s.operators[who] = Operator::Probing(s.world.object.clone())));
            }
            Operator::Probing(read) => {
                let machine = self.world.begin(read, Memory::default());
                return next.push(self.with(|s| s.answer(who, machine, read.clone(), Input::Begin)));
            }
            Operator::Calling(pass) => &*pass.inner,
        };
        next.push(self.with(|state| {
            let mut read = read.clone();
            let input = state.world.perform(call, &mut read);
            match call {
                Call::Finish(_) => state.operators[who] = Operator::Done,
                _ => state.answer(who, machine.clone(), read, input),
            }
        }));
        if !self.fault_left {
            return;
        }
        let faulty = self.with(|state| state.fault_left = false);
        next.push(faulty.with(|state| state.operators[who] = Operator::Done));
        let Some(silence) = no_answer(call) else { return };
        let unanswered = |state: &mut Self| state.answer(who, machine.clone(), read.clone(), silence.clone());
        next.push(faulty.with(unanswered));
        next.push(faulty.with(|state| {
            state.world.perform(call, &mut read.clone());
            unanswered(state);
        }));
        if matches!(call, Call::Create(..) | Call::Mutate(..)) {
            next.push(faulty.with(|state| {
                state.late = Some(call.clone());
                unanswered(state);
            }));
        }
    }

    /// Gives the machine an input. A scan that ends the wait for an entry is explored as the first scan, so after a pause
    /// only the timeout remains: all further scans fail.
    fn answer(&mut self, who: usize, mut machine: Bootstrap, read: Object, input: Input) {
        let tick = self.world.tick(who as u64 + 1);
        let mut call = machine.next(input, &tick);
        if matches!(call, Call::Pause(_)) {
            while matches!(call, Call::Pause(_) | Call::ScanEntry(_)) {
                call = machine.next(no_answer(&call).unwrap_or(Input::Paused), &tick);
            }
        }
        let inner = Rc::new((machine, call, read));
        self.operators[who] = Operator::Calling(Pass { fingerprint: fingerprint(&inner), inner });
    }
}

/// Returns each world in which the schedules end, after one more pass of a new process.
fn explore(world: World, drop_left: bool) -> Vec<World> {
    let operators = [Operator::Idle, Operator::Idle];
    let mut open = vec![State { world, operators, late: None, fault_left: true, drop_left }];
    let (mut seen, mut ends) = (HashSet::new(), HashSet::new());
    while let Some(state) = open.pop() {
        let successors = state.successors();
        if successors.is_empty() {
            ends.insert(state.world);
        }
        open.extend(successors.into_iter().filter(|next| seen.insert(fingerprint(next))));
    }
    println!("{} states, {} final worlds", seen.len(), ends.len());
    let settle = |mut world: World| {
        world.pass();
        world
    };
    ends.into_iter().map(settle).collect()
}

/// The status is ready, and one root has the table on every replica and the only binding row. Returns the row's version.
fn assert_ready(world: &World) -> u64 {
    assert!(world.object.ready, "{world:#?}");
    assert_eq!(world.tables, [world.object.root; 2]);
    assert_eq!(Vec::from_iter(world.bindings.keys().copied()), Vec::from_iter(world.object.root));
    let found = world.bindings.values().next().expect("a binding row");
    assert_eq!(found.row, binding().encode());
    found.version
}

// proves: B-5, B-6
#[test]
fn a_new_cluster_gets_one_root_and_one_binding_in_every_schedule() {
    let ends = explore(World::default(), false);
    for world in &ends {
        assert_eq!((assert_ready(world), world.saved_roots.len()), (0, 1));
    }
    assert!(ends.iter().any(|world| world.queue.len() > 1), "some schedule repeats the CREATE");
}

// proves: B-6
#[test]
fn a_lost_control_table_gets_no_new_root_in_any_schedule() {
    let mut half_created = World::ready_with(binding().encode());
    half_created.tables[1] = None;
    let ends = [World::ready_with(format_1()), half_created].map(|world| explore(world, true)).concat();
    for world in &ends {
        assert_eq!(world.saved_roots, [old_root()]);
        assert!(!world.object.ready && world.bindings.is_empty(), "{world:#?}");
    }
    let is_back = |world: &World| world.tables == [Some(old_root()); 2];
    assert!(
        ends.iter().any(is_back),
        "a late CREATE brings back an empty table, which is not taken for the lost one"
    );
}

// proves: B-6
#[test]
fn an_accepted_loss_gives_one_new_root_in_every_schedule() {
    let mut world = World::ready_with(binding().encode());
    world.drop_tables();
    world.accept_loss(old_root());
    let ends = explore(world, false);
    for world in &ends {
        assert_eq!((assert_ready(world), world.saved_roots.len()), (0, 2));
    }
    assert!(!ends.is_empty());
}

// proves: O-2
#[test]
fn a_binding_row_of_format_1_is_upgraded_once_in_every_schedule() {
    let ends = explore(World::ready_with(format_1()), false);
    for world in &ends {
        assert_eq!((assert_ready(world), world.queue.len()), (1, 0));
    }
    assert!(!ends.is_empty());
}
