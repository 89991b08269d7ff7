{{ config(engine='ReplicatedReplacingMergeTree', post_hook='optimize table {{ this }} final settings alter_sync = 2',
  query_settings={'optimize_on_insert': 0}) }}
select intDiv(number, 2) as id from numbers(4)
