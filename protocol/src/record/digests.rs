//! The digests of a record's account. Keeper and stored receipts have them, so the formulas must never change.
//!
//! They hash JSON, and so depend on the names and the order of the fields of [`Account`] and [`Extension`].

use super::Extension;
use super::account::Account;
use crate::types::canonical::{Canonical, Digest};
use serde::Serialize;

pub(crate) fn of_account(account: &Account) -> Digest {
    of_json("receipt-account/v1", account)
}

/// Covers all that a record and its receipt both hold.
pub(crate) fn of_record(account: &Account, extension: &Extension) -> Digest {
    if extension.is_empty() {
        of_account(account)
    } else {
        of_json("receipt-account/v2", &(account, extension))
    }
}

/// Fields keep their order and maps are sorted, so one value has one text.
pub(crate) fn of_json<T: Serialize>(domain: &str, value: &T) -> Digest {
    Canonical::new(domain).text(&serde_json::to_string(value).unwrap_or_default()).digest()
}
