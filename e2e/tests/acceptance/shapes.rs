//! The shapes of cluster that a case can ask for, and tables on them.
//!
//! A shape has one decimal digit for each shard: its number of replicas.

use crate::looks::{CANDIDATE, TARGET};
use crate::stage::{SOON, Stage, expect};
use publication_e2e::Result;
use publication_e2e::poll::{Seen, eventually};

pub const ONE_SERVER: usize = 1;
pub const TWO_BY_ONE: usize = 11;
pub const TWO_BY_TWO: usize = 22;
pub const SIX_BY_THREE: usize = 333_333;
pub const UNEVEN: usize = 21;

pub fn replicas_by_shard(shape: usize) -> Vec<usize> {
    shape.to_string().bytes().map(|digit| usize::from(digit - b'0')).collect()
}

impl Stage {
    /// If either table is plain, whole seconds order the target's last write and the candidate's creation.
    pub async fn next_second(&self) -> Result<()> {
        let second = self.on_first("SELECT now()").await?;
        eventually(SOON, "the next second", || async {
            Ok(Seen::when(self.on_first("SELECT now()").await? > second, ""))
        })
        .await
    }

    /// The same, where tables are plain only on a single server.
    pub async fn next_second_on_one_server(&self) -> Result<()> {
        if self.env.cluster.members.len() == 1 { self.next_second().await } else { Ok(()) }
    }

    /// A sharded target (absent when `target` is empty) and candidate, with so many rows in each shard.
    pub async fn sharded_tables(&self, target: &[u64], candidate: &[u64]) -> Result<()> {
        if !target.is_empty() {
            self.env.cluster.sharded_with_rows(&self.database, TARGET, target, 0).await?;
        }
        self.env.cluster.sharded_with_rows(&self.database, CANDIDATE, candidate, 100).await
    }

    /// Every member serves the rows of its shard, and the candidate is gone.
    pub async fn published_by_shard(&self, rows: &[u64]) -> Result<()> {
        let cluster = &self.env.cluster;
        let wanted: Vec<u64> = cluster
            .shards()
            .iter()
            .zip(rows)
            .flat_map(|(members, rows)| vec![*rows; members.len()])
            .collect();
        expect("rows of the target by member", &cluster.counts(&self.database, TARGET).await?, &wanted)?;
        let left = format!(
            "SELECT name FROM system.tables WHERE database = '{}' AND startsWith(name, '{TARGET}__') {}",
            self.database,
            self.unless_retained()
        );
        for member in &cluster.members {
            expect("tables left", &member.sql(&left).await?.trim(), &"")?;
        }
        Ok(())
    }
}
