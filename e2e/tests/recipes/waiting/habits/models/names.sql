select toUInt64(1) as id {% if var('run') in [1, 3] %}, 'a' as label {% endif %} {% if var('run') > 1 %}, 'b' as title {% endif %}
