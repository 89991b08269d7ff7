{#- Builds a model as the adapter would, but as a candidate, and ends when the operator has made it live. Views, hooks and ref()
    then need no help. The project's materializations call this, because dbt does not let a package replace its own. -#}
{% macro build() %}
  {%- set kind = config.get('materialized') -%}
  {%- set plain = dbt['materialization_snapshot_default' if kind == 'snapshot' else 'materialization_' ~ kind | replace('publication', 'table') ~ '_clickhouse'] -%}
  {%- if not var('publication_requests', none) or publication.publication_is_plain() %}{{ return(plain()) }}{% endif -%}

  {%- if flags.EMPTY or invocation_args_dict.get('sample') -%}
    {% do exceptions.raise_compiler_error(
      '--empty and --sample would leave the live table ' ~ this ~ ' without its rows. Use a target that builds plain tables.') %}
  {%- endif -%}
  {#- A misspelt key fails before the load. -#}
  {% do publication.publication_options() %}
  {%- set target = publication.publication_target() -%}
  {% do publication.publication_clear_earlier_runs(target) %}
  {%- set way = publication.publication_way(target) -%}
  {% do publication.publication_check_adapter(way) %}
  {% do context.update(clickhouse__run_alter_table_command=publication.publication_alter, create_columns=publication.publication_add_columns) %}
  {%- if not way %}{{ return(plain()) }}{% endif -%}
  {%- set candidate = publication.publication_candidate_of(target, way) -%}
  {% do publication.publication_refuse_names(target, candidate) %}
  {% do publication.publication_refuse_config(target, way) %}
  {%- if way == 'snapshot' -%}
    {% do publication.publication_wait_for_parents(model) %}
    {% do publication.publication_refuse_changed_values(model['compiled_code'], 'select * from ' ~ this) %}
    {#- The adapter builds the whole new table, and swaps it in through this macro. -#}
    {% do context.update(exchange_tables_atomic=publication.publication_exchange) %}
    {% do context.update(create_columns=publication.publication_widen_snapshot, snapshot_merge_sql=publication.publication_merge_snapshot) %}
    {{ return(plain()) }}
  {%- endif -%}

  {%- set existing = load_cached_relation(this) -%}
  {%- set live = this.incorporate(type='table', can_on_cluster=target.can_on_cluster) -%}
  {%- set distributed = kind.startswith('distributed_') -%}
  {{ run_hooks(pre_hooks, inside_transaction=false) }}
  {{ run_hooks(pre_hooks, inside_transaction=true) }}
  {% do publication.publication_wait_for_parents(model) %}
  {%- set whole = publication.publication_fill(candidate, target, way) -%}
  {% do publication.publication_publish(candidate, whole, target, way) %}

  {%- if distributed and way != 'partitions' %}{% do run_query(create_distributed_table(live, target)) %}{% endif -%}
  {%- for table in ([target, live] if distributed else [live]) -%}
    {% do apply_grants(table, config.get('grants'), should_revoke=should_revoke(existing, true)) %}
  {%- endfor -%}
  {#- A new table got its comments as a candidate. -#}
  {%- if distributed or way != 'new' %}{% do persist_docs(live, model) %}{% endif -%}
  {{ run_hooks(post_hooks, inside_transaction=true) }}
  {{ run_hooks(post_hooks, inside_transaction=false) }}
  {% do publication.publication_finished().append(model.unique_id) %}
  {% do store_raw_result('main', message='OK', code='OK', rows_affected=none) %}
  {{ return({'relations': [live]}) }}
{% endmacro %}

{#- build() replaces these macros. An adapter that no longer calls one would change the live table behind the operator's back. -#}
{% macro publication_check_adapter(way) %}
  {%- set callers = {
    'snapshot': {'exchange_tables_atomic': 'clickhouse__snapshot_merge_sql', 'create_columns': 'materialization_snapshot_default',
      'snapshot_merge_sql': 'materialization_snapshot_default'},
    'partitions': {'clickhouse__run_alter_table_command': 'clickhouse__add_columns'},
  } -%}
  {%- for replaced, name in callers.get(way, {}).items() if name not in context or replaced not in context[name].macro.macro_sql -%}
    {% do exceptions.raise_compiler_error(
      this ~ ' was not built, because the macro ' ~ name ~ ' does not call ' ~ replaced ~ ', which this package replaces. '
      ~ 'Use dbt-clickhouse 1.10 without an override of that macro.') %}
  {%- endfor -%}
{% endmacro %}

{#- What would otherwise fail only after the load. -#}
{% macro publication_refuse_config(target, way) %}
  {%- set cluster, literal = adapter.get_clickhouse_cluster_name(), publication.publication_literal -%}
  {%- if config.get('disable_on_cluster') and cluster and not target.can_on_cluster and run_query(
    'select 1 from system.clusters where not is_local and cluster = ' ~ literal(cluster[1:-1]) ~ ' and ' ~ literal(target.schema)
    ~ " not in (select name from system.databases where engine = 'Replicated')").rows -%}
    {% do exceptions.raise_compiler_error(
      this ~ " has disable_on_cluster, but the operator publishes on every replica. Remove it, or add meta={'publication_enabled': false}.") %}
  {%- endif -%}
  {%- set path = modules.re.match("Replicated\\w*\\s*\\(\\s*'([^']*)'", config.get('engine', '')) -%}
  {%- if way == 'merged' and config.get('materialized') == 'incremental' and path and '{uuid}' not in path.group(1) -%}
    {% do exceptions.raise_compiler_error(
      'The legacy strategy copies ' ~ this ~ ' together with its Keeper path, which two tables cannot share. '
      ~ "Put {uuid} into the path of the model's engine.") %}
  {%- endif -%}
{% endmacro %}

{#- The adapter changes columns only on the shard that it is connected to, and the operator refuses a target whose shards differ. -#}
{% macro publication_alter(action, relation, local=none, distributed=false) %}
  {%- for table in ([local, relation] if distributed else [relation]) -%}
    {% do run_query('alter table ' ~ table ~ ' ' ~ on_cluster_clause(relation) ~ ' ' ~ action) %}
  {%- endfor -%}
{% endmacro %}

{% macro publication_add_columns(relation, columns) %}
  {%- for column in columns -%}
    {% do publication.publication_alter(
      'add column if not exists ' ~ adapter.quote(column.name) ~ ' ' ~ column.data_type ~ ' settings alter_sync = 2', relation) %}
  {%- endfor -%}
{% endmacro %}

{#- The table that stores the model's rows. -#}
{% macro publication_target() %}
  {%- if config.get('materialized') == 'publication' -%}
    {{ return(publication.publication_candidate('').incorporate(path={'identifier': this.identifier})) }}
  {%- elif not config.get('materialized').startswith('distributed_') -%}
    {{ return(this.incorporate(type='table')) }}
  {%- elif not adapter.get_clickhouse_cluster_name() -%}
    {% do exceptions.raise_compiler_error(this ~ ' is a Distributed table. Set `cluster` in the dbt profile.') %}
  {%- endif -%}
  {{ return(this.incorporate(type='table', path={
    'schema': adapter.get_clickhouse_local_db_prefix() ~ this.schema,
    'identifier': this.identifier ~ adapter.get_clickhouse_local_suffix()})) }}
{% endmacro %}

{% macro publication_candidate_of(target, way) %}
  {%- set mark = '__part_dbt' if way == 'partitions' else '__pub_dbt' -%}
  {{ return(target.incorporate(path={'identifier': target.identifier ~ mark ~ local_md5(invocation_id)[:12]})) }}
{% endmacro %}

{#- The adapter has a function for this, but its arguments differ between its releases. -#}
{% macro publication_strategy() %}
  {%- set strategy = config.get('incremental_strategy') or 'default' -%}
  {%- set default = 'delete_insert' if target.use_lw_deletes else 'legacy' -%}
  {#- Without lightweight deletes the adapter would fall back to `legacy`, and swap the table itself. This fails then. -#}
  {%- if strategy == 'default' and target.use_lw_deletes and config.get('unique_key') and 'incremental' in config.get('materialized') -%}
    {% do adapter.validate_incremental_strategy(default, [], config.get('unique_key'), none) %}
  {%- endif -%}
  {{ return(default if strategy == 'default' else strategy.replace('+', '_')) }}
{% endmacro %}

{#- How this run changes the table, by the adapter's rules:
    new         all rows come from the model's query
    merged      the legacy strategy copies the other rows into a new table
    snapshot    a snapshot that exists, which does the same
    partitions  insert_overwrite
    none        dbt writes into the live table, or the operator cannot publish it -#}
{% macro publication_way(target) %}
  {%- set kind = config.get('materialized') -%}
  {%- set existing = load_cached_relation(this) -%}
  {%- set strategy = publication.publication_strategy() -%}
  {%- if kind == 'publication' -%}
    {{ return('new') }}
  {%- elif 'MergeTree' not in config.get('engine', 'MergeTree') or ('incremental' in kind and strategy == 'microbatch') -%}
    {{ return(none) }}
  {%- elif kind == 'table' -%}
    {{ return(none if clickhouse__get_dbt_mvs_for_target(existing) else 'new') }}
  {%- elif kind == 'snapshot' and existing -%}
    {%- if existing.is_table and not existing.can_exchange -%}
      {% do exceptions.raise_compiler_error('dbt would drop ' ~ this ~ ' instead of swapping it. Set `check_exchange: false` in the profile.') %}
    {%- endif -%}
    {{ return('snapshot') }}
  {%- elif 'incremental' not in kind or should_full_refresh() or (existing and existing.is_view) -%}
    {{ return('new') }}
  {%- elif not load_cached_relation(target) -%}
    {%- if existing -%}
      {#- The query was compiled as an increment. -#}
      {% do exceptions.raise_compiler_error(this ~ ' exists, but ' ~ target ~ ' does not. Run the model with --full-refresh.') %}
    {%- endif -%}
    {{ return('new') }}
  {%- elif not existing -%}
    {#- The query was compiled as a first run, and would add all rows again. -#}
    {% do run_query(create_distributed_table(this, target)) %}
    {% do exceptions.raise_compiler_error(this ~ ' was missing, and has been created again over ' ~ target ~ '. Repeat the run.') %}
  {%- elif config.get('inserts_only') -%}
    {{ return(none) }}
  {%- endif -%}
  {{ return('partitions' if strategy == 'insert_overwrite' else 'merged' if strategy == 'legacy' and config.get('unique_key') else none) }}
{% endmacro %}

{#- The on-run-start hook. Without its line in the project, a materialization would swap tables unchecked and unapproved. -#}
{% macro publication_check_project() %}
  {%- if not execute or not var('publication_requests', none) -%}
    {{ return('') }}
  {%- elif target.name not in var('publication_targets', [target.name]) -%}
    {{ return(log('publication_targets does not list ' ~ target.name ~ ', so this run builds plain tables.', info=true)) }}
  {%- elif var('publication_set', none) -%}
    {% do exceptions.raise_compiler_error(
      'With publication_requests each model goes live on its own, so a run cannot be one set. Unset it or publication_set.') %}
  {%- endif -%}
  {%- set missing = [] -%}
  {%- for node in graph.nodes.values() if (node.unique_id in selected_resources or not selected_resources)
    and node.config.materialized in ['table', 'distributed_table', 'incremental', 'distributed_incremental', 'snapshot']
    and (node.config.meta or {}).get('publication_enabled', true) -%}
    {%- set kind = node.config.materialized -%}
    {%- if 'materialization_' ~ kind ~ '_clickhouse' not in context.get(project_name, {}) -%}
      {% do missing.append('{' ~ '% materialization ' ~ kind ~ ", adapter='clickhouse' %}{{ return(publication.build()) }}{" ~ '% endmaterialization %}') %}
    {%- endif -%}
  {%- endfor -%}
  {%- if missing -%}
    {% do exceptions.raise_compiler_error(
      'Some models would not be published through the operator. Add this to a file in macros/, or set publication_enabled: false '
      ~ 'in their meta:\n' ~ missing | unique | join('\n')) %}
  {%- endif -%}
  {{ return('') }}
{% endmacro %}
