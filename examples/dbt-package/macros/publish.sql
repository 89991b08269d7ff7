{#- Tests a loaded candidate, and has the operator publish it. The model fails unless the table is live on every replica. A
    candidate that is not published stays until the model's next run, so that its author can look at it. -#}
{% macro publication_publish(candidate, whole, target, way) %}
  {%- set options = publication.publication_options() -%}
  {%- if config.get('materialized') != 'publication' -%}
    {#- Plain dbt builds empty tables too. That is harmless while the live table has no rows to lose. -#}
    {% do options.setdefault('allow_empty', way == 'partitions' or not publication.publication_has_rows(target)) %}
    {% do options.setdefault('allow_empty_shards', true) %}
  {%- endif -%}
  {%- set helpers = [] if whole is sameas candidate else [whole] -%}
  {%- set partitions = publication.publication_partitions(whole) if way == 'partitions' else none -%}
  {%- if partitions == [] %}{{ return(publication.publication_drop([candidate] + helpers)) }}{% endif -%}

  {%- set columns = adapter.get_columns_in_relation(candidate) | map(attribute='quoted') | join(', ') if partitions -%}
  {%- set tested = whole ~ (' final' if publication.publication_is_optimized() else '') -%}
  {% do publication.publication_test(tested if not partitions else
    '(select ' ~ columns ~ ' from ' ~ tested ~ ' union all select ' ~ columns ~ ' from ' ~ this
    ~ " where _partition_id not in ('" ~ partitions | join("', '") ~ "'))") %}
  {%- set rows = publication.publication_rows(candidate, whole, options.allow_empty is sameas true) -%}
  {%- set spec = publication.publication_spec(candidate, target.identifier, rows, options) -%}
  {%- if partitions %}{% do spec.update(partitions=partitions) %}{% endif -%}
  {% do publication.publication_drop(helpers) %}

  {#- After each refusal, one table that is in the way is dropped. -#}
  {%- set dropped = [] -%}
  {%- for attempt in range(1, graph.nodes | length + 3) -%}
    {%- set answer = publication.publication_request(spec, attempt, ['APPROVAL_REQUIRED'] if dropped else []) -%}
    {%- if answer.outcome == 'Succeeded' -%}
      {%- for table in dropped if table.relation.identifier != this.identifier and '__dbt_' not in table.relation.identifier -%}
        {% do log(table.relation ~ ' is dropped until this run builds it again, because ' ~ model.name ~ ' changed its columns.', info=true) %}
      {%- endfor -%}
      {{ return(log(model.name ~ ' is live. ' ~ answer.why)) }}
    {%- elif answer.code == 'LATE_WRITES' -%}
      {% do exceptions.raise_compiler_error(target ~ ' is published, but somebody wrote to it meanwhile. ' ~ answer.why) %}
    {%- elif answer.outcome != 'Failed' -%}
      {% do exceptions.raise_compiler_error(
        target ~ ' may still go live: its request is withdrawn, but has not ended. ' ~ answer.why
        ~ (' The next run creates ' ~ dropped | join(', ', attribute='relation') ~ ' again.' if dropped)) %}
    {%- endif -%}
    {#- Dropping a view would not lift a refusal for a materialized view that goes stale. -#}
    {%- set has_stale_views = answer.code == 'DEPENDENTS_PRESENT' and 'StaleViews' in answer.why -%}
    {%- set obstacle = way != 'partitions' and not has_stale_views and publication.publication_obstacle(answer.code, target, candidate) -%}
    {%- if not obstacle -%}
      {%- for table in dropped | reverse %}{% do run_query(table.definition) %}{% endfor -%}
      {#- A Merge pattern that this user cannot see may be reading it. -#}
      {%- if answer.code == 'DEPENDENTS_PRESENT' %}{% do publication.publication_drop([candidate]) %}{% endif -%}
      {% do exceptions.raise_compiler_error(
        target ~ ' was not published, and is unchanged. ' ~ answer.why
        ~ (' If a view of this project would break, select it too, with dbt build and not dbt retry.'
           ~ ' For a dictionary, build both once with the old and the new column, and then remove the old one.'
           if answer.code == 'DEPENDENTS_PRESENT' and not has_stale_views)
        ~ (" In dbt, accept it with meta={'publication_accept': ['StaleViews']}." if has_stale_views)
        ~ (' ' ~ dropped | join(', ', attribute='relation') ~ ' cannot stay during this change, and would be missing until it is approved.'
           ~ ' Drop or change that first.' if dropped and answer.code == 'APPROVAL_REQUIRED')) %}
    {%- endif -%}
    {% do adapter.drop_relation(obstacle.relation) %}
    {% do dropped.append(obstacle) %}
  {%- endfor -%}
  {% do exceptions.raise_compiler_error(target ~ ' was not published, because other tables kept getting in its way. Repeat the run.') %}
{% endmacro %}

{#- Whether any server stores rows in the table. -#}
{% macro publication_has_rows(table) %}
  {%- set literal, cluster = publication.publication_literal, adapter.get_clickhouse_cluster_name() -%}
  {%- set filled = 'select name from system.tables where database = ' ~ literal(table.schema) ~ ' and name = ' ~ literal(table.identifier)
    ~ ' and total_rows > 0' -%}
  {{ return(run_query('select name from clusterAllReplicas(' ~ literal(cluster[1:-1]) ~ ', view(' ~ filled ~ '))' if cluster else filled).rows | length > 0) }}
{% endmacro %}

{#- dbt would add a snapshot's new columns to the live table. A copy gets them instead, so they go live with their rows. -#}
{% macro publication_widen_snapshot(live, columns) %}
  {%- if not columns %}{{ return('') }}{% endif -%}
  {%- set wide = live.incorporate(path={'identifier': live.identifier ~ '__snapshot_wide'}) -%}
  {%- set kept = adapter.get_columns_in_relation(live) | map(attribute='quoted') | join(', ') -%}
  {% do run_query('create table ' ~ wide ~ ' ' ~ on_cluster_clause(wide) ~ ' as ' ~ live) %}
  {% do publication.publication_add_columns(wide, columns) %}
  {% do publication.publication_load(wide, 'select ' ~ kept ~ ' from ' ~ live, kept) %}
  {% do context.update(publication_wide_snapshot=wide) %}
{% endmacro %}

{% macro publication_merge_snapshot(target, source, insert_cols) %}
  {{ return(dbt.snapshot_merge_sql(context.get('publication_wide_snapshot', target), source, insert_cols)) }}
{% endmacro %}

{#- Takes the place of the adapter's exchange_tables_atomic(). -#}
{% macro publication_exchange(built, live) %}
  {%- set target = publication.publication_target() -%}
  {%- set candidate = publication.publication_candidate_of(target, 'snapshot') -%}
  {% do run_query('rename table ' ~ built ~ ' to ' ~ candidate ~ ' ' ~ on_cluster_clause(candidate)) %}
  {%- if 'publication_wide_snapshot' in context %}{% do publication.publication_drop([context.publication_wide_snapshot]) %}{% endif -%}
  {% do publication.publication_publish(candidate, candidate, target, 'snapshot') %}
{% endmacro %}

{% macro publication_partitions(whole) %}
  {%- set ids = run_query('select distinct _partition_id from ' ~ whole).rows | map('first') | sort -%}
  {%- if ids | length > 256 -%}
    {% do exceptions.raise_compiler_error(
      'This run would replace ' ~ ids | length ~ ' partitions of ' ~ this ~ ', and a publication has at most 256. '
      ~ 'Select fewer in each run, or use --full-refresh.') %}
  {%- endif -%}
  {{ return(ids) }}
{% endmacro %}

{#- A view or Distributed table that explains the refusal, if this run creates it again anyway: one that has the target's name, or
    one that uses what the candidate changes. Returns its relation and the statement that restores it. -#}
{% macro publication_obstacle(code, target, candidate) %}
  {%- if code == 'TARGET_INVALID' %}{{ return(publication.publication_restorable(target)) }}{% endif -%}
  {%- if code != 'DEPENDENTS_PRESENT' %}{{ return(none) }}{% endif -%}
  {%- set readers = [] -%}
  {%- for node in graph.nodes.values() if node.resource_type == 'model' -%}
    {%- set kind, own = node.config.materialized, node.unique_id == model.unique_id -%}
    {#- The adapter leaves a view of a distributed_incremental model's query behind, which nothing reads. -#}
    {%- set names = ([node.alias] if own or (kind == 'view' and node.unique_id in selected_resources) else [])
      + ([node.alias ~ '__dbt_view_tmp'] if kind == 'distributed_incremental' else []) -%}
    {%- for name in names if own or model.unique_id in publication.publication_ancestors(node) -%}
      {%- set table = publication.publication_restorable(target.incorporate(path={'schema': node.schema, 'identifier': name})) -%}
      {%- if table and publication.publication_has_word(table.body, target.identifier) %}{% do readers.append(table) %}{% endif -%}
    {%- endfor -%}
  {%- endfor -%}
  {%- for word in publication.publication_changes(target, candidate) -%}
    {%- for table in readers if publication.publication_has_word(table.body, word) %}{{ return(table) }}{% endfor -%}
  {%- endfor -%}
  {{ return(none) }}
{% endmacro %}

{#- The words by which a query uses what the candidate changes. Those that surely break it come first. -#}
{% macro publication_changes(target, candidate) %}
  {%- set literal, sides = publication.publication_literal, [] -%}
  {%- for table in [target, candidate] -%}
    {%- set which = ' where database = ' ~ literal(table.schema) ~ ' and table = ' ~ literal(table.identifier) -%}
    {%- for engine, sampling in run_query('select engine, sampling_key from system.tables' ~ which).rows -%}
      {%- set columns = run_query('select name, type, default_kind from system.columns' ~ which ~ ' order by position').rows -%}
      {% do sides.append({'engine': engine, 'sampling': sampling, 'columns': columns | map('list') | list}) %}
    {%- endfor -%}
  {%- endfor -%}
  {%- if sides | length < 2 %}{{ return([]) }}{% endif -%}
  {%- set old, new = sides -%}
  {%- set changed = old.columns | reject('in', new.columns) | map('first') | list -%}
  {%- set dropped = changed | reject('in', new.columns | map('first') | list) | list -%}
  {%- set words = [] -%}
  {#- A query may name the field of a Nested apart from its column. -#}
  {%- for name in dropped + changed %}{% do words.append(name.split('.') | last) %}{% endfor -%}
  {{ return(words + (['FINAL'] if old.engine != new.engine else []) + (['SAMPLE'] if old.sampling != new.sampling else [])
    + (['*', 'COLUMNS'] if old.columns != new.columns else [])) }}
{% endmacro %}

{% macro publication_has_word(text, word) %}
  {{ return(modules.re.search('(?<!\\w)' ~ modules.re.escape(word) ~ '(?!\\w)', text) is not none) }}
{% endmacro %}

{#- None unless it is a view or Distributed table whose whole definition is shown. `body` is what follows its name there. -#}
{% macro publication_restorable(relation) %}
  {%- for row in run_query(
    "select create_table_query from system.tables where engine in ('View', 'Distributed') and position(create_table_query, '[HIDDEN]') = 0"
    ~ ' and database = ' ~ publication.publication_literal(relation.schema)
    ~ ' and name = ' ~ publication.publication_literal(relation.identifier)).rows -%}
    {%- set name = '(?:`(?:[^`\\\\]|\\\\.)*`|[^ .`]+)' -%}
    {%- set end = modules.re.match('CREATE \\w+ ' ~ name ~ '\\.' ~ name, row[0]).end() -%}
    {{ return({'relation': relation, 'body': row[0][end:], 'definition': row[0][:end] ~ ' ' ~ on_cluster_clause(relation) ~ row[0][end:]}) }}
  {%- endfor -%}
  {{ return(none) }}
{% endmacro %}
