{{ config(sharding_key='id >= 3') }}
select number id from numbers(10)
