{% set column = 'title' if var('run') > 1 else 'label' %}
{{ config(materialized='dictionary', fields=[('id', 'UInt64'), (column, 'String')], primary_key='id', layout='HASHED()', lifetime='0') }}
select id, {{ column }} from {{ ref('names') }}
