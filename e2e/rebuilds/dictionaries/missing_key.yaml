# The dictionary lacks a key, for which dictGet would give 0. A lookup that such a row does not reach is fine, and so is a stated default.
# proves: Y-1
steps:
  - sql: |
      CREATE TABLE sites (site UInt64, plan UInt32) ENGINE = MergeTree ORDER BY tuple();
      INSERT INTO sites SELECT number, number + 100 FROM numbers(96);
      CREATE DICTIONARY plans (site UInt64, plan UInt32) PRIMARY KEY site
        SOURCE(CLICKHOUSE(DB '{db}' TABLE 'sites')) LAYOUT(HASHED()) LIFETIME(0);
      GRANT dictGet ON {db}.plans TO {db}_rebuilder;
      CREATE TABLE target (id UInt64, site UInt64, plan UInt32) ENGINE = MergeTree ORDER BY id;
      CREATE TABLE target__pub_new AS target;
      CREATE TABLE target__pub_nested AS target;
      CREATE TABLE target__pub_branch AS target;
      CREATE TABLE target__pub_filtered AS target;
      CREATE TABLE target__pub_default AS target;
      INSERT INTO target SELECT number, number % 97, 7 FROM numbers(1000);
  - rebuild: {candidate: target__pub_new, columns: {plan: "dictGet('{db}.plans', 'plan', site)"}}
  - expect: {status: Failed, error: [columns.plan, a key that its dictionary lacks, dictGetOrDefault]}
  - rebuild:
      candidate: target__pub_nested
      columns: {plan: "dictGet('{db}.plans', 'plan', id % 2) + arraySum(it -> dictGetUInt32('{db}.plans', 'plan', it), [site])"}
  - expect: {status: Failed, error: [a key that its dictionary lacks]}
  - rows: {of: SELECT DISTINCT plan FROM target, equal: SELECT 7}
  - rebuild: {candidate: target__pub_branch, columns: {plan: "if(site >= 96, plan, dictGet('{db}.plans', 'plan', site))"}}
  - expect: {status: Succeeded}
  - rows:
      of: SELECT * FROM target
      equal: SELECT number, number % 97 AS site, if(site = 96, 7, site + 100) FROM numbers(1000)
  - rebuild: {candidate: target__pub_default, columns: {plan: "dictGetOrDefault('{db}.plans', 'plan', site, 1)"}}
  - expect: {status: Succeeded}
  - rebuild: {candidate: target__pub_filtered, columns: {plan: "dictGet('{db}.plans', 'plan', site)"}, where: site < 96, accept: [LostHistory]}
  - expect: {status: Succeeded}
