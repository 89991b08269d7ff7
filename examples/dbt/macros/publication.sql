{#- Builds the model as a candidate beside the live table, under a new name for each run, and makes the manifest that publishes
    it. `this` stays the live table: nothing here changes its rows or definition.

    In the package, run.sql prints the manifest after the tests. This file also works alone, copied into a project: it then
    prints the manifest as soon as the model is built. `own` holds this file's macros in either case. -#}
{% materialization publication, adapter='clickhouse' %}
  {%- set own = context.get('publication', context) -%}
  {%- set packaged = own.publication_begin is defined -%}
  {%- set options = own.publication_options() -%}
  {% do own.publication_refuse_increments() %}
  {%- if own.publication_is_plain() -%}
    {% do own.publication_add_table_settings() %}
    {{ return(dbt.materialization_table_clickhouse()) }}
  {%- elif var('publication_requests', none) -%}
    {%- if not packaged -%}
      {% do exceptions.raise_compiler_error(
        'publication_requests needs the package. Install it, and delete your copy of publication.sql.') %}
    {%- elif own.publication_is_sharded() -%}
      {% do own.publication_require_ref("ref() would give one shard of this model, unless it had materialized='distributed_table'.") %}
    {%- endif -%}
    {{ return(publication.build()) }}
  {%- elif not packaged -%}
    {% do own.publication_refuse_readers() %}
  {%- endif -%}
  {%- set suffix = var('publication', run_started_at.strftime('%Y%m%d%H%M%S')) -%}
  {%- set candidate = own.publication_candidate(suffix) -%}
  {% do own.publication_refuse_names(this, candidate) %}
  {#- On shards, rows are written and read through a Distributed table, which is dropped before the publication. -#}
  {%- set sharded = own.publication_is_sharded() -%}
  {%- set whole = candidate.incorporate(path={'identifier': candidate.identifier ~ '_all'}) if sharded else candidate -%}
  {%- set built = own.publication_begin(candidate, whole) if packaged else {'created': []} -%}

  {% do own.publication_run_hooks(pre_hooks, 'pre_hook') %}
  {% do own.publication_keep_dimensions(this) %}
  {% do own.publication_create(candidate, sql, built.created) %}
  {% do own.publication_refuse_hidden_columns(candidate, options) %}
  {% if sharded %}
    {% do own.publication_create_distributed(whole, candidate, built.created) %}
  {% endif %}
  {% do own.publication_wait_for_parents(model) %}
  {% do own.publication_load(whole, sql, local=candidate) %}
  {% if sharded and config.get('engine', '').startswith('Replicated') %}
    {#- The count and the tests may read any replica of a shard. -#}
    {% do run_query('system sync replica on cluster ' ~ adapter.get_clickhouse_cluster_name() ~ ' ' ~ candidate) %}
  {% endif %}
  {#- With --empty or --sample the candidate lacks rows on purpose. -#}
  {%- set partial = flags.EMPTY or invocation_args_dict.get('sample') -%}
  {%- set manifest = none if partial else own.publication_manifest(candidate, suffix, whole, options) -%}
  {#- ClickHouse grants belong to the name, so they go to the target. -#}
  {% do apply_grants(this, config.get('grants'), should_revoke=true) %}
  {% do own.publication_run_hooks(post_hooks, 'post_hook') %}
  {#- Last, so that a model that fails has no manifest. -#}
  {% if packaged %}
    {% do built.update(manifest=manifest) %}
  {% else %}
    {% do own.publication_drop(built.created[1:] if manifest else built.created) %}
    {% if manifest %}{% do print(manifest) %}{% endif %}
  {% endif %}
  {{ return({'relations': [this]}) }}
{% endmaterialization %}

{#- Whether dbt builds this model itself, without the operator. A model that asks for a publication does so only if the project
    says so: a forgotten variable must not swap a live table unchecked. -#}
{% macro publication_is_plain() %}
  {%- set targets = var('publication_targets', [target.name]) -%}
  {%- set enabled = (config.get('meta') or {}).get('publication_enabled', true) -%}
  {%- if targets is string or targets is not sequence -%}
    {% do exceptions.raise_compiler_error('publication_targets must be a list of target names, such as [prod]') %}
  {%- elif enabled is not boolean -%}
    {% do exceptions.raise_compiler_error('publication_enabled must be true or false') %}
  {%- elif target.name not in targets or not enabled -%}
    {{ return(true) }}
  {%- endif -%}
  {%- set unset = not var('publication_cluster', none) and not var('publication_requests', none) -%}
  {%- if unset and (config.get('materialized') == 'publication' or var('publication_targets', none)) -%}
    {% do exceptions.raise_compiler_error(
      'Nothing would publish ' ~ this ~ '. Set the variable publication_requests or publication_cluster. For an ordinary table, '
      ~ 'set publication_targets to a list without ' ~ target.name ~ '.') %}
  {%- endif -%}
  {{ return(unset) }}
{% endmacro %}

{#- The model's `publication_*` keys of `meta`, without the prefix. A misspelt or misplaced key would silently drop a check. -#}
{% macro publication_options() %}
  {%- set known = ['checks', 'approval', 'retain_seconds', 'deadline_seconds', 'distribute_by', 'allow_empty', 'allow_empty_shards',
    'allow_local_sources', 'discard_writes', 'accept', 'enabled'] -%}
  {%- for key in model['config'] if key.startswith('publication_') -%}
    {% do exceptions.raise_compiler_error(key ~ " belongs in the model's meta: meta={'" ~ key ~ "': ...}") %}
  {%- endfor -%}
  {%- set options = {} -%}
  {%- for key, value in (config.get('meta') or {}).items() if key.startswith('publication_') and key != 'publication_reads' -%}
    {%- set name = key['publication_' | length:] -%}
    {%- if name not in known -%}
      {% do exceptions.raise_compiler_error('Unknown meta key ' ~ key ~ '. The keys are publication_' ~ known | join(', publication_')) %}
    {%- endif -%}
    {% do options.update({name: value}) %}
  {%- endfor -%}
  {{ return(options) }}
{% endmacro %}

{#- An incremental model selects only some of its rows, and these would replace all. -#}
{% macro publication_refuse_increments() %}
  {%- set signs = [] -%}
  {%- for key in ['incremental_strategy', 'unique_key', 'inserts_only', 'incremental_predicates', 'predicates'] if config.get(key) -%}
    {% do signs.append(key) %}
  {%- endfor -%}
  {#- Projects often set this one for all models, so it counts only in the model's own file. -#}
  {%- if config.get('on_schema_change') not in [none, 'ignore'] and 'on_schema_change' in model.raw_code -%}
    {% do signs.append('on_schema_change') %}
  {%- endif -%}
  {#- The loop also visits what it appends: the macros that these macros call. -#}
  {%- set macros = model.depends_on.macros | list -%}
  {%- for id in macros -%}
    {%- set package, name = id.split('.')[1:3] -%}
    {%- if name == 'is_incremental' -%}
      {% do signs.append('is_incremental()') %}
    {%- elif context.get(package) is mapping and name in context[package] -%}
      {% do macros.extend(context[package][name].macro.depends_on.macros | reject('in', macros) | list) %}
    {%- endif -%}
  {%- endfor -%}
  {%- if signs -%}
    {% do exceptions.raise_compiler_error(
      model.name ~ ' uses ' ~ signs | unique | join(', ') ~ ", but materialized='publication' replaces all rows of the table. "
      ~ "Use materialized='incremental' and set the variable publication_requests. If the query gives all rows, remove that use.") %}
  {%- endif -%}
{% endmacro %}

{#- Without the package ref() is the live table, so whatever reads this model later in the run would get its old rows. -#}
{% macro publication_refuse_readers() %}
  {%- set shown = [model.unique_id] -%}
  {%- for id in shown -%}
    {%- for node in graph.nodes.values() if id in node.depends_on.get('nodes', []) and node.unique_id not in shown
      and node.config.meta.get('publication_reads') != 'live' and node.config.materialized != 'materialized_view' -%}
      {%- if node.resource_type == 'model' and node.config.materialized in ['view', 'ephemeral', 'dictionary'] -%}
        {% do shown.append(node.unique_id) %}
      {%- elif node.unique_id in selected_resources -%}
        {% do exceptions.raise_compiler_error(
          node.name ~ ' would get the old rows of ' ~ model.name ~ '. Install the package and set the variable publication_requests, '
          ~ "or run it after the publication. To accept the old rows, give it meta={'publication_reads': 'live'}.") %}
      {%- endif -%}
    {%- endfor -%}
  {%- endfor -%}
{% endmacro %}

{#- The operator refuses these too, but only after the load. By then a Merge pattern has shown its readers the rows twice. -#}
{% macro publication_refuse_names(table, candidate) %}
  {%- set re, literal = modules.re, context.get('publication', context).publication_literal -%}
  {%- for infix in ['__pub_', '__retired_'] if infix in table.identifier -%}
    {% do exceptions.raise_compiler_error(
      table ~ ' cannot be published, because the operator gives its own tables names with ' ~ infix
      ~ ". Give the model another alias, or meta={'publication_enabled': false}.") %}
  {%- endfor -%}
  {%- set text = "'(?:[^'\\\\]|\\\\.)*'" -%}
  {%- set call = '(?i)\\bmerge\\((?:(?:REGEXP\\((' ~ text ~ ')\\)|(' ~ text ~ ')|`([^`]*)`|(\\w+)|\\w+\\(\\)), )?(' ~ text ~ ')\\)' -%}
  {%- set ours = literal(candidate.identifier) ~ ', ' ~ literal(table.identifier ~ '__retired_0123456789abcdef') -%}
  {%- for schema, name, definition in run_query(
    "select database, name, create_table_query from system.tables where engine in ('View', 'MaterializedView', 'Merge', 'Proxy', 'StorageProxy')"
    ~ " and create_table_query ilike '%merge(%'").rows -%}
    {%- for databases, named, quoted, bare, tables in re.findall(call, definition) -%}
      {%- set searches = 'match(' ~ literal(table.schema) ~ ', ' ~ databases ~ ')' if databases
        else literal(table.schema) ~ ' = ' ~ (named if named | length > 2 else literal(quoted or bare or schema)) -%}
      {%- if run_query('select 1 where ' ~ searches ~ ' and arrayExists(it -> match(it, ' ~ tables ~ '), [' ~ ours ~ '])').rows -%}
        {% do exceptions.raise_compiler_error(
          table ~ ' was not built, because ' ~ schema ~ '.' ~ name ~ ' reads every table that matches ' ~ tables
          ~ ', and would show the old and the new rows together. First give it a pattern that matches no name with __ after '
          ~ table.identifier ~ ", such as '^(" ~ table.identifier ~ "|another_table)$'.") %}
      {%- endif -%}
    {%- endfor -%}
  {%- endfor -%}
{% endmacro %}

{#- Runs the hooks with publication_hook_statement() in place of statement(). That also sees what a hook's macros send with
    run_query(), and renders no hook twice. -#}
{% macro publication_run_hooks(hooks, kind) %}
  {%- set hook = {'kind': kind, 'statement': context['statement']} -%}
  {% do context.update(publication_hook=hook, statement=context.get('publication', context).publication_hook_statement) %}
  {% do run_hooks(hooks, inside_transaction=kind == 'post_hook') %}
  {% do run_hooks(hooks, inside_transaction=kind == 'pre_hook') %}
  {% do context.update(statement=hook.statement) %}
{% endmacro %}

{#- `this` is the old table in every hook. A pre-hook expects that, but must not change the rows that are live. A post-hook
    expects the new table, so it may only do what belongs to the name. -#}
{% macro publication_hook_statement(name=none, fetch_result=false, auto_begin=true, language='sql') %}
  {%- set re, sql = modules.re, caller() -%}
  {%- set code = re.sub("(?s)'(?:[^'\\\\]|\\\\.)*'|--[^\\n]*|/\\*.*?\\*/", ' ', sql) | replace('`', '') | replace('"', '') | trim -%}
  {%- set names = [this.identifier, (config.get('meta') or {}).get('publication_distribute_by') or this.identifier] -%}
  {%- set table = '(?-i:' ~ re.escape(names[0]) ~ '|' ~ re.escape(names[1]) ~ ')(?![\\w.])' -%}
  {%- set schema = '(?:' ~ re.escape(this.schema) ~ '\\.)' -%}
  {%- set either = '\\s+' ~ schema ~ ('?' if this.schema == target.schema else '') ~ table -%}
  {%- if publication_hook.kind == 'pre_hook' -%}
    {%- if re.match('(?is)(truncate|drop|detach|rename|exchange|update|delete\\s+from|insert\\s+into)(\\s+tables?)?(\\s+if\\s+exists)?' ~ either
      ~ '|alter\\s+table' ~ either ~ '.*\\b(delete\\s+(where|in)|update|(drop|detach|replace|clear)\\s+(part|partition|column))\\b', code) -%}
      {% do exceptions.raise_compiler_error(
        'A pre_hook of ' ~ model.name ~ ' would change the live table ' ~ this ~ ' before the new one has passed its tests and checks. '
        ~ 'Remove it: the publication replaces all rows.') %}
    {%- endif -%}
  {%- elif re.search('(?i)\\b' ~ schema ~ table ~ '|\\b(from|join|into|table|tables|exists|truncate|update)' ~ either, code)
    and not re.match('(?is)grant|revoke|system\\s+(sync|flush)|(create|alter|drop)\\s+(or\\s+replace\\s+)?(row\\s+)?policy'
      ~ '|create\\s+(or\\s+replace\\s+)?(view|dictionary|materialized\\s+view(?!.*\\bpopulate\\b)'
      ~ '|table\\b.*\\bengine\\s*=?\\s*(distributed|merge|buffer)\\s*\\()', code) -%}
    {% do exceptions.raise_compiler_error(
      'A post_hook of ' ~ model.name ~ ' would run on the old table, because ' ~ this ~ ' is published after dbt has ended. '
      ~ 'Set the variable publication_requests, or do its work in the model. If it is meant to read the old table, make it a pre_hook.') %}
  {%- endif -%}
  {% call publication_hook.statement(name, fetch_result, auto_begin, language) %}{{ sql }}{% endcall %}
{% endmacro %}

{#- The names of a table's columns. Empty if there is no such table. -#}
{% macro publication_column_names(schema, table) %}
  {%- set own = context.get('publication', context) -%}
  {{ return(run_query('select name from system.columns where database = ' ~ own.publication_literal(schema)
    ~ ' and table = ' ~ own.publication_literal(table) ~ ' order by position').rows | map('first') | list) }}
{% endmacro %}

{#- A Distributed table keeps its own columns, so its readers would not see a new one. -#}
{% macro publication_refuse_hidden_columns(candidate, options) %}
  {%- set own = context.get('publication', context) -%}
  {%- set shown = own.publication_column_names(this.schema, options.distribute_by) if options.distribute_by else [] -%}
  {%- if not shown %}{{ return('') }}{% endif -%}
  {%- set known = shown + own.publication_column_names(this.schema, this.identifier) -%}
  {%- set hidden = own.publication_column_names(this.schema, candidate.identifier) | reject('in', known) | list -%}
  {%- if hidden -%}
    {% do exceptions.raise_compiler_error(
      'The Distributed table ' ~ options.distribute_by ~ ' lacks the new columns of ' ~ model.name ~ ': ' ~ hidden | join(', ')
      ~ ". Add them with ALTER TABLE, or use materialized='distributed_table' and set the variable publication_requests.") %}
  {%- endif -%}
{% endmacro %}

{% macro publication_candidate(suffix) %}
  {%- set own = context.get('publication', context) -%}
  {#- A Replicated database spreads each statement itself, and refuses ON CLUSTER. -#}
  {%- set on_cluster = not run_query(
    "select name from system.databases where engine = 'Replicated' and name = " ~ own.publication_literal(this.schema)).rows -%}
  {%- if not adapter.get_clickhouse_cluster_name() -%}
    {% do exceptions.raise_compiler_error(this ~ ' must be created on every replica. Set `cluster` in the dbt profile.') %}
  {%- endif -%}
  {{ return(this.incorporate(path={'identifier': this.identifier ~ '__pub_' ~ suffix}, type='table', can_on_cluster=on_cluster)) }}
{% endmacro %}

{#- Whether the rows must be routed: the cluster has several shards, and the Keeper path is not the same on all of them. -#}
{% macro publication_is_sharded() %}
  {%- set own = context.get('publication', context) -%}
  {%- set path = modules.re.match("Replicated\\w*\\s*\\(\\s*'([^']*)'", config.get('engine', '')) -%}
  {%- set everywhere = path and not modules.re.search('{[^}]*shard', path.group(1)) and not config.get('sharding_key') -%}
  {%- if everywhere or not own.publication_has_shards() -%}
    {{ return(false) }}
  {%- endif -%}
  {%- if not config.get('sharding_key') -%}
    {% do exceptions.raise_compiler_error(
      this ~ ' has several shards. Set `sharding_key` to that of the Distributed table over it, or all rows would go to one shard.') %}
  {%- endif -%}
  {% do own.publication_refuse_double_writes() %}
  {{ return(true) }}
{% endmacro %}

{% macro publication_has_shards() %}
  {%- set cluster = adapter.get_clickhouse_cluster_name() -%}
  {{ return(cluster and run_query('select count() from cluster('
    ~ context.get('publication', context).publication_literal(cluster[1:-1]) ~ ', view(select 1 as one))').rows[0][0] | int > 1) }}
{% endmacro %}

{% macro publication_refuse_double_writes() %}
  {%- set cluster = context.get('publication', context).publication_literal(adapter.get_clickhouse_cluster_name()[1:-1]) -%}
  {%- if run_query(
    'select cluster from system.clusters where replica_num > 1 and not internal_replication and cluster = ' ~ cluster).rows -%}
    {% do exceptions.raise_compiler_error(
      'The cluster ' ~ cluster ~ ' has internal_replication off, so each replica would store every row again. '
      ~ 'Name a cluster that has it on in the dbt profile.') %}
  {%- endif -%}
{% endmacro %}

{#- The adapter adds its default table settings only for materializations that it knows. This call adds them to the model. -#}
{% macro publication_add_table_settings() %}
  {% do adapter.get_model_settings({'config': {'materialized': 'table', 'settings': model['config'].setdefault('settings', {})}}) %}
{% endmacro %}

{#- From 26.7 an AggregatingMergeTree with a plain column outside its keys needs a setting. The model gets it if its live table has
    such a column. dbt's user may not read system.merge_tree_settings, so the version decides. -#}
{% macro publication_keep_dimensions(table) %}
  {%- set literal = context.get('publication', context).publication_literal -%}
  {%- if 'AggregatingMergeTree' in config.get('engine', '') and run_query(
    'select name from system.columns where database = ' ~ literal(table.schema) ~ ' and table = ' ~ literal(table.identifier)
    ~ " and not is_in_sorting_key and not is_in_partition_key and position(type, 'AggregateFunction(') = 0"
    ~ " and arrayMap(it -> toUInt8OrZero(it), splitByChar('.', version())) >= [26, 7]").rows -%}
    {% do model['config'].setdefault('settings', {}).setdefault('allow_dimensions_outside_sorting_key', 1) %}
  {%- endif -%}
{% endmacro %}

{#- The table that materialized='table' would create. Fails if it exists: a publication may already be looking at it. -#}
{% macro publication_create(candidate, sql, created) %}
  {%- if config.get('materialized') == 'publication' %}{% do context.get('publication', context).publication_add_table_settings() %}{% endif -%}
  {% call statement('create_candidate') %}
    {{ create_table_or_empty(false, candidate, sql, config.get('contract').enforced) }}
  {% endcall %}
  {% do created.append(candidate) %}

  {#- The adapter's add_index_and_projections() does not wait for its ALTER. A replica that applies it late would write parts
      without the index, and lose the column comments. It also reaches only one shard. Shards may share a Keeper path, so the
      addition may already exist. -#}
  {%- set additions = [] -%}
  {%- for projection in config.get('projections') or [] -%}
    {% do additions.append('add ' ~ clickhouse_projection_ddl(projection) | trim | replace('PROJECTION ', 'PROJECTION if not exists ', 1)) %}
  {%- endfor -%}
  {%- for index in config.get('indexes') or [] -%}
    {% do additions.append('add index if not exists ' ~ index['name'] ~ ' ' ~ index['definition']) %}
  {%- endfor -%}
  {% if additions %}
    {% call statement('add_projections_and_indexes') %}
      alter table {{ candidate }} {{ on_cluster_clause(candidate) }} {{ additions | join(', ') }} settings alter_sync = 2
    {% endcall %}
  {% endif %}
  {#- Two statements: an ALTER with both table and column comments reaches only one replica, even ON CLUSTER. -#}
  {% do persist_docs(candidate, model, for_columns=false) %}
  {% do persist_docs(candidate, model, for_relation=false) %}
{% endmacro %}

{% macro publication_create_distributed(distributed, candidate, created) %}
  {%- set own = context.get('publication', context) -%}
  {% call statement('create_distributed') %}
    create table {{ distributed }} {{ on_cluster_clause(distributed) }} as {{ candidate }}
    engine = Distributed(
      {{ own.publication_literal(adapter.get_clickhouse_cluster_name()[1:-1]) }},
      {{ own.publication_literal(candidate.schema) }},
      {{ own.publication_literal(candidate.identifier) }},
      {{ config.get('sharding_key') }})
  {% endcall %}
  {% do created.append(distributed) %}
{% endmacro %}

{% macro publication_drop(tables) %}
  {% for table in tables | reverse %}
    {% do run_query('drop table if exists ' ~ table ~ ' ' ~ on_cluster_clause(table) ~ ' settings max_table_size_to_drop = 0') %}
  {% endfor %}
{% endmacro %}

{#- The model reads this server's replica of each table, which may not have fetched the inserts made before `since` yet. -#}
{% macro publication_wait_for_parents(node, since=none) %}
  {%- set own = context.get('publication', context) -%}
  {%- set since = since or (node.depends_on.nodes and run_query('select toUInt32(now())').rows[0][0]) -%}
  {%- for id in node.depends_on.nodes -%}
    {%- set parent = graph.sources.get(id) or graph.nodes[id] -%}
    {%- set name = parent.get('identifier') or parent.alias -%}
    {%- set lag = 'from system.replicas where inserts_in_queue > 0 and toUInt32(inserts_oldest_time) <= ' ~ since
      ~ ' and database = ' ~ own.publication_literal(parent.schema) ~ ' and table = ' ~ own.publication_literal(name) -%}
    {%- set is_view = parent.config.get('materialized') in ['view', 'ephemeral'] -%}
    {%- set engine = '' if is_view else run_query('select engine from system.tables where database = '
      ~ own.publication_literal(parent.schema) ~ ' and name = ' ~ own.publication_literal(name)).rows | map('first') | join -%}
    {%- if is_view -%}
      {% do own.publication_wait_for_parents(parent, since) %}
    {%- elif not engine.startswith('Replicated') -%}
      {#- It fetches nothing. -#}
    {%- elif not run_query("select name from system.tables where database = 'system' and name = 'replicas'").rows -%}
      {% do exceptions.raise_compiler_error(
        'Cannot tell whether this replica has all rows of ' ~ parent.schema ~ '.' ~ name ~ ". Grant SELECT ON system.replicas to dbt's user.") %}
    {%- else -%}
      {%- for second in range(var('publication_source_wait_seconds', 600) + 1) -%}
        {%- if not run_query('select table ' ~ lag).rows %}{% break %}{% endif -%}
        {%- if loop.last -%}
          {% do exceptions.raise_compiler_error(
            parent.schema ~ '.' ~ name ~ ' still lacks rows that its other replicas have. See system.replication_queue on this server.') %}
        {%- endif -%}
        {% do run_query('select sleep(1)') %}
      {%- endfor -%}
    {%- endif -%}
    {#- The package's ref() gives all shards of a published model. -#}
    {%- if engine.endswith('MergeTree') and not (parent.config.get('materialized') == 'publication' and own.publication_begin is defined) -%}
      {% do own.publication_refuse_local_source(parent.schema, name, engine) %}
    {%- endif -%}
  {%- endfor -%}
{% endmacro %}

{#- Fails if another server has rows in the table that this one lacks: the model would be published without them. -#}
{% macro publication_refuse_local_source(schema, name, engine) %}
  {%- set literal, cluster = context.get('publication', context).publication_literal, adapter.get_clickhouse_cluster_name() -%}
  {%- if not cluster or (config.get('meta') or {}).get('publication_allow_local_sources') is sameas true %}{{ return('') }}{% endif -%}
  {%- set everywhere = 'clusterAllReplicas(' ~ literal(cluster[1:-1]) ~ ', view(' -%}
  {%- set which = ' where database = ' ~ literal(schema) ~ ' and table = ' ~ literal(name) -%}
  {#- The replicas of one table have the same `copy`. -#}
  {%- set sizes = 'select toString(serverUUID()) as server, ' ~ ('zookeeper_path' if engine.startswith('Replicated') else 'server')
    ~ ' as copy, total_rows from system.tables'
    ~ (' as t join (select table as replicated, zookeeper_path from system.replicas' ~ which ~ ') as r on name = replicated'
       if engine.startswith('Replicated')) ~ which -%}
  {%- set copies = run_query('select argMax(server, total_rows) as fullest, max(total_rows) as size,'
    ~ ' max(server = (select toString(serverUUID()))) as is_own from ' ~ everywhere ~ sizes ~ ')) group by copy having size > 0 or is_own').rows -%}
  {%- if copies | length < 2 %}{{ return('') }}{% endif -%}
  {%- set counts_differ = engine in ['MergeTree', 'ReplicatedMergeTree'] and copies | map(attribute='size') | unique | list | length > 1 -%}
  {%- if counts_differ or run_query('select distinct content from ' ~ everywhere
    ~ 'select toString(serverUUID()) as server, content from (select toString((count(), sum(sipHash64(toString(tuple(*)))))) as content from '
    ~ api.Relation.create(schema=schema, identifier=name) ~ '))) ' ~ "where server in ('" ~ copies | map('first') | join("', '")
    ~ "') settings final = 1, asterisk_include_materialized_columns = 1").rows | length > 1 -%}
    {% do exceptions.raise_compiler_error(
      model.name ~ ' would read ' ~ schema ~ '.' ~ name ~ ' on this server only, but that table has rows on another which this one lacks. '
      ~ 'Read a Distributed table over it, or replicate it between all servers. If the model reads the other servers itself, '
      ~ "add meta={'publication_allow_local_sources': true} to its config.") %}
  {%- endif -%}
{% endmacro %}

{#- A replicated table drops an inserted block that equals an earlier one, even within one INSERT. A parallel INSERT would leave
    each row on the shard that read it. The settings go before the SELECT, because the model may end in a SETTINGS clause. -#}
{% macro publication_load(candidate, sql, columns=none, local=none) %}
  {%- set columns = columns or adapter.get_columns_in_relation(candidate) | map(attribute='quoted') | join(', ') -%}
  {%- set merges = not modules.re.match('\\s*(Replicated)?MergeTree', config.get('engine', 'MergeTree')) -%}
  {%- set sorted = merges and local and context.get('publication', context).publication_sorted(local, sql, columns) -%}
  {%- set own_settings = adapter.get_model_query_settings(model) -%}
  {#- Only some versions have these settings. Two override insert_deduplicate, and the cache can skip rows that match. -#}
  {%- set optional = {'deduplicate_insert': "'disable'", 'deduplicate_insert_select': "'disable'", 'use_query_condition_cache': 0} -%}
  {%- if sorted and 'external_sort' not in sql ~ own_settings -%}
    {% do optional.update(max_bytes_before_external_sort=2 ** 28, max_bytes_ratio_before_external_sort=0, prefer_external_sort_block_bytes=2 ** 20) %}
  {%- endif -%}
  {%- set known = run_query('select name from system.settings where name in ' ~ optional | list) -%}
  {% call statement('main') %}
    insert into {{ candidate }} ({{ columns }})
    settings insert_deduplicate = 0, distributed_foreground_insert = 1, parallel_distributed_insert_select = 0
    {#- Of two rows with one key the later part wins, so parts must be written in the order of the rows. -#}
    {%- if merges %}, max_insert_threads = 1{% endif %}
    {%- for row in known.rows %}, {{ row[0] }} = {{ optional[row[0]] }}{% endfor %}
    {% if sorted %}
      {{ sorted }}
    {% elif config.get('contract').enforced %}
      {#- A contract may list the columns in another order. #}
      select {{ columns }} from (
        {{ sql }}
      )
    {% else %}
      {{ sql }}
    {% endif %}
    {{ own_settings }}
  {% endcall %}
{% endmacro %}

{#- An INSERT that sorts a block by several columns can swap two rows of one key. It leaves a sorted block alone, so an ordered
    query is sorted by the table's keys. Returns none if that is not needed. -#}
{% macro publication_sorted(table, sql, columns) %}
  {%- set re, literal = modules.re, context.get('publication', context).publication_literal -%}
  {%- set text = "'(?:[^'\\\\]|\\\\.)*'" -%}
  {%- set code = re.sub('(?s)(' ~ text ~ '|`[^`]*`|"[^"]*")|(?:--|#[ !])[^\\n]*|/\\*.*?\\*/', '\\1 ', sql) -%}
  {%- if not re.search('(?i)\\border\\s+by\\b', code) %}{{ return(none) }}{% endif -%}
  {%- set partition, key = run_query('select partition_key, sorting_key from system.tables where database = '
    ~ literal(table.schema) ~ ' and name = ' ~ literal(table.identifier)).rows[0] -%}
  {%- if ',' not in (key or '') %}{{ return(none) }}{% endif -%}
  {#- Inside the parentheses, a final SETTINGS clause would not reach the INSERT. -#}
  {%- set settings = re.findall('(?i)\\bsettings\\s+\\w+\\s*=(?:' ~ text ~ "|(?!\\bselect\\b)[^()'])*$", code) | join -%}
  {%- if re.search('\\b(limit|offset)\\s*=', settings ~ adapter.get_model_query_settings(model)) -%}
    {% do exceptions.raise_compiler_error(
      'The setting limit or offset would select other rows of ' ~ model.name ~ ' in a load. Use LIMIT or OFFSET instead.') %}
  {%- endif -%}
  {{ return('select ' ~ (columns if config.get('contract').enforced else '*') ~ ' from (\n' ~ sql ~ '\n) order by '
    ~ ('tuple(' ~ partition ~ '), ' if partition) ~ key ~ ', rowNumberInAllBlocks() ' ~ settings) }}
{% endmacro %}

{#- `spec.rows`. The operator runs a plain count(), which goes down later if merges remove rows. -#}
{% macro publication_rows(candidate, whole, allow_empty) %}
  {%- set own = context.get('publication', context) -%}
  {%- set engine, definition, count = run_query(
    'select engine, engine_full, (select count() from ' ~ whole ~ ') as counted from system.tables where database = ' ~ own.publication_literal(candidate.schema)
    ~ ' and name = ' ~ own.publication_literal(candidate.identifier)).rows[0] -%}
  {%- set most = count | int -%}

  {%- if engine in ['MergeTree', 'ReplicatedMergeTree'] and ' TTL ' not in definition -%}
    {%- set least = most -%}
  {%- elif engine in ['ReplacingMergeTree', 'ReplicatedReplacingMergeTree'] and ' TTL ' not in definition -%}
    {%- set least = run_query('select count() from ' ~ whole ~ ' final').columns[0][0] | int -%}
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

{#- A publication's spec, without clusterRef and invocationId. -#}
{% macro publication_spec(candidate, target_name, rows, options) %}
  {%- set spec = {'database': candidate.schema, 'target': target_name, 'candidate': candidate.identifier, 'rows': rows} -%}
  {#- The API server validates the values. -#}
  {%- for option, field in {'checks': 'checks', 'approval': 'approval', 'deadline_seconds': 'admissionDeadlineSeconds',
    'discard_writes': 'discardWrites', 'accept': 'accept'}.items() -%}
    {%- if option in options %}{% do spec.update({field: options[option]}) %}{% endif -%}
  {%- endfor -%}
  {#- Such a model does not read its own table, so it cannot lack the rows that another run has published meanwhile. -#}
  {%- if config.get('materialized') in ['table', 'distributed_table', 'publication'] and this | string not in model.compiled_code -%}
    {% do spec.update(accept=(spec.get('accept', []) + ['OverlappingLoads']) | unique | list) %}
  {%- endif -%}
  {%- if 'retain_seconds' in options %}{% do spec.update(retain={'seconds': options.retain_seconds}) %}{% endif -%}
  {%- if 'distribute_by' in options %}{% do spec.update(distributeBy={'table': options.distribute_by}) %}{% endif -%}
  {%- if 'allow_empty_shards' in options %}{% do spec.rows.update(allowEmptyShards=options.allow_empty_shards) %}{% endif -%}
  {{ return(spec) }}
{% endmacro %}

{#- A Kubernetes name: the text itself if that can be one and is not `shared`, or else what is left of `exact` and its digest. -#}
{% macro publication_object_name(text, exact, shared=false) %}
  {%- set name = text | lower | replace('_', '-') -%}
  {%- set label = '[a-z0-9]([-a-z0-9]*[a-z0-9])?' -%}
  {%- if shared or name | length > 253 or not modules.re.fullmatch(label ~ '(\\.' ~ label ~ ')*', name) -%}
    {%- set name = (modules.re.sub('[^a-z0-9]+', '-', exact | lower)[:240] ~ '-' ~ local_md5(exact)[:8]).lstrip('-') -%}
  {%- endif -%}
  {{ return(name) }}
{% endmacro %}

{% macro publication_manifest(candidate, suffix, whole, options) %}
  {%- set own = context.get('publication', context) -%}
  {%- set rows = own.publication_rows(candidate, whole, options.allow_empty is sameas true) -%}
  {%- set spec = own.publication_spec(candidate, this.identifier, rows, options) -%}
  {% do spec.update(clusterRef=var('publication_cluster'), invocationId='dbt:' ~ candidate.schema ~ '.' ~ candidate.identifier) %}
  {%- set aliases = graph.nodes.values() | selectattr('config.materialized', 'equalto', 'publication') | map(attribute='alias') -%}
  {%- set namesakes = aliases | map('lower') | map('replace', '_', '-') | select('equalto', this.identifier | lower | replace('_', '-')) -%}
  {%- set name = own.publication_object_name(
    this.identifier ~ '-' ~ suffix, this.schema ~ '.' ~ this.identifier ~ '-' ~ suffix, namesakes | list | length > 1) -%}
  {{ return('---\n' ~ toyaml({
    'apiVersion': 'clickhouse.dpone.dev/v1alpha1',
    'kind': 'ClusterPublication',
    'metadata': {'name': name, 'namespace': var('publication_namespace')},
    'spec': spec,
  })) }}
{% endmacro %}
