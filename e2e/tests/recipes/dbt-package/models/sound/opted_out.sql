{{ config(meta={'publication_enabled': false}) }}
select 1 id
