//! api: a status has at most 32 KiB, whatever 64 replicas are called and say. What does not fit is written anew with less
//! room for each text, so that lists keep their count and what is cut bears its mark; nothing else is left out.

use crate::api::MESSAGE_BYTES_MAX;
use serde::Serialize;

/// The bound of api, as JSON.
pub(crate) const STATUS_BYTES_MAX: usize = 32 * 1024;

/// Longest texts of one status, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Room {
    /// A condition's message.
    pub(crate) condition: usize,
    /// A replica's message.
    pub(crate) replica: usize,
    /// A replica's host name.
    pub(crate) host: usize,
}

impl Room {
    /// Enough for all but the largest clusters.
    pub(crate) const FULL: Self = Self::of(1024, MESSAGE_BYTES_MAX, MESSAGE_BYTES_MAX);

    /// Tried in turn. Messages go first: a replica without its name is found by its replica number only.
    const STEPS: [Self; 7] = [
        Self::FULL,
        Self::of(1024, 128, MESSAGE_BYTES_MAX),
        Self::of(512, 96, MESSAGE_BYTES_MAX),
        Self::of(512, 64, MESSAGE_BYTES_MAX),
        Self::of(512, 96, 128),
        Self::of(256, 64, 128),
        Self::of(160, 48, 64),
    ];

    const fn of(condition: usize, replica: usize, host: usize) -> Self {
        Self { condition, replica, host }
    }
}

/// The status with the most room that keeps the bound.
pub(crate) fn fitted<S: Serialize>(mut write: impl FnMut(Room) -> S) -> S {
    let mut status = write(Room::FULL);
    for room in Room::STEPS.into_iter().skip(1) {
        if bytes(&status) <= STATUS_BYTES_MAX {
            break;
        }
        status = write(room);
    }
    status
}

/// As JSON. What cannot be told is too much.
pub(crate) fn bytes(status: &impl Serialize) -> usize {
    serde_json::to_vec(status).map_or(usize::MAX, |json| json.len())
}
