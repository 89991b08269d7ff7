//! The driver by hand: performs calls on the world until one of interest comes up, which the test then answers.

use super::ports::Worker;
use super::world::World;
use futures::executor::block_on;
use publication_protocol::authority::Mutation;
use publication_protocol::driver::intent::Intent;
use publication_protocol::driver::ports::{Catalog, ControlTable, Ddl, Environment, FirstReads, Owners};
use publication_protocol::driver::{Driver, Memory, PortAnswer, PortCall, Report, Tick};
use publication_protocol::observation::replicas::ReplicasAnswer;
use publication_protocol::types::identity::ServerUuid;

pub struct Stepper {
    pub worker: Worker,
    pub driver: Driver,
    pub stopping: bool,
}

impl Stepper {
    pub fn new(world: &World, intent: &Intent) -> Self {
        Self::with(world, intent, Memory::default())
    }

    pub fn with(world: &World, intent: &Intent, memory: Memory) -> Self {
        let mut worker = Worker::new(world);
        worker.uid.clone_from(&intent.owner.uid);
        let mut intent = intent.clone();
        if intent.witnessed.is_none() {
            intent.witnessed = world.lock().witnesses.get(&worker.uid).copied();
        }
        Self { worker, driver: Driver::new(intent, memory), stopping: false }
    }

    pub fn next(&mut self, input: PortAnswer) -> PortCall {
        let tick = Tick { now: self.worker.now(), random: self.worker.random(), stopping: self.stopping };
        self.driver.step(input, &tick)
    }

    pub fn perform(&mut self, call: PortCall) -> PortAnswer {
        let worker = &self.worker;
        match call {
            PortCall::ReadRecord(key) => PortAnswer::Record(block_on(worker.read_all(&key))),
            PortCall::Replicas { ask, extra } => {
                let FirstReads { replicas, activity, .. } = block_on(worker.first_reads(&ask, &extra));
                PortAnswer::Replicas { replicas, activity, further: Vec::new() }
            }
            PortCall::States { ask, with_activity } => PortAnswer::Replicas {
                replicas: block_on(worker.states(&ask)),
                activity: with_activity.then(|| block_on(worker.running_writes())),
                further: Vec::new(),
            },
            PortCall::Examine(read) => PortAnswer::Examined(block_on(read.perform(worker, worker))),
            PortCall::Scan { cluster, tokens, .. } => {
                PortAnswer::Scan(block_on(worker.scan(&cluster, &tokens)))
            }
            PortCall::Backlog(cluster) => PortAnswer::Backlog(block_on(worker.backlog(&cluster))),
            PortCall::Mutate(server, mutation) => {
                PortAnswer::Mutated(block_on(worker.mutate(&server, &mutation)))
            }
            PortCall::ReadExact(server, key) => PortAnswer::Exact(block_on(worker.read_exact(&server, &key))),
            PortCall::Witness { root, version, .. } => PortAnswer::Witnessed {
                is_shown: block_on(worker.witness(root, version)),
                has_read_queue: false,
            },
            PortCall::OwnerGone(owner) => PortAnswer::OwnerGone(block_on(worker.owner_gone(&owner))),
            PortCall::Send(permit, order) => {
                let (outcome, refusal) = block_on(worker.send(permit, &order));
                PortAnswer::Sent { outcome, refusal }
            }
            PortCall::Finish(report) => panic!("ended early: {report:?}"),
            other => panic!("the world has no answer to {other:?}"),
        }
    }

    /// Goes on until a call of interest, which is not performed.
    pub fn until(&mut self, input: PortAnswer, of_interest: impl Fn(&PortCall) -> bool) -> PortCall {
        let mut call = self.next(input);
        while !of_interest(&call) {
            let input = self.perform(call);
            call = self.next(input);
        }
        call
    }

    /// Goes on to the end of the pass.
    pub fn finish(&mut self, input: PortAnswer) -> Report {
        match self.until(input, |call| matches!(call, PortCall::Finish(_))) {
            PortCall::Finish(report) => *report,
            other => panic!("{other:?}"),
        }
    }

    /// Stops before the CAS that writes this phase.
    pub fn until_cas(&mut self, phase: &str) -> (ServerUuid, Mutation) {
        match self.until(PortAnswer::Begin, |call| writes(call, phase)) {
            PortCall::Mutate(server, mutation) => (server, mutation),
            other => panic!("{other:?}"),
        }
    }

    pub fn done(&mut self, input: PortAnswer) -> Report {
        match self.next(input) {
            PortCall::Finish(report) => *report,
            other => panic!("expected the end, got {other:?}"),
        }
    }
}

pub fn reads_tables(call: &PortCall) -> bool {
    matches!(call, PortCall::Replicas { .. } | PortCall::States { .. })
}

/// The answer to such a call, with nothing beside the tables.
pub fn tables_read(replicas: ReplicasAnswer) -> PortAnswer {
    PortAnswer::Replicas { replicas, activity: None, further: Vec::new() }
}

fn writes(call: &PortCall, phase: &str) -> bool {
    match call {
        PortCall::Mutate(_, Mutation::Insert(row) | Mutation::Update { row, .. }) => row.phase == phase,
        _ => false,
    }
}
