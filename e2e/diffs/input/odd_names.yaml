# Names stay text.
- sql: |
    CREATE TABLE `it's a.b; --` (`the id` UInt8, `a\`b` String, `x'); --` String, `back\\slash` String, `{p:UInt8}` String, `größe` String, `select` String, `n.x` Array(UInt8))
      ENGINE = ReplacingMergeTree PARTITION BY `the id` ORDER BY (`the id`, `a\`b`);
    CREATE TABLE `100% {new}` AS `it's a.b; --`;
    INSERT INTO `it's a.b; --` VALUES (1, '', 'a', 'a', 'a', 'a', 'a', [1]);
    INSERT INTO `100% {new}` VALUES (1, '', 'b', 'b', 'b', 'b', 'b', [2]);
- diff: |-
    "$db.`it's a.b; --`" "$db.`100% {new}`" --where "`the id` = 1" --ignore-column "x'); --"
  exit: 1
  counts: [0, 0, 1]
  table:
    key: [the id, a`b]
    changedColumns: {"x'); --": null, back\slash: 1, "{p:UInt8}": 1, größe: 1, select: 1, n.x: 1}
  says: [größe]
