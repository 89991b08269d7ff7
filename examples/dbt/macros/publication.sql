{#- Builds the model as a candidate beside the live table, under a new name for each run, and prints the manifest that makes it
    the target. `this` and ref() stay the live table: nothing here changes its rows or definition. -#}
{% materialization publication, adapter='clickhouse' %}
  {%- if not adapter.get_clickhouse_cluster_name() -%}
    {% do exceptions.raise_compiler_error(this ~ ' must be created on every replica. Set `cluster` in the dbt profile.') %}
  {%- endif -%}
  {%- set suffix = var('publication', run_started_at.strftime('%Y%m%d%H%M%S')) -%}
  {%- set candidate = this.incorporate(path={'identifier': this.identifier ~ '__pub_' ~ suffix}, type='table', can_on_cluster=true) -%}

  {{ run_hooks(pre_hooks, inside_transaction=false) }}
  {{ run_hooks(pre_hooks, inside_transaction=true) }}
  {% do publication_create(candidate, sql) %}
  {% do publication_load(candidate, sql) %}
  {%- set manifest = publication_manifest(candidate, suffix) -%}
  {#- ClickHouse grants belong to the name, so they go to the target. -#}
  {% do apply_grants(this, config.get('grants'), should_revoke=true) %}
  {{ run_hooks(post_hooks, inside_transaction=true) }}
  {{ run_hooks(post_hooks, inside_transaction=false) }}
  {#- Last, so that a model that fails prints no manifest. -#}
  {% do print(manifest) %}
  {{ return({'relations': [this]}) }}
{% endmaterialization %}

{#- The table that materialized='table' would create. Fails if it exists: a publication may already be looking at it. -#}
{% macro publication_create(candidate, sql) %}
  {#- The adapter adds its default table settings only for materializations that it knows. This call adds them to the model. -#}
  {% do adapter.get_model_settings({'config': {'materialized': 'table', 'settings': model['config'].setdefault('settings', {})}}) %}
  {% call statement('create_candidate') %}
    {{ create_table_or_empty(false, candidate, sql, config.get('contract').enforced) }}
  {% endcall %}

  {#- The adapter's add_index_and_projections() does not wait for its ALTER. A replica that applies it late would write parts
      without the index, and lose the column comments. -#}
  {%- set additions = [] -%}
  {%- for projection in config.get('projections') or [] -%}
    {% do additions.append('add ' ~ clickhouse_projection_ddl(projection)) %}
  {%- endfor -%}
  {%- for index in config.get('indexes') or [] -%}
    {% do additions.append('add index ' ~ index['name'] ~ ' ' ~ index['definition']) %}
  {%- endfor -%}
  {% if additions %}
    {% call statement('add_projections_and_indexes') %}
      alter table {{ candidate }} {{ additions | join(', ') }} settings alter_sync = 2
    {% endcall %}
  {% endif %}
  {#- Two statements: an ALTER with both table and column comments reaches only one replica, even ON CLUSTER. -#}
  {% do persist_docs(candidate, model, for_columns=false) %}
  {% do persist_docs(candidate, model, for_relation=false) %}
{% endmacro %}

{#- A replicated table drops an inserted block that equals an earlier one, even within one INSERT. The setting goes before the
    SELECT, because the model may end in a SETTINGS clause of its own. -#}
{% macro publication_load(candidate, sql) %}
  {%- set columns = adapter.get_columns_in_relation(candidate) | map(attribute='quoted') | join(', ') -%}
  {% call statement('main') %}
    insert into {{ candidate }} ({{ columns }}) settings insert_deduplicate = 0
    {% if config.get('contract').enforced %}
      {#- A contract may list the columns in another order. #}
      select {{ columns }} from (
        {{ sql }}
      )
    {% else %}
      {{ sql }}
    {% endif %}
    {{ adapter.get_model_query_settings(model) }}
  {% endcall %}
{% endmacro %}

{#- `spec.rows`. The operator runs a plain count(), which goes down later if merges remove rows. -#}
{% macro publication_rows(candidate) %}
  {%- set allow_empty = (config.get('meta') or {}).get('publication_allow_empty') is sameas true -%}
  {%- set engine, definition = run_query(
    'select engine, engine_full from system.tables where database = ' ~ publication_literal(candidate.schema)
    ~ ' and name = ' ~ publication_literal(candidate.identifier)).rows[0] -%}
  {%- set most = run_query('select count() from ' ~ candidate).columns[0][0] | int -%}

  {%- if engine == 'ReplicatedMergeTree' and ' TTL ' not in definition -%}
    {%- set least = most -%}
  {%- elif engine == 'ReplicatedReplacingMergeTree' and ' TTL ' not in definition -%}
    {%- set least = run_query('select count() from ' ~ candidate ~ ' final').columns[0][0] | int -%}
  {%- else -%}
    {%- set least = 0 if allow_empty or most == 0 else 1 -%}
  {%- endif -%}

  {%- if least == 0 and not allow_empty -%}
    {% do exceptions.raise_compiler_error(
      candidate ~ ' has no rows, and publishing it would empty ' ~ this ~ '. Check the sources of the model. '
      ~ "If it may be empty, add meta={'publication_allow_empty': true} to its config.") %}
  {%- endif -%}
  {{ return({'exact': most} if least == most else {'min': least, 'max': most}) }}
{% endmacro %}

{% macro publication_literal(text) %}
  {{ return("'" ~ text.replace('\\', '\\\\').replace("'", "\\'") ~ "'") }}
{% endmacro %}

{% macro publication_manifest(candidate, suffix) %}
  {%- set name = (this.identifier ~ '-' ~ suffix) | lower | replace('_', '-') -%}
  {%- set manifest = {
    'apiVersion': 'clickhouse.dpone.dev/v1alpha1',
    'kind': 'ClusterPublication',
    'metadata': {'name': name, 'namespace': var('publication_namespace')},
    'spec': {
      'clusterRef': var('publication_cluster'),
      'database': candidate.schema,
      'target': this.identifier,
      'candidate': candidate.identifier,
      'rows': publication_rows(candidate),
      'invocationId': 'dbt:' ~ candidate.schema ~ '.' ~ candidate.identifier,
    },
  } -%}
  {{ return('---\n' ~ toyaml(manifest)) }}
{% endmacro %}
