{#- What one dbt invocation knows about its candidates: who reads them, and whether they are published in the end. -#}

{#- The models that this invocation has begun to build as candidates, by unique id. `graph` is the one object that all nodes and
    hooks of an invocation share. -#}
{% macro publication_built() %}
  {{ return(graph.setdefault('publication_' ~ invocation_id, {})) }}
{% endmacro %}

{#- Called before the model creates anything. Returns its entry of publication_built(). -#}
{% macro publication_begin(whole) %}
  {%- if context['ref'] is sameas builtins.ref or context['ref']('__publication_probe__') is not sameas true -%}
    {% do exceptions.raise_compiler_error(
      'Tests would read the live table instead of the candidate. Add this macro to your project: '
      ~ '{' ~ '% macro ref() %}{{ return(publication.publication_ref(varargs, kwargs)) }}{' ~ '% endmacro %}') %}
  {%- endif -%}
  {% do publication.publication_check_set() %}
  {% do publication.publication_refuse_old_rows(model) %}
  {%- set entry = {'reads': whole, 'created': [], 'manifest': none, 'first': load_cached_relation(this) is none} -%}
  {% do publication.publication_built().update({model.unique_id: entry}) %}
  {{ return(entry) }}
{% endmacro %}

{#- dbt's ref(), except that tests and published models get a candidate that this invocation has built. -#}
{% macro publication_ref(arguments, named) %}
  {%- if arguments | list == ['__publication_probe__'] %}{{ return(true) }}{% endif -%}
  {%- set relation = builtins.ref(*arguments, **named) -%}
  {%- set built = publication.publication_built() if execute else {} -%}
  {%- if not built or model.resource_type not in ['model', 'test', 'snapshot'] %}{{ return(relation) }}{% endif -%}

  {#- With --defer the relation may be in another schema, so the schema only decides between namesakes. -#}
  {%- set parents = [] -%}
  {%- for id in model.depends_on.nodes if id in graph.nodes -%}
    {%- set node = graph.nodes[id] -%}
    {%- if node.name == arguments[-1] and node.alias == relation.identifier %}{% do parents.append(node) %}{% endif -%}
  {%- endfor -%}
  {%- set parent = (parents | selectattr('schema', 'equalto', relation.schema) | list or parents) | first -%}
  {%- if not parent or parent.unique_id not in built %}{{ return(relation) }}{% endif -%}

  {%- set entry = built[parent.unique_id] -%}
  {%- if publication.publication_reads(model) == 'candidate' -%}
    {{ return(relation.incorporate(path={'schema': entry.reads.schema, 'identifier': entry.reads.identifier})) }}
  {%- elif entry.first and relation.schema == entry.reads.schema -%}
    {% do exceptions.raise_compiler_error(
      model.name ~ ' reads the live table ' ~ parent.name ~ ', which does not exist yet. Publish it once without this model: '
      ~ 'dbt build --select +' ~ parent.name) %}
  {%- endif -%}
  {{ return(relation) }}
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
    {{ return(stated or ('candidate' if node.resource_type == 'test' or kind == 'publication' else 'live')) }}
  {%- endif -%}

  {#- dbt compiles an ephemeral model once for all models that include it. -#}
  {%- set wanted = publication.publication_readers_want(node) | unique | list -%}
  {%- if wanted | length > 1 or (stated and wanted and wanted != [stated]) -%}
    {% do exceptions.raise_compiler_error(
      'The ephemeral model ' ~ node.name ~ ' would have to read a candidate for some models and the live table for others. '
      ~ 'Split it in two, or build those models in separate runs.') %}
  {%- endif -%}
  {{ return(stated or wanted | first or 'candidate') }}
{% endmacro %}

{% macro publication_readers_want(ephemeral) %}
  {%- set wanted = [] -%}
  {%- for node in graph.nodes.values() if node.resource_type in ['model', 'snapshot'] and ephemeral.unique_id in node.depends_on.nodes -%}
    {%- if node.config.materialized == 'ephemeral' -%}
      {% do wanted.extend(publication.publication_readers_want(node)) %}
    {%- elif node.unique_id in selected_resources -%}
      {% do wanted.append(publication.publication_reads(node)) %}
    {%- endif -%}
  {%- endfor -%}
  {{ return(wanted) }}
{% endmacro %}

{#- A view or table between two published models reads the live table, so the later one would be built from the old rows. -#}
{% macro publication_refuse_old_rows(reader) %}
  {%- set built = publication.publication_built() -%}
  {%- set pending = [] if publication.publication_reads(reader) == 'live' else [reader] -%}
  {%- set seen = {} -%}
  {#- The loop also visits what it appends. -#}
  {%- for node in pending -%}
    {%- for id in node.depends_on.nodes if id in graph.nodes -%}
      {%- set parent = graph.nodes[id] -%}
      {%- if id in built -%}
        {%- if publication.publication_reads(node) == 'live' and not (node.config.meta or {}).get('publication_reads') -%}
          {% do exceptions.raise_compiler_error(
            reader.name ~ ' would get the old rows of ' ~ parent.name ~ ', because ' ~ node.name ~ ' reads the live table. '
            ~ 'Use ref() on ' ~ parent.name ~ ' directly, or set meta.publication_reads on ' ~ node.name
            ~ ": 'candidate' for a table, or 'live' to accept the old rows.") %}
        {%- endif -%}
      {%- elif id not in seen and parent.resource_type in ['model', 'snapshot']
        and (id in selected_resources or parent.config.materialized in ['view', 'ephemeral']) -%}
        {% do seen.update({id: true}) %}
        {% do pending.append(parent) %}
      {%- endif -%}
    {%- endfor -%}
  {%- endfor -%}
{% endmacro %}

{#- The on-run-end hook. Prints every manifest if the whole invocation succeeded. Otherwise it prints none, and drops the
    candidates, which nothing can publish. -#}
{% macro publication_finish(results) %}
  {%- if not execute or not results or var('publication_requests', none) %}{{ return('') }}{% endif -%}
  {%- set built = publication.publication_built() -%}
  {%- set passed = {} -%}
  {%- set failed = [] -%}
  {%- for result in results -%}
    {%- set node = result.node -%}
    {%- if result.status not in ['success', 'pass', 'warn', 'no-op'] -%}
      {% do failed.append(node.name) %}
    {%- elif node.resource_type == 'model' and node.config.materialized == 'publication' and node.unique_id not in built
      and target.name in var('publication_targets', [target.name]) and node.config.meta.get('publication_enabled', true) -%}
      {% do exceptions.raise_compiler_error(
        node.name ~ " was built by your project's own copy of publication.sql, which hides the package. Delete that copy.") %}
    {%- endif -%}
    {% do passed.update({node.unique_id: true}) %}
  {%- endfor -%}
  {#- A test without a result has not passed. -#}
  {%- for id in selected_resources if id.startswith('test.') and id not in passed %}{% do failed.append(id) %}{% endfor -%}

  {%- set manifests = [] -%}
  {%- for entry in built.values() -%}
    {%- if entry.manifest and not failed -%}
      {% do publication.publication_drop(entry.created[1:]) %}
      {% do manifests.append(entry.manifest) %}
    {%- elif var('publication_keep_failed', false) is not sameas true -%}
      {% do publication.publication_drop(entry.created) %}
    {%- endif -%}
  {%- endfor -%}
  {%- if built and failed -%}
    {% do log('Nothing is published, because these did not pass: ' ~ failed | join(', '), info=true) %}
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
  {%- for id in selected_resources if id in graph.nodes and graph.nodes[id].config.materialized == 'publication' -%}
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
  {%- set name = (var('publication_set') ~ '-' ~ suffix) | lower | replace('_', '-') -%}
  {#- Threads finish in any order. -#}
  {%- set spec = {'clusterRef': own.clusterRef[0], 'invocationId': 'dbt:' ~ name, 'tables': specs | sort(attribute='database,target')} -%}
  {#- A misspelt value comes last, so that the API server refuses it. -#}
  {%- set levels = ['None', 'OnWarning', 'Required'] -%}
  {%- for level in levels + (own.approval | reject('in', levels) | list) if level in own.approval -%}
    {% do spec.update(approval=level) %}
  {%- endfor -%}
  {%- if own.retain %}{% do spec.update(retain=own.retain | max(attribute='seconds')) %}{% endif -%}
  {%- if own.admissionDeadlineSeconds %}{% do spec.update(admissionDeadlineSeconds=own.admissionDeadlineSeconds | min) %}{% endif -%}
  {{ return('---\n' ~ toyaml({
    'apiVersion': 'clickhouse.dpone.dev/v1alpha1',
    'kind': 'PublicationSet',
    'metadata': {'name': name, 'namespace': var('publication_namespace')},
    'spec': spec,
  })) }}
{% endmacro %}
