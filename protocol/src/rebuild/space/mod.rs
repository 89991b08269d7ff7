//! Checks that the servers have room for the new table: on their disks (`storage`), and within the limits on parts (`crowding`).

pub mod crowding;
pub mod storage;
