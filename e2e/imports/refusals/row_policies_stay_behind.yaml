# The policy hides nothing from the reader, so the new table gets every tenant's rows.
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE open AS events;
      CREATE USER $db_tenant;
      CREATE ROW POLICY tenant ON $db.events USING id = 3 AS RESTRICTIVE TO $db_tenant
  - run: import $db --finish --yes
    refuses: [[row policy tenant, events, --accept ExposedRows]]
  - run: import $db --dry-run --accept ExposedRows
  - run: import $db.open --dry-run
  - new_each: |
      CREATE USER $db_tenant;
      GRANT SELECT ON $db.* TO $db_tenant
  - new: &policy CREATE ROW POLICY tenant ON $db.* USING id = 3 AS RESTRICTIVE TO $db_tenant
  - run: import $db --dry-run
    refuses: [[row policy tenant, ":$new_2_tcp_port"]]
  - new_2: *policy
  - run: import $db --finish --yes
  - new_each: REVOKE SHOW ROW POLICIES ON *.*, SELECT ON system.row_policies FROM $author
  - run: import $db --dry-run
    refuses: [[cannot tell, system.row_policies]]
  - old: |
      DROP ROW POLICY tenant ON $db.events;
      DROP USER $db_tenant
  - new_each: |
      DROP ROW POLICY tenant ON $db.*;
      DROP USER $db_tenant
  - run: import $db --dry-run
