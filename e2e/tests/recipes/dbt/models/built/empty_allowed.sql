{{ config(meta={'publication_allow_empty': true}) }}
select number id from numbers(0)
