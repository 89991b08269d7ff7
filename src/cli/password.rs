//! Generates passwords, and writes the CREATE USER statement that stores one as a hash.

use crate::environment::System;
use publication_protocol::driver::ports::Environment;
use publication_protocol::sql::quoting::{identifier, literal};
use sha2::{Digest, Sha256};

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat()
}

/// 256 random bits, for a password or a salt.
pub(super) fn random_text() -> String {
    hex(&System.random().0)
}

/// It has a salted hash of the password, because the DDL queue keeps the text of an ON CLUSTER statement.
pub(super) fn create_user(user: &str, on_cluster: &str, password: Option<&str>) -> String {
    let (hash, salt) = password.map_or(("<hash>".to_owned(), "<salt>".to_owned()), |password| {
        let salt = random_text();
        (hex(&Sha256::digest(format!("{password}{salt}"))), salt)
    });
    let (user, hash, salt) = (identifier(user), literal(&hash), literal(&salt));
    format!("CREATE USER IF NOT EXISTS {user}{on_cluster} IDENTIFIED WITH sha256_hash BY {hash} SALT {salt}")
}
