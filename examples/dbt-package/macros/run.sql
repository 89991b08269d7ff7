{#- What one dbt invocation knows about its candidates, and whether they are published in the end. -#}

{#- The models that this invocation has begun to build as candidates, by unique id. `graph` is the one object that all nodes and
    hooks of an invocation share. -#}
{% macro publication_built() %}
  {{ return(graph.setdefault('publication_' ~ invocation_id, {})) }}
{% endmacro %}

{#- Called before the model creates anything. Returns its entry of publication_built(). -#}
{% macro publication_begin(candidate, whole) %}
  {% do publication.publication_require_ref('Tests would read the live table instead of the candidate.') %}
  {% do publication.publication_check_set() %}
  {% do publication.publication_drop_failed(candidate) %}
  {%- set entry = {'reads': whole, 'created': [], 'manifest': none, 'first': load_cached_relation(this) is none} -%}
  {% do publication.publication_built().update({model.unique_id: entry}) %}
  {{ return(entry) }}
{% endmacro %}

{#- Whether the operator publishes this node of the graph as materialized='publication'. -#}
{% macro publication_publishes(node) %}
  {{ return(node.config.materialized == 'publication' and node.config.meta.get('publication_enabled', true)
    and target.name in var('publication_targets', [target.name])) }}
{% endmacro %}

{#- An on-run-start hook. `dbt retry`, which runs without a selection, skips the models that succeeded. Their candidates would
    never be published. -#}
{% macro publication_check_retry() %}
  {%- if execute and not selected_resources and flags.WHICH in ['run', 'build'] and not var('publication_requests', none) -%}
    {%- for node in graph.nodes.values() if publication.publication_publishes(node) -%}
      {%- if var('publication_keep_failed', none) is sameas false or publication.publication_tables(node.schema, node.alias ~ '__pub_') -%}
        {% do exceptions.raise_compiler_error(publication.publication_retry_skips(node.name)) %}
      {%- endif -%}
    {%- endfor -%}
  {%- endif -%}
  {{ return('') }}
{% endmacro %}

{% macro publication_retry_skips(name) %}
  {{ return('dbt retry may skip ' ~ name ~ ', which the failed run did not publish. Repeat the whole command, '
    ~ 'or set the variable publication_requests.') }}
{% endmacro %}

{#- The name and engine of each table whose name has this prefix. -#}
{% macro publication_tables(schema, prefix) %}
  {{ return(run_query('select name, engine from system.tables where database = ' ~ publication.publication_literal(schema)
    ~ ' and startsWith(name, ' ~ publication.publication_literal(prefix) ~ ')').rows | list) }}
{% endmacro %}

{#- Leaves the candidate of a failed run for inspection. An empty table beside it says that it has no manifest. -#}
{% macro publication_mark_failed(candidate) %}
  {%- set mark = candidate.derivative('_failed') -%}
  {% do run_query('create table ' ~ mark ~ ' ' ~ on_cluster_clause(mark) ~ ' (failed Bool) engine = Null') %}
{% endmacro %}

{#- Drops the model's marked candidates, with the tables and views that read them. The mark goes first, so that it never stands
    beside a later candidate of the same name. -#}
{% macro publication_drop_failed(candidate) %}
  {%- set tables = publication.publication_tables(this.schema, this.identifier ~ '__pub_') -%}
  {%- for mark, engine in tables if engine == 'Null' and mark.endswith('_failed') -%}
    {%- set failed = mark[:-('_failed' | length)] -%}
    {%- set names = [failed] -%}
    {%- for name, engine in tables if name.startswith(failed ~ '_') and engine in ['Distributed', 'View'] -%}
      {% do names.append(name) %}
    {%- endfor -%}
    {%- for name in (names + [mark]) | reverse -%}
      {% do publication.publication_drop([candidate.incorporate(path={'identifier': name})]) %}
    {%- endfor -%}
  {%- endfor -%}
{% endmacro %}

{#- The on-run-end hook. Prints every manifest if the whole invocation succeeded, and otherwise none. -#}
{% macro publication_finish(results) %}
  {%- if not execute or not results or var('publication_requests', none) %}{{ return('') }}{% endif -%}
  {%- set built = publication.publication_built() -%}
  {%- set ran = {} -%}
  {%- set failed = [] -%}
  {%- for result in results -%}
    {%- set node = result.node -%}
    {%- if result.status not in ['success', 'pass', 'warn', 'no-op'] -%}
      {% do failed.append(node.name) %}
    {%- elif node.resource_type == 'model' and publication.publication_publishes(node) and node.unique_id not in built -%}
      {% do exceptions.raise_compiler_error(
        node.name ~ " was built by your project's own copy of publication.sql, which hides the package. Delete that copy.") %}
    {%- endif -%}
    {% do ran.update({node.unique_id: true}) %}
  {%- endfor -%}
  {#- A retry in the process of the failed run still has that run's selection. -#}
  {%- set skipped = [] -%}
  {%- for id in selected_resources if not failed and flags.WHICH in ['run', 'build'] and id not in ran and id in graph.nodes -%}
    {%- if publication.publication_publishes(graph.nodes[id]) %}{% do skipped.append(graph.nodes[id].name) %}{% endif -%}
  {%- endfor -%}
  {#- A test without a result has not passed. -#}
  {%- for id in selected_resources if id.startswith('test.') and id not in ran %}{% do failed.append(id) %}{% endfor -%}
  {%- set problem = publication.publication_retry_skips(skipped[0]) if skipped else publication.publication_misfit(results) -%}

  {%- set manifests = [] -%}
  {%- set keep = var('publication_keep_failed', none) -%}
  {%- for entry in built.values() -%}
    {%- if entry.manifest and not (failed or problem) -%}
      {% do publication.publication_drop(entry.created[1:]) %}
      {% do manifests.append(entry.manifest) %}
    {%- elif entry.manifest and keep is none -%}
      {% do publication.publication_mark_failed(entry.created[0]) %}
    {%- elif keep is not sameas true -%}
      {% do publication.publication_drop(entry.created) %}
    {%- endif -%}
  {%- endfor -%}
  {%- if problem -%}
    {#- dbt would report an exception in this hook as a keyboard interrupt. -#}
    {{ return('select throwIf(1, ' ~ publication.publication_literal('Nothing is published. ' ~ problem) ~ ')') }}
  {%- elif built and failed -%}
    {% do log('Nothing is published, because these did not pass: ' ~ failed | join(', '), info=true) %}
  {%- elif manifests -%}
    {% do log('The tables go live when you apply the manifests. A target that the variable publication_targets does not list '
      ~ 'builds ordinary tables instead.', info=true) %}
  {%- endif -%}
  {%- if manifests and var('publication_set', none) -%}
    {% do print(publication.publication_set(manifests)) %}
  {%- else -%}
    {%- for manifest in manifests %}{% do print(manifest) %}{% endfor -%}
  {%- endif -%}
  {{ return('') }}
{% endmacro %}

{#- Fails before a model is built, so that a run which cannot become one set leaves no candidate. -#}
{% macro publication_check_set() %}
  {%- set name = var('publication_set', none) -%}
  {%- if not name %}{{ return('') }}{% endif -%}
  {%- if name is not string or not modules.re.fullmatch('[a-z0-9][-a-z0-9]*', name) -%}
    {% do exceptions.raise_compiler_error('publication_set must be a name of lower-case letters, digits and -, such as nightly') %}
  {%- endif -%}
  {%- set models = [] -%}
  {%- for id in selected_resources if id in graph.nodes and publication.publication_publishes(graph.nodes[id]) -%}
    {% do models.append(id) %}
  {%- endfor -%}
  {%- if models | length > 32 -%}
    {% do exceptions.raise_compiler_error(
      'This run publishes ' ~ models | length ~ ' models, and a set has at most 32. Select fewer, or unset publication_set.') %}
  {%- endif -%}
{% endmacro %}

{#- The models' manifests as one PublicationSet, with the strictest approval, the longest retention and the earliest deadline. -#}
{% macro publication_set(manifests) %}
  {%- set specs = [] -%}
  {%- for manifest in manifests %}{% do specs.append(fromyaml(manifest).spec) %}{% endfor -%}
  {%- set own = {'clusterRef': [], 'invocationId': [], 'approval': [], 'retain': [], 'admissionDeadlineSeconds': []} -%}
  {%- for spec in specs -%}
    {%- for field, values in own.items() if field in spec %}{% do values.append(spec.pop(field)) %}{% endfor -%}
  {%- endfor -%}
  {%- set suffix = var('publication', run_started_at.strftime('%Y%m%d%H%M%S')) -%}
  {%- set text = var('publication_set') ~ '-' ~ suffix -%}
  {%- set name = publication.publication_object_name(text, text) -%}
  {#- Threads finish in any order. -#}
  {%- set spec = {'clusterRef': own.clusterRef[0], 'invocationId': 'dbt:' ~ name, 'tables': specs | sort(attribute='database,target')} -%}
  {#- A misspelt value comes last, so that the API server refuses it. -#}
  {%- set levels = ['None', 'OnWarning', 'Required'] -%}
  {%- for level in levels + (own.approval | reject('in', levels) | list) if level in own.approval -%}
    {% do spec.update(approval=level) %}
  {%- endfor -%}
  {#- A model without a retention keeps its old table too, so 0 applies only if all have it. -#}
  {%- if own.retain | selectattr('seconds') | list or own.retain | length == specs | length %}{% do spec.update(retain=own.retain | max(attribute='seconds')) %}{% endif -%}
  {%- if own.admissionDeadlineSeconds %}{% do spec.update(admissionDeadlineSeconds=own.admissionDeadlineSeconds | min) %}{% endif -%}
  {{ return('---\n' ~ toyaml({
    'apiVersion': 'clickhouse.dpone.dev/v1alpha1',
    'kind': 'PublicationSet',
    'metadata': {'name': name, 'namespace': var('publication_namespace')},
    'spec': spec,
  })) }}
{% endmacro %}
