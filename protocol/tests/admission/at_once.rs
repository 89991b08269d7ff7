//! Admission with a catalog that makes its first reads in any order.
#![allow(clippy::unwrap_used)]

use crate::support::build::{self, NEW, TARGET};
use crate::support::fake_catalog::{FakeCatalog, catalog_port};
use crate::support::ports::Worker;
use crate::support::world::World;
use futures::executor::block_on;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk};
use publication_protocol::driver::one_pass::reconcile;
use publication_protocol::driver::ports::{ExtraReads, FirstReads};
use publication_protocol::driver::publisher::{Ports, Request};
use publication_protocol::driver::{End, ObjectState, Tracker};
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use std::sync::Mutex;

/// A read in any order counts `missed_rows` too few on one replica, as if that had fetched a part just afterwards.
struct Unordered {
    servers: Worker,
    missed_rows: u64,
    calls: Mutex<Vec<&'static str>>,
}

impl FakeCatalog for Unordered {
    async fn replicas(&self, ask: &ReplicasAsk) -> ReplicasAnswer {
        self.calls.lock().unwrap().extend(ask.count_of.as_ref().map(|_| "in order"));
        self.servers.replicas(ask).await
    }

    async fn preflight(&self, ask: &PreflightAsk) -> PreflightAnswer {
        self.calls.lock().unwrap().push("preflight");
        self.servers.preflight(ask).await
    }

    async fn first_reads(&self, ask: &ReplicasAsk, extra: &ExtraReads) -> FirstReads {
        let Some(preflight) = &extra.preflight else { return self.reads_in_order(ask, extra).await };
        let preflight = Some(self.servers.preflight(preflight).await);
        let mut found =
            FirstReads { replicas: self.servers.replicas(ask).await, preflight, ..FirstReads::default() };
        *found.replicas.replicas[1].count.as_mut().unwrap() -= self.missed_rows;
        self.calls.lock().unwrap().push("at once");
        found
    }

    async fn creations(&self, database: &str, names: &[&str]) -> Creations {
        self.servers.creations(database, names).await
    }
}

catalog_port!(Unordered);

// proves: B-8, D-1
#[test]
fn only_reads_in_order_refuse_a_count_or_come_before_the_statement() {
    for (missed_rows, calls) in
        [(0, &["at once", "in order"][..]), (1, &["at once", "in order", "preflight", "in order"][..])]
    {
        let world = World::new(2, true);
        let worker = Worker::new(&world);
        let catalog = Unordered { servers: worker.clone(), missed_rows, calls: Mutex::default() };
        let ports = Ports {
            control: &worker,
            catalog: &catalog,
            ddl: &worker,
            owners: &worker,
            environment: &worker,
        };
        let request = Request {
            object: &ObjectState::default(),
            intent: build::intent(),
            inputs_digest: String::new(),
        };
        let report = block_on(reconcile(request, &mut Tracker::default(), &ports, || None, |_| {})).report;
        assert_eq!((report.end, world.at(TARGET)), (End::Succeeded, vec![Some(NEW); 2]));
        assert_eq!(*catalog.calls.lock().unwrap(), calls);
    }
}
