# dbt names a staging model SOURCE__ENTITY, so a user's table may have one of our infixes.
steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT 1 AS id;
      CREATE TABLE events__pub_next AS events;
      CREATE TABLE gone__retired_0123456789abcdef AS events;
      CREATE TABLE stg_ads__pub_revenue ENGINE = MergeTree ORDER BY id AS SELECT 2 AS id;
      CREATE TABLE stg_erp__part_numbers ENGINE = MergeTree ORDER BY id AS SELECT 3 AS id;
      CREATE TABLE stg_hr__retired_employees ENGINE = MergeTree ORDER BY id AS SELECT 4 AS id;
      CREATE VIEW stg_hr__retired_teams AS SELECT id FROM events
  - run: import $db --finish --yes
    refuses: [[stg_ads__pub_revenue, Rename], [stg_hr__retired_employees, Rename]]
    says: ["old tables: events__pub_next, gone__retired_0123456789abcdef"]
  - old: DROP TABLE events__pub_next, gone__retired_0123456789abcdef
  - run: import $db --finish --yes --skip stg_ads__pub_revenue --skip stg_hr__retired_employees
    json: {created: [events, stg_erp__part_numbers, stg_hr__retired_teams]}
  - same: [SELECT * FROM stg_erp__part_numbers, SELECT * FROM stg_hr__retired_teams]
