//! Public paths of release 0.1.0 whose modules have moved since. Each module here is re-exported whole at the old place.

pub(crate) mod root {
    pub use crate::telemetry::logging;
}

pub(crate) mod clickhouse {
    pub use crate::clickhouse::catalog::{checkup, probe};
    pub use crate::clickhouse::transport::error;
}
