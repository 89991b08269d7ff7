//! Renaming and dropping the old table.

mod requested_retry;
mod retire_and_drop;
mod retries;
