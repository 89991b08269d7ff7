{#- What the readers of a model with materialized='publication' get, while its new rows are only in the candidate. -#}

{#- dbt's ref(), except that it gives all shards, and the rows that this invocation has built or else an error. -#}
{% macro publication_ref(arguments, named) %}
  {%- if arguments | list == ['__publication_probe__'] %}{{ return(true) }}{% endif -%}
  {%- set relation = builtins.ref(*arguments, **named) -%}
  {%- if not execute or model.resource_type not in ['model', 'test', 'snapshot'] %}{{ return(relation) }}{% endif -%}

  {#- With --defer the relation may be in another schema, so the schema only decides between namesakes. -#}
  {%- set parents = [] -%}
  {%- for id in model.depends_on.nodes if id in graph.nodes -%}
    {%- set node = graph.nodes[id] -%}
    {%- if node.name == arguments[-1] and relation.identifier in [node.alias, relation.add_ephemeral_prefix(node.alias)] -%}
      {% do parents.append(node) %}
    {%- endif -%}
  {%- endfor -%}
  {%- set parent = (parents | selectattr('schema', 'equalto', relation.schema) | list or parents) | first -%}
  {%- if not parent %}{{ return(relation) }}{% endif -%}

  {%- set built = publication.publication_built() -%}
  {%- set deferred = not relation.is_cte and relation.schema != parent.schema -%}
  {%- set behind = publication.publication_behind(parent) if built and (parent.unique_id in built or not deferred) else [] -%}
  {%- if behind and publication.publication_reads(model) == 'candidate' -%}
    {%- set new = publication.publication_new_rows(parent) -%}
    {{ return(relation.incorporate(path={'schema': new.schema, 'identifier': new.identifier}) if new else relation) }}
  {%- elif parent.unique_id in built and built[parent.unique_id].first and not deferred -%}
    {% do exceptions.raise_compiler_error(
      model.name ~ ' reads the live table ' ~ parent.name ~ ', which does not exist yet. Set the variable publication_requests, '
      ~ 'or publish it once without this model: dbt build --select +' ~ parent.name) %}
  {%- endif -%}

  {%- set kind = model.config.materialized -%}
  {%- set fills = kind == 'materialized_view' and behind and config.get('catchup', true)
    and (should_full_refresh() or load_cached_relation(this) is none) -%}
  {%- if behind and (fills or kind not in ['view', 'ephemeral', 'dictionary', 'materialized_view'])
    and not (model.config.meta or {}).get('publication_reads') -%}
    {% do publication.publication_refuse_old_rows(model, behind[0]) %}
  {%- endif -%}
  {#- A materialized view sees the inserts of its own shard. -#}
  {%- if kind == 'materialized_view' %}{{ return(relation) }}{% endif -%}
  {{ return(relation.incorporate(path={'identifier': publication.publication_live_name(parent, deferred)})
    if parent.config.materialized == 'publication' else relation) }}
{% endmacro %}

{% macro publication_require_ref(why) %}
  {%- if context['ref'] is sameas builtins.ref or context['ref']('__publication_probe__') is not sameas true -%}
    {% do exceptions.raise_compiler_error(
      why ~ ' Add this macro to your project: '
      ~ '{' ~ '% macro ref() %}{{ return(publication.publication_ref(varargs, kwargs)) }}{' ~ '% endmacro %}') %}
  {%- endif -%}
{% endmacro %}

{% macro publication_refuse_old_rows(reader, id) %}
  {% do exceptions.raise_compiler_error(
    reader.name ~ ' would get the old rows of ' ~ graph.nodes[id].name ~ ', which is published after dbt has ended. '
    ~ 'Set the variable publication_requests, or set meta.publication_reads on ' ~ reader.name ~ ": 'live' accepts the old rows"
    ~ ('.' if reader.config.materialized in ['view', 'ephemeral', 'dictionary', 'materialized_view']
      else ", and 'candidate' takes the new ones before they are checked.")) %}
{% endmacro %}

{#- The name under which a model has all its live rows. A published model on shards is only the local table. -#}
{% macro publication_live_name(node, deferred=false) %}
  {%- if node.config.materialized != 'publication' or not node.config.get('sharding_key')
    or not (deferred or publication.publication_publishes(node)) or not publication.publication_has_shards() -%}
    {{ return(node.alias) }}
  {%- elif not node.config.meta.get('publication_distribute_by') -%}
    {% do exceptions.raise_compiler_error(
      model.name ~ ' would get the rows of only one shard of ' ~ node.name ~ '. Name the Distributed table over it in its '
      ~ "meta.publication_distribute_by, or give it materialized='distributed_table' and set the variable publication_requests.") %}
  {%- endif -%}
  {{ return(node.config.meta.publication_distribute_by) }}
{% endmacro %}

{#- The ids of this invocation's candidates whose rows the node shows: its own, or those behind it if it stores no rows. A node
    with `publication_reads: live` hides what is behind it. -#}
{% macro publication_behind(node) %}
  {%- set built = publication.publication_built() -%}
  {%- set ids = [node.unique_id] -%}
  {#- The loop also visits what it appends. -#}
  {%- for id in ids -%}
    {%- set own = graph.nodes[id].config -%}
    {%- if own.materialized in ['view', 'ephemeral', 'dictionary'] and own.meta.get('publication_reads') != 'live' -%}
      {% do ids.extend(graph.nodes[id].depends_on.nodes | select('in', graph.nodes) | reject('in', ids) | list) %}
    {%- endif -%}
  {%- endfor -%}
  {{ return(ids | select('in', built) | list) }}
{% endmacro %}

{#- The relation that has the rows which the node will show after the publication. For a view that is a copy over the
    candidates, which lasts as long as they do. None for an ephemeral model, whose own ref() calls choose. -#}
{% macro publication_new_rows(node) %}
  {%- set id = publication.publication_behind(node)[0] -%}
  {%- set entry = publication.publication_built()[id] -%}
  {%- if id == node.unique_id -%}
    {{ return(entry.reads) }}
  {%- elif node.config.materialized == 'ephemeral' and publication.publication_reads(node) == 'candidate' -%}
    {{ return(none) }}
  {%- elif node.config.materialized != 'view' -%}
    {% do publication.publication_refuse_old_rows(node, id) %}
  {%- endif -%}
  {%- set copy = entry.created[0].derivative('_' ~ local_md5(node.unique_id)[:8]) -%}
  {%- if copy.identifier not in entry.created | map(attribute='identifier') -%}
    {#- Another thread may be doing the same. -#}
    {% do run_query('create view if not exists ' ~ copy ~ ' ' ~ on_cluster_clause(copy) ~ ' as ' ~ publication.publication_new_query(node)) %}
    {% do entry.created.append(copy) %}
  {%- endif -%}
  {{ return(copy) }}
{% endmacro %}

{#- A view's query as the server has formatted it: every table has its database, and every alias has AS. -#}
{% macro publication_view_query(view) %}
  {{ return(run_query('select as_select from system.tables where database = ' ~ publication.publication_literal(view.schema)
    ~ ' and name = ' ~ publication.publication_literal(view.alias)).rows | map('first') | join) }}
{% endmacro %}

{#- Such a query with `new` in place of the parent. The alias is for columns that are qualified with the parent's name. -#}
{% macro publication_substitute(query, parent, new) %}
  {%- set re = modules.re -%}
  {%- set name = re.escape(publication.publication_live_name(parent)) -%}
  {%- set old = "(?<![\\w.`'])`?" ~ re.escape(parent.schema) ~ '`?\\.(`' ~ name ~ '`|' ~ name ~ '(?![\\w`]))' -%}
  {%- set new = new | string | replace('\\', '\\\\') -%}
  {{ return(re.sub(old, new, re.sub('(?<=FROM |JOIN )' ~ old ~ '(?! AS |[.(])', new ~ ' AS \\1', query))) }}
{% endmacro %}

{#- The view's query, reading the new rows. -#}
{% macro publication_new_query(view) %}
  {%- set queries = [publication.publication_view_query(view)] -%}
  {%- set ids = view.depends_on.nodes | list -%}
  {%- for id in ids if id in graph.nodes and publication.publication_behind(graph.nodes[id]) -%}
    {%- set parent = graph.nodes[id] -%}
    {%- if parent.config.materialized == 'ephemeral' -%}
      {% do ids.extend(parent.depends_on.nodes | reject('in', ids) | list) %}
    {%- else -%}
      {% do queries.append(publication.publication_substitute(queries[-1], parent, publication.publication_new_rows(parent))) %}
      {%- if queries[-1] == queries[-2] -%}
        {% do publication.publication_refuse_old_rows(view, publication.publication_behind(parent)[0]) %}
      {%- endif -%}
    {%- endif -%}
  {%- endfor -%}
  {{ return(queries[-1]) }}
{% endmacro %}

{#- Views, dictionaries and the fixtures of unit tests take their columns from the live table. Describes the first of the run's
    results that failed or lacks a column for that reason. -#}
{% macro publication_misfit(results) %}
  {%- for id, entry in publication.publication_built().items() if entry.manifest -%}
    {%- set node = graph.nodes[id] -%}
    {%- set old = publication.publication_column_names(node.schema, node.alias) -%}
    {%- set new = publication.publication_column_names(node.schema, entry.reads.identifier) -%}
    {%- set added = new | reject('in', old) | list -%}
    {%- for result in results if added -%}
      {%- set reader = graph.nodes.get(result.node.unique_id) -%}
      {%- set shows = old and reader and reader.unique_id != id and id in publication.publication_behind(reader) -%}
      {%- if result.status == 'error' and (shows or result.node.resource_type == 'unit_test') -%}
        {%- set misfit = modules.re.findall('\\w+', result.message) | select('in', added if old else [node.alias]) | list -%}
      {%- elif result.status == 'success' and shows and reader.config.materialized == 'view' -%}
        {%- set misfit = publication.publication_missed_columns(reader, node, entry.reads, old | reject('in', new) | list) -%}
      {%- endif -%}
      {%- if misfit -%}
        {{ return(result.node.name ~ ' takes its columns from the live table ' ~ node.name ~ ', which '
          ~ ('lacks ' ~ added | join(', ') if old else 'does not exist yet')
          ~ '. Set the variable publication_requests, or publish that table first: dbt build --select +' ~ node.name) }}
      {%- endif -%}
    {%- endfor -%}
  {%- endfor -%}
  {{ return(none) }}
{% endmacro %}

{#- The columns that a view with `*` would have over the candidate, and does not have. -#}
{% macro publication_missed_columns(view, parent, candidate, dropped) %}
  {%- set query = publication.publication_view_query(view) -%}
  {%- set columns = publication.publication_column_names(view.schema, view.alias) -%}
  {#- A view with parameters has no fixed columns. The operator refuses one that names a dropped column. -#}
  {%- if not columns or modules.re.findall('\\w+', query) | select('in', dropped) | list %}{{ return([]) }}{% endif -%}
  {%- if not modules.re.search('\\*|COLUMNS\\(', query) %}{{ return([]) }}{% endif -%}
  {%- set described = run_query('describe (' ~ publication.publication_substitute(query, parent, candidate) ~ ')') -%}
  {{ return(described.rows | map('first') | reject('in', columns) | list) }}
{% endmacro %}

{#- 'candidate' or 'live': what this node gets from ref(). -#}
{% macro publication_reads(node) %}
  {%- set kind = node.config.materialized -%}
  {%- set stated = (node.config.meta or {}).get('publication_reads') -%}
  {%- if stated not in [none, 'live', 'candidate'] -%}
    {% do exceptions.raise_compiler_error(node.name ~ ": publication_reads must be 'live' or 'candidate'") %}
  {%- elif stated == 'candidate' and kind in ['view', 'materialized_view', 'dictionary'] -%}
    {% do exceptions.raise_compiler_error(node.name ~ " cannot read a candidate: it would keep a name that the publication removes") %}
  {%- elif kind != 'ephemeral' -%}
    {{ return(stated or ('candidate' if node.resource_type == 'test' or publication.publication_publishes(node) else 'live')) }}
  {%- endif -%}

  {#- dbt compiles an ephemeral model once for all models that include it. -#}
  {%- set wanted = publication.publication_readers_want(node) | unique | list -%}
  {%- if wanted | length > 1 or (stated and wanted and wanted != [stated]) -%}
    {% do exceptions.raise_compiler_error(
      'The ephemeral model ' ~ node.name ~ ' would have to read a candidate for some models and the live table for others. '
      ~ 'Split it in two, or build those models in separate runs, or set the variable publication_requests.') %}
  {%- endif -%}
  {{ return(stated or wanted | first or 'candidate') }}
{% endmacro %}

{% macro publication_readers_want(ephemeral) %}
  {%- set wanted = [] -%}
  {%- for node in graph.nodes.values() if node.resource_type in ['model', 'snapshot'] and ephemeral.unique_id in node.depends_on.nodes -%}
    {%- if node.config.materialized == 'ephemeral' -%}
      {% do wanted.extend(publication.publication_readers_want(node)) %}
    {%- elif node.unique_id in selected_resources or not selected_resources -%}
      {% do wanted.append(publication.publication_reads(node)) %}
    {%- endif -%}
  {%- endfor -%}
  {{ return(wanted) }}
{% endmacro %}
