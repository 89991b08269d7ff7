{#- Creates and loads a candidate. Returns the table that reads all of its rows: itself, or a Distributed table over it. -#}
{% macro publication_fill(candidate, target, way) %}
  {%- set kind = config.get('materialized') -%}
  {%- set distributed = kind.startswith('distributed_') -%}
  {%- set routed = distributed or (kind == 'publication' and publication.publication_is_sharded()) -%}
  {%- set whole = candidate.incorporate(path={'identifier': candidate.identifier ~ '_all'}) if routed else candidate -%}
  {%- set query = publication.publication_first_snapshot() if kind == 'snapshot' else sql -%}
  {%- if distributed %}{% do publication.publication_refuse_double_writes() %}{% endif -%}

  {%- if way != 'new' %}{% do publication.publication_increment(candidate, target, way, distributed) %}{% endif -%}
  {%- if way != 'merged' and distributed -%}
    {% do publication.publication_create_local(candidate) %}
  {%- elif way != 'merged' -%}
    {% do publication.publication_create(candidate, query, []) %}
  {%- endif -%}
  {%- if kind == 'publication' %}{% do publication.publication_refuse_hidden_columns(candidate, publication.publication_options()) %}{% endif -%}
  {%- if routed %}{% do run_query(create_distributed_table(whole, candidate)) %}{% endif -%}
  {%- if way != 'merged' %}{% do publication.publication_load(whole, query) %}{% endif -%}
  {%- if routed and config.get('engine', '').startswith('Replicated') -%}
    {#- The count and the tests may read any replica of a shard. -#}
    {% do run_query('system sync replica on cluster ' ~ adapter.get_clickhouse_cluster_name() ~ ' ' ~ candidate) %}
  {%- endif -%}
  {{ return(whole) }}
{% endmacro %}

{% macro publication_first_snapshot() %}
  {%- set strategy = strategy_dispatch(config.get('strategy'))(model, 'snapshotted_data', 'source_data', model['config'], false) -%}
  {%- set query = build_snapshot_table(strategy, model['compiled_code']) -%}
  {% do check_time_data_types(query) %}
  {{ return(query) }}
{% endmacro %}

{#- The local table of a distributed model. As in the adapter, distributed_table takes its column types from a view. -#}
{% macro publication_create_local(candidate) %}
  {%- if candidate.schema != this.schema %}{% do create_schema(candidate) %}{% endif -%}
  {%- if config.get('materialized') == 'distributed_table' -%}
    {%- set view = candidate.incorporate(path={'identifier': candidate.identifier ~ '_view'}) -%}
    {% do run_query(create_view_as(view, sql)) %}
    {% do run_query(create_empty_table_from_relation(candidate, view)) %}
    {% do publication.publication_drop([view]) %}
  {%- else -%}
    {%- if config.get('contract').enforced %}{% do get_assert_columns_equivalent(sql) %}{% endif -%}
    {% do run_query(create_empty_table_from_relation(candidate, none, sql)) %}
  {%- endif -%}
{% endmacro %}

{#- Applies on_schema_change. The legacy strategy then loads the candidate in place of its own intermediate table. -#}
{% macro publication_increment(candidate, target, way, distributed) %}
  {%- set existing = load_cached_relation(this) -%}
  {%- set key = config.get('unique_key') or none -%}
  {%- set key = key if key is string or key is none else key | join(', ') -%}
  {% do adapter.validate_incremental_strategy(
    'legacy' if way == 'merged' else 'insert_overwrite',
    config.get('predicates') or config.get('incremental_predicates') or [], key, config.get('partition_by')) %}
  {%- set on_change = incremental_validate_on_schema_change(config.get('on_schema_change'), default='ignore') -%}
  {%- set changes = on_change != 'ignore'
    and adapter.check_incremental_schema_changes(on_change, target, sql, query_settings=config.get('query_settings', {})) -%}
  {%- if way == 'merged' -%}
    {% do clickhouse__incremental_legacy(existing, candidate, changes, key, distributed) %}
  {%- elif changes -%}
    {% do clickhouse__apply_column_changes(changes, existing, distributed) %}
  {%- endif -%}
{% endmacro %}
