{{ config(pre_hook="truncate table {{ this }}") }}
select number id from numbers(10)
