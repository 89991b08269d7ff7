{{ config(materialized='table') }}
select number id, toDate('2100-01-01') day, toUInt64(getSetting('max_threads')) threads from numbers(10)
