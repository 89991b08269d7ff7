//! A catalog for tests, which implements only the reads that its test is about. The others find nothing, and so prove nothing.

use publication_protocol::admission::activity::ActivityAnswer;
use publication_protocol::admission::age::Creations;
use publication_protocol::admission::checks::{ContentAnswer, ContentAsk};
use publication_protocol::admission::deletions::{Deletions, DeletionsAsk};
use publication_protocol::admission::distribution::{LayoutAnswer, LayoutAsk, Scan, ScanAnswer};
use publication_protocol::admission::lost_inserts::{LostInserts, LostInsertsAsk};
use publication_protocol::admission::preflight::{PreflightAnswer, PreflightAsk, RetainedSizes};
use publication_protocol::authority::local::{LocalOutcome, SyncAsk};
use publication_protocol::driver::ports::{ExtraReads, FirstReads};
use publication_protocol::observation::database::{DatabaseAnswer, DatabaseAsk};
use publication_protocol::observation::failure::ReadFailure;
use publication_protocol::observation::partitions::{PartitionAnswer, PartitionAsk};
use publication_protocol::observation::rebuild::{SnapshotRequest, TableSnapshot};
use publication_protocol::observation::replicas::{ReplicasAnswer, ReplicasAsk};
use publication_protocol::observation::replication_queue::QueueError;
use publication_protocol::placement::{CopiesAnswer, CopiesAsk};
use publication_protocol::sql::parse::TableName;
use std::future::ready;

/// The methods of the port `Catalog`. `catalog_port!` makes a type that has them into that port.
pub trait FakeCatalog: Sync {
    fn replicas(&self, ask: &ReplicasAsk) -> impl Future<Output = ReplicasAnswer> + Send;
    fn preflight(&self, ask: &PreflightAsk) -> impl Future<Output = PreflightAnswer> + Send;

    fn states(&self, ask: &ReplicasAsk) -> impl Future<Output = ReplicasAnswer> + Send {
        async {
            let mut answer = self.replicas(ask).await;
            for replica in &mut answer.replicas {
                replica.database_engine = None;
                replica.health.iter_mut().for_each(|health| health.unfinished_mutations = 0);
            }
            answer
        }
    }

    fn first_reads(&self, ask: &ReplicasAsk, extra: &ExtraReads) -> impl Future<Output = FirstReads> + Send {
        self.reads_in_order(ask, extra)
    }

    /// Leaves every read that it may to the driver.
    fn reads_in_order(
        &self,
        ask: &ReplicasAsk,
        extra: &ExtraReads,
    ) -> impl Future<Output = FirstReads> + Send {
        async {
            let activity = if extra.activity { Some(self.activity().await) } else { None };
            FirstReads { replicas: self.replicas(ask).await, activity, creations: None, preflight: None }
        }
    }

    fn activity(&self) -> impl Future<Output = ActivityAnswer> + Send {
        ready(ActivityAnswer::default())
    }

    fn layouts(&self, _: &LayoutAsk) -> impl Future<Output = LayoutAnswer> + Send {
        ready(LayoutAnswer::default())
    }

    fn misplaced_rows(&self, _: &[Scan]) -> impl Future<Output = ScanAnswer> + Send {
        ready(ScanAnswer::default())
    }

    fn database(&self, _: &DatabaseAsk) -> impl Future<Output = DatabaseAnswer> + Send {
        ready(DatabaseAnswer::unreadable())
    }

    fn contents(&self, _: &ContentAsk) -> impl Future<Output = ContentAnswer> + Send {
        ready(ContentAnswer::default())
    }

    fn copies(&self, _: &CopiesAsk) -> impl Future<Output = CopiesAnswer> + Send {
        ready(CopiesAnswer::default())
    }

    fn partitions(&self, _: &PartitionAsk) -> impl Future<Output = PartitionAnswer> + Send {
        ready(PartitionAnswer::default())
    }

    fn retained_sizes(&self, _: &str, _: &str) -> impl Future<Output = RetainedSizes> + Send {
        ready(RetainedSizes::default())
    }

    fn creations(&self, _: &str, _: &[&str]) -> impl Future<Output = Creations> + Send {
        ready(Creations::default())
    }

    fn deletions(&self, _: &DeletionsAsk) -> impl Future<Output = Deletions> + Send {
        ready(Deletions::default())
    }

    fn lost_inserts(&self, _: &LostInsertsAsk) -> impl Future<Output = LostInserts> + Send {
        ready(LostInserts::default())
    }

    fn queue_errors(&self, _: &TableName) -> impl Future<Output = Vec<QueueError>> + Send {
        ready(Vec::new())
    }

    fn snapshot(&self, _: &SnapshotRequest) -> impl Future<Output = TableSnapshot> + Send {
        ready(TableSnapshot {
            servers: Vec::new(),
            failures: vec![(String::new(), ReadFailure::Unavailable)],
        })
    }

    fn sync(&self, asks: &[SyncAsk]) -> impl Future<Output = Vec<LocalOutcome>> + Send {
        ready(vec![LocalOutcome::NotSent; asks.len()])
    }
}

/// Implements the port `Catalog` for a [`FakeCatalog`]. The parameters of a generic type follow it, with their bounds.
macro_rules! catalog_port {
    (@forward $($name:ident($($argument:ident: $type:ty),*) -> $answer:ty;)*) => {
        $(fn $name(&self, $($argument: $type),*) -> impl Future<Output = $answer> + Send {
            FakeCatalog::$name(self, $($argument),*)
        })*
    };
    ($fake:ty $(, $($parameters:tt)*)?) => {
        const _: () = {
            use publication_protocol::admission::{activity, age, checks, deletions, distribution, lost_inserts, preflight};
            use publication_protocol::authority::local;
            use publication_protocol::driver::ports;
            use publication_protocol::observation::{database, replicas, partitions, rebuild, replication_queue};
            use publication_protocol::{placement, sql};

            impl<$($($parameters)*)?> ports::Catalog for $fake {
                catalog_port! { @forward
                    replicas(ask: &replicas::ReplicasAsk) -> replicas::ReplicasAnswer;
                    states(ask: &replicas::ReplicasAsk) -> replicas::ReplicasAnswer;
                    first_reads(ask: &replicas::ReplicasAsk, extra: &ports::ExtraReads) -> ports::FirstReads;
                    preflight(ask: &preflight::PreflightAsk) -> preflight::PreflightAnswer;
                    activity() -> activity::ActivityAnswer;
                    layouts(ask: &distribution::LayoutAsk) -> distribution::LayoutAnswer;
                    misplaced_rows(scans: &[distribution::Scan]) -> distribution::ScanAnswer;
                    database(ask: &database::DatabaseAsk) -> database::DatabaseAnswer;
                    contents(ask: &checks::ContentAsk) -> checks::ContentAnswer;
                    copies(ask: &placement::CopiesAsk) -> placement::CopiesAnswer;
                    partitions(ask: &partitions::PartitionAsk) -> partitions::PartitionAnswer;
                    retained_sizes(database: &str, target: &str) -> preflight::RetainedSizes;
                    creations(database: &str, tables: &[&str]) -> age::Creations;
                    deletions(ask: &deletions::DeletionsAsk) -> deletions::Deletions;
                    lost_inserts(ask: &lost_inserts::LostInsertsAsk) -> lost_inserts::LostInserts;
                    queue_errors(table: &sql::parse::TableName) -> Vec<replication_queue::QueueError>;
                    snapshot(ask: &rebuild::SnapshotRequest) -> rebuild::TableSnapshot;
                    sync(asks: &[local::SyncAsk]) -> Vec<local::LocalOutcome>;
                }
            }
        };
    };
}
pub(crate) use catalog_port;
