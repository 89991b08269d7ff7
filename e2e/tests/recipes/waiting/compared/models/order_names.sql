{{ config(
    materialized='dictionary', fields=[('id', 'UInt64'), (changed('label', 'title'), 'String')],
    primary_key='id', layout='HASHED()', lifetime='0',
) }}
select id, {{ changed('label', 'title') }} from {{ ref('orders') }}
