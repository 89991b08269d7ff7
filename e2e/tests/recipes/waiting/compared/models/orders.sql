{{ config(post_hook="delete from {{ this }} where id = 7", indexes=[{"name": "by_amount", "definition": "amount TYPE minmax GRANULARITY 1"}]) }}
select id, customer_id, day, amount, status, channel, batch, updated_at,
    'n' as {{ changed('note', 'remark') }}, -- nothing reads it
    concat('order ', toString(id)) as {{ changed('label', 'title') }}, -- a view reads it
    {{ changed('toUInt8(id)', 'toUInt32(id + 1000)') }} as quantity
    {{ changed('', ', id % 3 as discount') }}
from {{ ref('staged') }}
