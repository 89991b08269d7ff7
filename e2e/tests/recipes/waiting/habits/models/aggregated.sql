{{ config(engine='ReplicatedAggregatingMergeTree') }}
select 1 as id, 'a' as name, maxSimpleState({{ var('run') }}) as run
