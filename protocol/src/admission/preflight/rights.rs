//! The rights of the operator's user: the one list. Admission checks it on every replica, a refused read names what it
//! takes from it, and `publication-operator grants` prints it.

use crate::sql::parse::TableName;
use crate::sql::quoting::identifier;
use crate::types::rule::Rule;
use strum::{EnumCount, VariantArray};

/// One right on one kind of object, in the order of the statements that give them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, EnumCount, VariantArray)]
pub enum Right {
    Cluster,
    ShowTables,
    ShowDictionaries,
    ShowRowPolicies,
    ShowUsers,
    ShowRoles,
    Remote,
    /// `SELECT` on the catalogs.
    ReadSystem,
    /// `TABLE ENGINE` of the control table.
    KeeperMap,
    /// `SELECT` on what is published.
    Select,
    /// `INSERT` on what is published.
    Insert,
    /// `CREATE TABLE` on what is published.
    CreateTable,
    /// `DROP TABLE` on what is published.
    DropTable,
    /// `SELECT` on the control table.
    ControlTableSelect,
    /// `INSERT` on the control table.
    ControlTableInsert,
    /// `ALTER UPDATE` on the control table.
    ControlTableUpdate,
    /// `CREATE TABLE` on the control table.
    ControlTableCreate,
}

/// What a right is held on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Object {
    /// `*.*`: a part of it is not enough.
    Everything,
    System,
    /// The table engine of the control table.
    Engine,
    /// Target, candidate and retired names. Single-use names end in what nobody knows beforehand, and 24.8 has no
    /// grants on prefixes of names: hence the whole database.
    Published,
    ControlTable,
}

/// How it is known that a right is missing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Told {
    /// By `system.grants`, before anything is written.
    InGrants,
    /// By the refusal of a read, which every replica is asked at each admission, or of the control table's CREATE. Whether it
    /// is needed at all is a setting of the server that no catalog shows; nothing is hidden without it.
    ByRefusal,
}

impl Right {
    pub const ALL: [Self; Self::COUNT] = *Self::VARIANTS.first_chunk().expect("COUNT variants");

    /// As ClickHouse spells it.
    pub fn access(self) -> &'static str {
        match self {
            Self::Cluster => "CLUSTER",
            Self::ShowTables => "SHOW TABLES",
            Self::ShowDictionaries => "SHOW DICTIONARIES",
            Self::ShowRowPolicies => "SHOW ROW POLICIES",
            Self::ShowUsers => "SHOW USERS",
            Self::ShowRoles => "SHOW ROLES",
            Self::Remote => "REMOTE",
            Self::KeeperMap => "TABLE ENGINE",
            Self::ReadSystem | Self::Select | Self::ControlTableSelect => "SELECT",
            Self::Insert | Self::ControlTableInsert => "INSERT",
            Self::CreateTable | Self::ControlTableCreate => "CREATE TABLE",
            Self::DropTable => "DROP TABLE",
            Self::ControlTableUpdate => "ALTER UPDATE",
        }
    }

    pub fn on(self) -> Object {
        match self {
            Self::Cluster
            | Self::ShowTables
            | Self::ShowDictionaries
            | Self::ShowRowPolicies
            | Self::ShowUsers
            | Self::ShowRoles
            | Self::Remote => Object::Everything,
            Self::ReadSystem => Object::System,
            Self::KeeperMap => Object::Engine,
            Self::Select | Self::Insert | Self::CreateTable | Self::DropTable => Object::Published,
            Self::ControlTableSelect
            | Self::ControlTableInsert
            | Self::ControlTableUpdate
            | Self::ControlTableCreate => Object::ControlTable,
        }
    }

    pub fn told(self) -> Told {
        match self {
            Self::ShowRowPolicies
            | Self::ShowUsers
            | Self::ShowRoles
            | Self::Remote
            | Self::ReadSystem
            | Self::KeeperMap => Told::ByRefusal,
            _ => Told::InGrants,
        }
    }

    /// The rule that needs it.
    pub fn rule(self) -> &'static str {
        match self {
            Self::Cluster => Rule::D2.id(),
            Self::ShowTables | Self::ShowDictionaries | Self::ShowRowPolicies => Rule::B9.id(),
            Self::ShowUsers | Self::ShowRoles => Rule::B4.id(),
            Self::Remote | Self::ReadSystem => Rule::B2.id(),
            Self::KeeperMap | Self::ControlTableCreate => Rule::B6.id(),
            Self::Select => Rule::B8.id(),
            Self::Insert | Self::CreateTable => Rule::D2.id(),
            Self::DropTable => Rule::G3.id(),
            Self::ControlTableSelect => Rule::C1.id(),
            Self::ControlTableInsert => Rule::C2.id(),
            Self::ControlTableUpdate => Rule::C3.id(),
        }
    }

    pub fn why(self) -> &'static str {
        match self {
            Self::Cluster => {
                "the operator runs its statements ON CLUSTER; not needed if every database is Replicated"
            }
            Self::ShowTables => {
                "without it system.tables silently hides tables, and the operator would miss views that read the target"
            }
            Self::ShowDictionaries => {
                "without it system.dictionaries is empty, and the operator would miss dictionaries that read the target"
            }
            Self::ShowRowPolicies => "the operator lists the row policies on the target and the candidate",
            Self::ShowUsers => {
                "the operator reads system.grants for its own privileges and for column grants on both tables"
            }
            Self::ShowRoles => "system.grants then shows the privileges of the user's roles",
            Self::Remote => {
                "unique checks and references read all shards, holdWriters reads all replicas, and the operator tests their connections"
            }
            Self::ReadSystem => {
                "the operator reads system tables, including system.zookeeper; needed where select_from_system_db_requires_grant is on"
            }
            Self::KeeperMap => {
                "the operator creates the control table; needed where table_engines_require_grant is on"
            }
            Self::Select => "the operator counts rows; EXCHANGE and RENAME need it on the source table",
            Self::Insert => "EXCHANGE and RENAME need it on the destination table",
            Self::CreateTable => "EXCHANGE and RENAME create the destination name",
            Self::DropTable => {
                "EXCHANGE and RENAME need it on the source table; the operator drops the old table"
            }
            Self::ControlTableSelect => "the operator reads Keeper records",
            Self::ControlTableInsert => "the operator creates a target's Keeper record",
            Self::ControlTableUpdate => "the operator updates Keeper records by compare-and-swap",
            Self::ControlTableCreate => {
                "the operator creates the control table, and repeats that statement to test ON CLUSTER DDL"
            }
        }
    }
}

/// Databases that a platform lets be published.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DatabaseScope {
    Name(String),
    /// All whose names begin so.
    Prefix(String),
}

impl DatabaseScope {
    /// Gives the text after `ON` in a GRANT, and whether it is a prefix, which 24.8 does not know.
    pub fn as_object(&self) -> (String, bool) {
        match self {
            Self::Name(name) => (format!("{}.*", identifier(name)), false),
            Self::Prefix(prefix) if prefix.is_empty() => ("*.*".to_owned(), false),
            Self::Prefix(prefix) => (format!("{}*.*", identifier(prefix)), true),
        }
    }
}

/// Whom rights are granted to, and where.
#[derive(Debug, Clone, Copy)]
pub struct Grantee<'a> {
    /// The operator's user; none where it is not to be told, as to whoever may read a status and not the Secret.
    pub user: Option<&'a str>,
    /// What may be published.
    pub databases: &'a [DatabaseScope],
    /// Where the authority records are.
    pub control_table: &'a TableName,
}

/// A statement for the platform to run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GrantStatement {
    /// What it gives, in the order of the list.
    pub rights: Vec<Right>,
    /// Its object ends in an asterisk behind a prefix, which 24.8 does not know.
    pub prefix: bool,
    /// Its text, without a semicolon.
    pub sql: String,
}

/// One statement for each object, in the order of the list, whatever the order of `rights`.
pub fn statements(rights: &[Right], to: &Grantee<'_>) -> Vec<GrantStatement> {
    let mut found: Vec<(Object, Vec<Right>)> = Vec::new();
    for right in Right::ALL.into_iter().filter(|right| rights.contains(right)) {
        match found.last_mut() {
            Some((on, given)) if *on == right.on() => given.push(right),
            _ => found.push((right.on(), vec![right])),
        }
    }
    let user = to.user.map_or_else(|| "<user>".to_owned(), identifier);
    let mut statements = Vec::new();
    for (on, rights) in found {
        let access = rights.iter().map(|right| right.access()).collect::<Vec<_>>().join(", ");
        statements.extend(shown(on, to).into_iter().map(|(object, prefix)| GrantStatement {
            sql: format!("GRANT {access} ON {object} TO {user}"),
            rights: rights.clone(),
            prefix,
        }));
    }
    statements
}

/// Objects as a GRANT names them.
fn shown(on: Object, to: &Grantee<'_>) -> Vec<(String, bool)> {
    let one = |object: String| vec![(object, false)];
    match on {
        Object::Everything => one("*.*".to_owned()),
        Object::System => one("system.*".to_owned()),
        Object::Engine => one("KeeperMap".to_owned()),
        Object::ControlTable => {
            one(format!("{}.{}", identifier(&to.control_table.database), identifier(&to.control_table.table)))
        }
        Object::Published => to.databases.iter().map(DatabaseScope::as_object).collect(),
    }
}
