# The official image logs at this level. Every case ends by searching the logs for the passwords.
steps:
  - configure: {old: &trace <logger><level>trace</level></logger>, new_each: *trace}
  - old: CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10)
  - new: CREATE TABLE events $on (id UInt64, CONSTRAINT small CHECK id < 5) ENGINE = $RMergeTree ORDER BY id
  # A failed INSERT is logged with its text.
  - run: import $db
    errors: [[events]]
  - run: import $db --cancel
  - new: DROP TABLE events $on SYNC
  # The command that stops the writers shows the arguments of its parent.
  - run: import $db --finish --stop-writers "cat /proc/$PPID/cmdline >&2"
    says: [--from-url]
