{{ config(post_hook="delete from {{ this }} where id = 7") }}
select number id from numbers(10)
