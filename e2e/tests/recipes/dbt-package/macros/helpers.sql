{% macro only_new() %}{% if is_incremental() %}where id > 7{% endif %}{% endmacro %}

{% macro erase(table) %}{% if execute %}{% do run_query('delete from ' ~ table ~ ' where id = 7') %}{% endif %}{% endmacro %}
