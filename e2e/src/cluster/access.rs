//! The operator's user. It has the rights that `publication-operator grants` prints, and no other.

use publication_protocol::admission::preflight::rights::{DatabaseScope, Grantee, Right, statements};
use publication_protocol::authority::control_table::CONTROL_TABLE_NAME;
use publication_protocol::sql::parse::TableName;

use super::{ClickHouseCluster, PUBLISHER, literal};
use crate::error::Result;
use crate::manifests::{CONTROL_DATABASE, DATABASE_PREFIX};

fn grants(databases: &[DatabaseScope]) -> Vec<String> {
    let facade = TableName { database: CONTROL_DATABASE.to_owned(), table: CONTROL_TABLE_NAME.to_owned() };
    let grantee = Grantee { user: Some(PUBLISHER), databases, control_table: &facade };
    let flush = format!("GRANT SYSTEM FLUSH LOGS ON *.* TO `{PUBLISHER}`");
    statements(&Right::ALL, &grantee).into_iter().map(|statement| statement.sql).chain([flush]).collect()
}

impl ClickHouseCluster {
    /// Creates the user, or gives it back its password, settings and rights. On 24.8 that revokes the rights on
    /// published databases, which `grant_on` gives one by one.
    pub async fn reset_publisher(&self) -> Result<()> {
        let login = format!("{PUBLISHER} IDENTIFIED BY {}", literal(self.publisher_password()));
        self.sql_everywhere(&format!("CREATE USER IF NOT EXISTS {login}")).await?;
        self.sql_everywhere(&format!("ALTER USER {login} SETTINGS NONE")).await?;
        let prefix =
            self.has_prefix_grants().await?.then(|| DatabaseScope::Prefix(DATABASE_PREFIX.to_owned()));
        // One statement, so that a running operator never finds the user without rights.
        let to = format!(" TO `{PUBLISHER}`");
        let grants = grants(prefix.as_slice());
        let rights: Vec<&str> =
            grants.iter().map(|sql| sql.trim_start_matches("GRANT ").trim_end_matches(&to)).collect();
        self.sql_everywhere(&format!("GRANT {}{to} WITH REPLACE OPTION", rights.join(", "))).await
    }

    /// Lets the operator publish in this database, unless the grant on the prefix covers it.
    pub async fn grant_on(&self, database: &str) -> Result<()> {
        if database.starts_with(DATABASE_PREFIX) && self.has_prefix_grants().await? {
            return Ok(());
        }
        let general = grants(&[]);
        for grant in grants(&[DatabaseScope::Name(database.to_owned())]) {
            if !general.contains(&grant) {
                self.sql_everywhere(&grant).await?;
            }
        }
        Ok(())
    }

    async fn has_prefix_grants(&self) -> Result<bool> {
        let known = self.sql(0, "SELECT hasColumnInTable('system', 'grants', 'is_wildcard')").await?;
        Ok(known.trim() == "1")
    }

    pub fn publisher_password(&self) -> &str {
        &self.spec.publisher_password
    }

    /// Changes a user's password on every member.
    pub async fn set_password(&mut self, user: &str, password: &str) -> Result<()> {
        if user == PUBLISHER {
            self.spec.publisher_password = password.to_owned();
        }
        self.sql_everywhere(&format!("ALTER USER {user} IDENTIFIED BY {}", literal(password))).await
    }
}
