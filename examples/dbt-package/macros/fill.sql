{#- Creates and loads a candidate. Returns the table that reads all of its rows: itself, or a Distributed table over it. -#}
{% macro publication_fill(candidate, target, way) %}
  {%- set kind = config.get('materialized') -%}
  {%- set distributed = kind.startswith('distributed_') -%}
  {%- set routed = distributed or (kind == 'publication' and publication.publication_is_sharded()) -%}
  {%- set whole = candidate.incorporate(path={'identifier': candidate.identifier ~ '_all'}) if routed else candidate -%}
  {%- set query = publication.publication_first_snapshot() if kind == 'snapshot' else sql -%}
  {%- if distributed %}{% do publication.publication_refuse_double_writes() %}{% endif -%}
  {% do publication.publication_keep_dimensions(target) %}

  {%- if way != 'new' %}{% do publication.publication_increment(candidate, target, way, distributed) %}{% endif -%}
  {%- if way != 'merged' and distributed -%}
    {% do publication.publication_create_local(candidate) %}
  {%- elif way != 'merged' -%}
    {% do publication.publication_create(candidate, query, []) %}
  {%- endif -%}
  {%- set columns = publication.publication_copy_target(candidate, target) if way == 'partitions' else none -%}
  {%- if kind == 'publication' %}{% do publication.publication_refuse_hidden_columns(candidate, publication.publication_options()) %}{% endif -%}
  {%- if routed %}{% do run_query(create_distributed_table(whole, candidate)) %}{% endif -%}
  {%- if way != 'merged' %}{% do publication.publication_load(whole, query, columns, candidate) %}{% endif -%}
  {%- if routed and config.get('engine', '').startswith('Replicated') -%}
    {#- The count and the tests may read any replica of a shard. -#}
    {% do run_query('system sync replica on cluster ' ~ adapter.get_clickhouse_cluster_name() ~ ' ' ~ candidate) %}
  {%- endif -%}
  {{ return(whole) }}
{% endmacro %}

{#- Partitions need the live table's own columns, in their order, and its indexes. So the empty candidate, which is what the model
    describes, gives way to a copy of the live table. Returns the columns that the query fills. -#}
{% macro publication_copy_target(candidate, target) %}
  {%- set re = modules.re -%}
  {%- set own, live = publication.publication_definition(candidate), publication.publication_definition(target) -%}
  {%- if own.elements == live.elements or '[HIDDEN]' in live.engine_full %}{{ return(none) }}{% endif -%}
  {%- set columns = adapter.get_columns_in_relation(candidate) | map(attribute='quoted') | join(', ') -%}
  {% do publication.publication_drop([candidate]) %}

  {#- The copy would convert values unchecked, blank a column, or replace other rows than the model means. -#}
  {%- set differences = [] -%}
  {%- for part in ['engine', 'partition_key', 'sorting_key'] if own[part] != live[part] %}{% do differences.append(part) %}{% endfor -%}
  {%- for name, type in own.types.items() if live.types.get(name) != type %}{% do differences.append('column ' ~ name) %}{% endfor -%}
  {%- for name in live.required if name not in own.types %}{% do differences.append('column ' ~ name) %}{% endfor -%}
  {%- if differences -%}
    {% do exceptions.raise_compiler_error(
      'No partition was replaced, because the model and ' ~ target ~ ' differ in: ' ~ differences | join(', ')
      ~ '. Make the model match the table, or run it with --full-refresh.') %}
  {%- endif -%}

  {%- set engine = live.engine_full | replace(live.id, '{uuid}') -%}
  {%- set engine = engine if '{uuid}' in engine else re.sub("^(Replicated\\w*\\('[^']*?)/?'", "\\1_{uuid}'", engine) -%}
  {%- set loose = 'allow_dimensions_outside_sorting_key' -%}
  {%- set engine = engine ~ (', ' ~ loose ~ ' = 1' if loose ~ ' = 1' in own.engine_full and loose not in engine) -%}
  {% do run_query('create table ' ~ candidate ~ ' ' ~ on_cluster_clause(candidate) ~ ' as ' ~ target ~ ' engine = ' ~ engine) %}
  {{ return(columns) }}
{% endmacro %}

{% macro publication_definition(table) %}
  {%- set schema, name = publication.publication_literal(table.schema), publication.publication_literal(table.identifier) -%}
  {%- set found = dict(run_query(
    "select engine, engine_full, partition_key, sorting_key, toString(uuid) as id, extract(create_table_query, ' [(].*[)] ENGINE = ') as elements"
    ~ ' from system.tables where database = ' ~ schema ~ ' and name = ' ~ name).rows[0].dict(), types={}, required=[]) -%}
  {%- for column, type, default in run_query(
    'select name, type, default_kind from system.columns where database = ' ~ schema ~ ' and table = ' ~ name).rows -%}
    {% do found.types.update({column: type}) %}
    {%- if not default %}{% do found.required.append(column) %}{% endif -%}
  {%- endfor -%}
  {{ return(found) }}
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
    {#- The new table has the model's types, but on shards those of the live table. -#}
    {%- set old, new = 'select * from ' ~ this, sql -%}
    {% do publication.publication_refuse_changed_values(new if distributed else old, old if distributed else new) %}
    {% do clickhouse__incremental_legacy(existing, candidate, changes, key, distributed) %}
  {%- elif changes and on_change == 'sync_all_columns' and (changes.columns_to_drop or changes.columns_to_modify) -%}
    {% do exceptions.raise_compiler_error(
      target ~ ' is unchanged, because sync_all_columns would drop or convert the live values of '
      ~ (changes.columns_to_drop + changes.columns_to_modify) | join(', ', attribute='name')
      ~ ' before any test, check or approval. Run the model with --full-refresh, or change the table with ALTER TABLE first.') %}
  {%- elif changes -%}
    {#- REPLACE PARTITION needs the same columns in both tables, so the operator admits no candidate before this. -#}
    {% do clickhouse__apply_column_changes(changes, existing, distributed) %}
  {%- endif -%}
{% endmacro %}

{#- The adapter inserts the rows of the query `rows` into columns with the types of the query `pattern`. ClickHouse would cut or wrap
    a value that does not fit, so each must come back as it was. One that wraps around comes back too, but has another sign meanwhile. -#}
{% macro publication_refuse_changed_values(rows, pattern) %}
  {%- set literal, settings, types = publication.publication_literal, adapter.get_model_query_settings(model), {} -%}
  {%- for column in run_query('describe (\n' ~ pattern ~ '\n) ' ~ settings).rows %}{% do types.update({column[0]: column[1]}) %}{% endfor -%}
  {%- for column in run_query('describe (\n' ~ rows ~ '\n) ' ~ settings).rows if types.get(column[0], column[1]) != column[1] -%}
    {%- set name, own, stored = adapter.quote(column[0]), column[1], types[column[0]] -%}
    {%- set converted = 'cast(' ~ name ~ ', ' ~ literal(stored) ~ ')' -%}
    {%- set was = 'toString(tuple(' ~ name ~ '))' -%}
    {%- if run_query('select 1 from (\n' ~ rows ~ '\n) where ' ~ was ~ ' != toString(tuple(cast(' ~ converted ~ ', ' ~ literal(own) ~ ')))'
      ~ ' or countSubstrings(' ~ was ~ ", '-') != countSubstrings(toString(tuple(" ~ converted ~ ")), '-') limit 1 " ~ settings).rows -%}
      {% do exceptions.raise_compiler_error(
        this ~ ' is unchanged, because its column ' ~ column[0] ~ ' would go from ' ~ own ~ ' into ' ~ stored ~ ', which cannot hold one of its values. '
        ~ "Give the column the live table's type in the model, or first change that type with ALTER TABLE.") %}
    {%- endif -%}
  {%- endfor -%}
{% endmacro %}
