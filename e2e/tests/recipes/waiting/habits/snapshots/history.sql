{% snapshot history %}
{{ config(unique_key='id', strategy='check', check_cols=['run'], engine='ReplicatedMergeTree', order_by='id',
  meta={'publication_checks': [{'name': 'columns', 'schema': 'Identical' if var('run') == 2 else 'Compatible'}]}) }}
select 1 as id, {{ var('run') }} as run {% if var('run') > 1 %}, 7 as added {% endif %}
{% endsnapshot %}
