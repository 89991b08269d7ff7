{{ config(meta={'publication_allow_empty': true}) }}
select number as id from numbers(5) where {{ var('run') }} = 1
