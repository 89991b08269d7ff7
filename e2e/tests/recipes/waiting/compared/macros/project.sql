{% macro changed(old, new) %}{{ return(new if env_var('SCHEMA_VERSION') == 'new' else old) }}{% endmacro %}

{# Every order, or on a later run those that the condition selects. #}
{% macro orders_since(condition, more='') %}
select id, day, amount, batch {{ more }} from {{ ref('orders') }}
{% if is_incremental() %} where {{ condition }} {% endif %}
{% endmacro %}

{% macro last_two_days() %}day >= (select max(day) - 1 from {{ ref('orders') }}){% endmacro %}
