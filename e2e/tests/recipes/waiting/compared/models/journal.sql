-- Hooks write here. It is left to dbt because of its engine.
{{ config(engine='Log') }}
select toUInt64(0) as id, 'created' as event
