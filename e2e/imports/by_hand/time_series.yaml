steps:
  - old: |
      CREATE TABLE events ENGINE = MergeTree ORDER BY id AS SELECT number AS id FROM numbers(10);
      CREATE TABLE metrics ENGINE = TimeSeries SETTINGS allow_experimental_time_series_table = 1;
      INSERT INTO FUNCTION timeSeriesData($db.metrics) SELECT generateUUIDv4(), now64(), 1
  - run: import $db --finish --yes
    refuses: [[metrics, TimeSeries, --skip metrics]]
  - run: import $db --finish --yes --skip metrics
    json: {byHand: [{name: metrics}]}
    says: [its rows are not copied]
