# A Join table stores rows. A Set cannot be read, and a Merge table or a dictionary stores none.
- sql: |
    CREATE DATABASE $db_copy;
    GRANT SELECT ON $db_copy.* TO $db;
    CREATE TABLE names (id UInt64, name String) ENGINE = Join(ANY, LEFT, id);
    CREATE TABLE $db_copy.names AS names;
    INSERT INTO names VALUES (1, 'Ada');
    INSERT INTO $db_copy.names VALUES (1, 'Ada');
    CREATE TABLE merged AS names ENGINE = Merge($db, '^names$');
    CREATE TABLE $db_copy.merged AS names ENGINE = Merge($db_copy, '^names$');
    CREATE DICTIONARY lookup (id UInt64, name String) PRIMARY KEY id SOURCE(NULL()) LAYOUT(FLAT()) LIFETIME(0);
    CREATE DICTIONARY $db_copy.lookup (id UInt64, name String) PRIMARY KEY id SOURCE(NULL()) LAYOUT(FLAT()) LIFETIME(0);
- {diff: $db $db_copy, exit: 0, says: [merged, lookup]}
- sql: |
    CREATE TABLE blocked (id UInt64) ENGINE = Set;
    CREATE TABLE $db_copy.blocked AS blocked;
    INSERT INTO blocked VALUES (1);
- {diff: $db $db_copy, exit: 3, says: [blocked]}
- sql: INSERT INTO $db_copy.names VALUES (2, 'Bo')
- {diff: $db $db_copy, exit: 1, says: [Bo]}
