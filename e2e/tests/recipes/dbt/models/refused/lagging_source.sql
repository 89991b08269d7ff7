select id from {{ source('shop', 'lagging') }}
