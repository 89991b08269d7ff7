use super::*;

fn table(database: &str, table: &str) -> TableName {
    TableName { database: database.into(), table: table.into() }
}

// proves: D-3
#[test]
fn stored_statements_are_parsed() {
    let parsed =
        parse_statement("EXCHANGE TABLES `my-db`.`a``b` AND shop.`a\\\\b__pub_1` ON CLUSTER `ch-cluster`");
    let ddl = Ddl::Exchange { target: table("my-db", "a`b"), candidate: table("shop", "a\\b__pub_1") };
    assert_eq!(parsed, Some(Statement { ddl, cluster: "ch-cluster".into() }));
    let parsed = parse_statement("RENAME TABLE d.`qry_1.cus` TO d.`таблица` ON CLUSTER c");
    let ddl = Ddl::Rename { from: table("d", "qry_1.cus"), to: table("d", "таблица") };
    assert_eq!(parsed, Some(Statement { ddl, cluster: "c".into() }));
    let parsed = parse_statement("DROP TABLE IF EXISTS d.`order` ON CLUSTER c");
    assert_eq!(parsed.map(|s| s.ddl), Some(Ddl::DropIfExists { table: table("d", "order") }));
    let create =
        "CREATE TABLE IF NOT EXISTS p.f UUID '00-1' ON CLUSTER c (`k` String) ENGINE = KeeperMap('/x')";
    let ddl = Ddl::CreateIfNotExists { table: table("p", "f") };
    assert_eq!(parse_statement(create), Some(Statement { ddl, cluster: "c".into() }));
}

// proves: D-3
#[test]
fn anything_else_is_not_ours() {
    for text in [
        "",
        "EXCHANGE TABLES a.b AND c.d",
        "EXCHANGE DICTIONARIES a.b AND c.d ON CLUSTER x",
        "EXCHANGE TABLES b AND c.d ON CLUSTER x",
        "EXCHANGE TABLES a.b AND c.d ON CLUSTER x SETTINGS a = 1",
        "RENAME TABLE a.b TO c.d, e.f TO g.h ON CLUSTER x",
        "DROP TABLE a.b ON CLUSTER x",
        "DROP TABLE IF EXISTS a.b ON CLUSTER x SYNC",
        "EXCHANGE TABLES a.`b AND c.d ON CLUSTER x",
        "SELECT 'EXCHANGE TABLES a.b AND c.d ON CLUSTER x'",
    ] {
        assert_eq!(parse_statement(text), None, "{text}");
    }
}

// proves: A-4
#[test]
fn comments_on_columns_do_not_count_and_quoting_does_not_either() {
    let a = "CREATE TABLE s.t (`id` UInt64 COMMENT 'it''s', `comment` String DEFAULT 'COMMENT') ENGINE = X";
    let b = "CREATE TABLE s.u UUID 'x' (id UInt64, `comment` String DEFAULT 'COMMENT') ENGINE = Y";
    assert_eq!(table_elements(a).map(|t| fingerprint(&t)), table_elements(b).map(|t| fingerprint(&t)));
    let c = "CREATE TABLE s.u (id UInt32, `comment` String DEFAULT 'COMMENT') ENGINE = Y";
    assert_ne!(table_elements(a).map(|t| fingerprint(&t)), table_elements(c).map(|t| fingerprint(&t)));
}

// proves: P-6
#[test]
fn a_logged_statement_has_no_cluster_and_may_lack_its_database() {
    let dropped = |database| Some(Ddl::DropIfExists { table: table(database, "a.b") });
    assert_eq!(parse_logged("DROP TABLE IF EXISTS `a.b`", "d"), dropped("d"));
    assert_eq!(parse_logged("DROP TABLE IF EXISTS other.`a.b`", "d"), dropped("other"));
    let create =
        parse_logged("CREATE TABLE IF NOT EXISTS f UUID '00-1' (`k` String) ENGINE = KeeperMap('/x')", "d");
    assert_eq!(create, Some(Ddl::CreateIfNotExists { table: table("d", "f") }));
    for text in [
        "EXCHANGE TABLES d.a AND d.b ON CLUSTER c",
        "CREATE TABLE IF NOT EXISTS d.f ON CLUSTER c (`k` String)",
        "DROP TABLE IF EXISTS a SYNC",
        "RENAME TABLE d.a TO d.b, d.c TO d.e",
    ] {
        assert_eq!(parse_logged(text, "d"), None, "{text}");
    }
}
