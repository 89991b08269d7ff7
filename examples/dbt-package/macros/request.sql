{#- The client of the operator's request table. -#}

{% macro publication_request_table() %}
  {%- set parts = (var('publication_requests') ~ '').split('.') -%}
  {%- if parts | length != 2 or '' in parts -%}
    {% do exceptions.raise_compiler_error('publication_requests must name the request table with its database, such as publication.shop_requests') %}
  {%- endif -%}
  {{ return(api.Relation.create(schema=parts[0], identifier=parts[1])) }}
{% endmacro %}

{#- How the ids of all requests for one candidate begin. -#}
{% macro publication_request_prefix(schema, candidate) %}
  {{ return('dbt:' ~ candidate ~ ':' ~ local_md5(schema)[:8] ~ ':') }}
{% endmacro %}

{% macro publication_seconds(name, default) %}
  {%- set seconds = var(name, default) -%}
  {%- if not modules.re.fullmatch('[1-9][0-9]*', seconds ~ '') -%}
    {% do exceptions.raise_compiler_error(name ~ ' must be a whole number of seconds, at least 1') %}
  {%- endif -%}
  {{ return(seconds | int) }}
{% endmacro %}

{#- Requests the publication and waits for it. Withdraws it if it is blocked, takes too long, or waits with one of the codes in
    `not_awaited`. Returns the last answer. Unless its outcome is Succeeded, `why` says what happened. -#}
{% macro publication_request(spec, attempt, not_awaited) %}
  {%- set id = publication.publication_request_prefix(spec.database, spec.candidate) ~ attempt -%}
  {#- The deadline also ends the request of a run that is killed. -#}
  {%- set limit = spec.setdefault('admissionDeadlineSeconds', publication.publication_seconds('publication_wait_seconds', 3600)) -%}
  {% call statement('request_publication') %}
    insert into {{ publication.publication_request_table() }} (id, spec)
    values ({{ publication.publication_literal(id) }}, {{ publication.publication_literal(tojson(spec)) }})
  {% endcall %}
  {%- set answer = publication.publication_await(id, limit | int, ['Blocked'] + not_awaited) -%}
  {%- if answer.outcome in ['Succeeded', 'Failed'] %}{{ return(answer) }}{% endif -%}

  {%- set last = publication.publication_withdraw(id, wait=not answer.silent) -%}
  {%- if last.outcome == 'Succeeded' or last.code == 'LATE_WRITES' %}{{ return(last) }}{% endif -%}
  {#- The reason for giving up says more than that the request was withdrawn. -#}
  {% do answer.update(outcome=last.outcome) %}
  {{ return(answer) }}
{% endmacro %}

{#- The statement may just have been sent, so only a final outcome says what became of the table. -#}
{% macro publication_withdraw(id, wait=true) %}
  {% call statement('withdraw_publication') %}
    alter table {{ publication.publication_request_table() }} update withdraw = true where id = {{ publication.publication_literal(id) }}
  {% endcall %}
  {{ return(publication.publication_await(id, publication.publication_seconds('publication_answer_seconds', 60) if wait else 0, [])) }}
{% endmacro %}

{#- Polls until the outcome is final, the outcome or code is one of `stop`, the operator is silent, or `limit` seconds are over. -#}
{% macro publication_await(id, limit, stop) %}
  {%- set table = publication.publication_request_table() -%}
  {%- set patience = publication.publication_seconds('publication_answer_seconds', 60) -%}
  {%- set start = modules.datetime.datetime.now().timestamp() -%}
  {%- set answer = {'outcome': '', 'code': '', 'message': '', 'object': '', 'answered': 0} -%}
  {#- No publication ends sooner than the first pause. -#}
  {%- set seen = namespace(answered=0, code=0, logged='', pause=0.25 if stop else 0) -%}
  {#- The longest range that Jinja allows lasts for more than three days. -#}
  {%- for _ in range(100000) -%}
    {#- The server runs the subquery first, so one query pauses and then reads. -#}
    {%- set rows = run_query(
      'select outcome, code, message, object, toUInt32(answered) as answered, (select sleep(' ~ seen.pause ~ ')) as paused from ' ~ table
      ~ ' where id = ' ~ publication.publication_literal(id)).rows -%}
    {%- set elapsed = modules.datetime.datetime.now().timestamp() - start -%}
    {%- for row in rows -%}
      {%- if row.answered != answer.answered %}{% set seen.answered = elapsed %}{% endif -%}
      {%- if row.code != answer.code %}{% set seen.code = elapsed %}{% endif -%}
      {% do answer.update(row.dict()) %}
    {%- endfor -%}
    {% do answer.update(why=(answer.code ~ ': ' if answer.code) ~ answer.message ~ (' (' ~ answer.object ~ ')' if answer.object)) %}
    {#- The operator waits for a load to end, but this one has ended. -#}
    {%- set miscounted = stop and answer.code == 'ROW_COUNT_MISMATCH' and elapsed - seen.code > patience -%}
    {%- if answer.outcome in ['Succeeded', 'Failed'] + stop or answer.code in stop or miscounted -%}
      {% break %}
    {%- elif elapsed - seen.answered > patience -%}
      {% do answer.update(silent=true, why='The operator has not answered in ' ~ table ~ ' for ' ~ patience
        ~ ' s. Ask the platform team whether it runs, and whether this table is in sqlRequests of its PublicationCluster.') %}
      {% break %}
    {%- elif elapsed >= limit or loop.last -%}
      {% do answer.update(why='It did not finish within ' ~ limit ~ ' s. ' ~ answer.why) %}
      {% break %}
    {%- elif elapsed > 5 and answer.code and answer.code != seen.logged -%}
      {%- set seen.logged = answer.code -%}
      {% do log(model.name ~ ' waits for its publication. ' ~ answer.why, info=true) %}
    {%- endif -%}
    {%- set seen.pause = ([0.04, elapsed / 20, 3] | sort)[1] | round(2) -%}
  {%- endfor -%}
  {{ return(answer) }}
{% endmacro %}

{#- Drops what failed or killed runs of this model left. Their requests end first: a candidate must not be dropped during its swap,
    nor go live after this run has written. Runs for different partitions may overlap, so their candidates stay for a day. -#}
{% macro publication_clear_earlier_runs(target) %}
  {%- set table = publication.publication_request_table() -%}
  {%- set name = publication.publication_literal(target.identifier) -%}
  {%- set rest = 'substring(name, length(' ~ name ~ ') + 1)' -%}
  {%- set left = run_query(
    'select name from system.tables where database = ' ~ publication.publication_literal(target.schema)
    ~ ' and startsWith(name, ' ~ name ~ ') and (match(' ~ rest ~ ", '^(__pub_dbt[0-9a-f]{12}(_all|_view|)|(__snapshot_wide|__snapshot_upsert)+)$')"
    ~ ' or match(' ~ rest ~ ", '^__part_dbt[0-9a-f]{12}(_all|)$') and metadata_modification_time < now() - interval 1 day) order by name").rows -%}
  {#- Until a model is published, the next query also shows a wrong name or a missing grant before the load. -#}
  {%- if not left and publication.publication_finished() %}{{ return('') }}{% endif -%}
  {%- set theirs = ["id = ''"] -%}
  {%- for row in left -%}
    {% do theirs.append('startsWith(id, ' ~ publication.publication_literal(publication.publication_request_prefix(target.schema, row[0])) ~ ')') %}
  {%- endfor -%}
  {%- for row in run_query(
    'select id from ' ~ table ~ ' where (' ~ theirs | join(' or ') ~ ") and id != '' and outcome not in ('Succeeded', 'Failed')").rows -%}
    {%- set answer = publication.publication_withdraw(row[0]) -%}
    {%- if answer.outcome not in ['Succeeded', 'Failed'] -%}
      {% do exceptions.raise_compiler_error(
        target ~ ' was not built, because the publication of an earlier run has not ended, and may still go live. ' ~ answer.why) %}
    {%- endif -%}
  {%- endfor -%}
  {%- for row in left -%}
    {% do publication.publication_drop([target.incorporate(path={'identifier': row[0]})]) %}
  {%- endfor -%}
{% endmacro %}
