{{ config(meta={'publication_check': []}) }}
select 1 id
