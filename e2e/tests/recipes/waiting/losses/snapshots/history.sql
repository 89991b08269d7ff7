{% snapshot history %}
{{ config(unique_key='id', strategy='check', check_cols=['amount']) }}
select 1 as id, {{ 1 if var('run') == 1 else 300 }} as amount
{% endsnapshot %}
