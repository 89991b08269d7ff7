{{ config(
    pre_hook="insert into shop.hooked_log select count(), 'before' from {{ this }}",
    post_hook=[
        "grant on cluster main select on {{ this }} to stocktaker",
        "insert into shop.hooked_log select 0, '{{ this }}' -- from {{ this }}",
        "create or replace view shop.hooked_view on cluster main as select id from {{ this }}",
    ],
) }}
select number id from numbers(2)
