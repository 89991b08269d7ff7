{% macro ref() %}{{ return(publication.publication_ref(varargs, kwargs)) }}{% endmacro %}
