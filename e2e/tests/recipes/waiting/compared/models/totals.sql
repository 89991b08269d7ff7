{{ config(
    pre_hook="insert into {{ ref('journal') }} select count(), 'before' from {{ ref('orders') }}",
    post_hook="insert into {{ ref('journal') }} select sum(amount), 'after' from {{ this }}",
) }}
select customer_id as id, sum(amount) as amount from {{ ref('orders') }}
where not throwIf(customer_id in (select id from {{ source('shop_raw', 'broken') }}), 'the source is broken')
group by customer_id
