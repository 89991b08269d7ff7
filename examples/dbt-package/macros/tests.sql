{#- Runs the model's generic tests on its candidate. dbt runs them again when the table is live, and reports them then. -#}

{#- `rows` is a table or subquery with the rows that the table will have. -#}
{% macro publication_test(rows) %}
  {%- set failed = [] -%}
  {#- `dbt retry` has no selection, and must not publish what failed a test before. -#}
  {%- for test in graph.nodes.values() if test.attached_node == model.unique_id
    and (test.unique_id in selected_resources if selected_resources else flags.WHICH == 'build') -%}
    {%- set sql = publication.publication_test_sql(test, rows) -%}
    {%- if sql -%}
      {%- set its = test.config -%}
      {%- set count, warns, fails = run_query(get_test_sql(sql, its.fail_calc, its.warn_if, its.error_if, its.limit)).rows[0] -%}
      {%- if (fails and its.severity | upper == 'ERROR') or (warns and flags.WARN_ERROR) -%}
        {%- if its.store_failures or (its.store_failures is none and flags.STORE_FAILURES) -%}
          {% do publication.publication_store_failures(test, get_limit_subquery_sql(sql, its.limit)) %}
        {%- endif -%}
        {% do failed.append(test.name ~ ' found ' ~ count ~ '. To see them:\n  ' ~ modules.re.sub('\\s*\n\\s*', '\n  ', sql | trim)) %}
      {%- endif -%}
    {%- endif -%}
  {%- endfor -%}
  {%- if failed -%}
    {% do exceptions.raise_compiler_error(
      this ~ ' was not published, because its new rows failed a test. The live table is unchanged.\n' ~ failed | join('\n')) %}
  {%- endif -%}
{% endmacro %}

{#- dbt skips the tests of a failed model, and so would store nothing. It is always a table, because the candidate goes away. -#}
{% macro publication_store_failures(test, sql) %}
  {%- set table = this.incorporate(path={'schema': test.schema, 'identifier': test.alias}, type='table') -%}
  {% do publication.publication_drop([table]) %}
  {% do run_query('create table ' ~ table ~ ' ' ~ on_cluster_clause(table) ~ ' engine = MergeTree order by tuple() empty as (' ~ sql ~ '\n)') %}
  {% do run_query('insert into ' ~ table ~ ' ' ~ sql) %}
{% endmacro %}

{#- Whether a post-hook merges the rows before dbt's own tests see them. -#}
{% macro publication_is_optimized() %}
  {%- set re = modules.re -%}
  {{ return(re.search('(Replacing|Summing|Aggregating|Collapsing|Coalescing)MergeTree', config.get('engine', ''))
    and re.search('(?is)\\boptimize\\s+table\\b.*\\bfinal\\b', post_hooks | join(';', attribute='sql'))) }}
{% endmacro %}

{#- The query for the failing rows. None for a test that must wait until the table is live. -#}
{% macro publication_test_sql(test, rows) %}
  {%- set generic = test.test_metadata -%}
  {%- if not generic or generic.namespace or generic.name not in ['unique', 'not_null', 'accepted_values', 'relationships'] -%}
    {{ return(none) }}
  {%- endif -%}
  {%- set arguments = {} -%}
  {%- for name, value in generic.kwargs.items() if name not in ['model', 'to'] -%}
    {% do arguments.update({name: publication.publication_render(value)}) %}
  {%- endfor -%}
  {%- if arguments.get('values') is string %}{% do arguments.update(values=fromyaml(arguments['values'])) %}{% endif -%}
  {%- if arguments.quote is string %}{% do arguments.update(quote=fromyaml(arguments.quote)) %}{% endif -%}
  {%- if generic.name == 'relationships' -%}
    {% do arguments.update(to=publication.publication_other_side(test, rows)) %}
    {%- if not arguments.to %}{{ return(none) }}{% endif -%}
  {%- endif -%}
  {%- set tested = '(select * from ' ~ rows ~ ' where ' ~ test.config.where ~ ') dbt_subquery' if test.config.where else rows -%}
  {{ return(context['test_' ~ generic.name](model=tested, **arguments)) }}
{% endmacro %}

{#- dbt keeps a test's arguments unrendered, and takes a bare call of var() or env_var() for Jinja. -#}
{% macro publication_render(value) %}
  {%- if value is string -%}
    {{ return(render('{{ ' ~ value ~ ' }}' if modules.re.fullmatch('\\s*(env_var|var)\\s*\\(.+\\)\\s*', value) else value)) }}
  {%- elif value is sequence and value is not mapping -%}
    {%- set items = [] -%}
    {%- for item in value %}{% do items.append(publication.publication_render(item)) %}{% endfor -%}
    {{ return(items) }}
  {%- endif -%}
  {{ return(value) }}
{% endmacro %}

{#- The table that a relationships test refers to. None if this run may still change it: its old rows would fail a sound model. -#}
{% macro publication_other_side(test, rows) %}
  {%- set id = test.depends_on.nodes | reject('equalto', model.unique_id) | first -%}
  {%- if not id -%}
    {%- set to = test.test_metadata.kwargs.to -%}
    {{ return(rows if modules.re.search('\\bref\\s*\\(', to) else render(to)) }}
  {%- endif -%}
  {%- if id in graph.sources %}{{ return(source(graph.sources[id].source_name, graph.sources[id].name)) }}{% endif -%}
  {%- set other = graph.nodes[id] -%}
  {%- set built = publication.publication_ancestors(model) + publication.publication_finished() -%}
  {%- set pending = [] -%}
  {%- for read in (publication.publication_ancestors(other) if other.config.materialized == 'view' else [id])
    if read in graph.nodes and read not in built and graph.nodes[read].config.materialized not in ['view', 'ephemeral']
    and (read in selected_resources if selected_resources
      else model.unique_id in [read] + publication.publication_ancestors(graph.nodes[read])) -%}
    {% do pending.append(read) %}
  {%- endfor -%}
  {%- set table = not pending and other.config.materialized != 'ephemeral' and adapter.get_relation('', other.schema, other.alias) -%}
  {%- if not table -%}
    {% do log(test.name ~ ' runs only after ' ~ model.name ~ ' is live, because ' ~ other.name ~ ' is not built before it.', info=true) %}
  {%- endif -%}
  {{ return(table or none) }}
{% endmacro %}

{#- The ids of the models that this invocation has published. All its nodes share `graph`. -#}
{% macro publication_finished() %}
  {{ return(graph.setdefault('publication_finished_' ~ invocation_id, [])) }}
{% endmacro %}

{% macro publication_ancestors(node) %}
  {%- set found = (node.get('depends_on') or {}).get('nodes', []) | list -%}
  {#- The loop also visits what it appends. -#}
  {%- for id in found -%}
    {%- if id in graph.nodes -%}
      {% do found.extend(graph.nodes[id].depends_on.get('nodes', []) | reject('in', found) | list) %}
    {%- endif -%}
  {%- endfor -%}
  {{ return(found) }}
{% endmacro %}
