{{ config(materialized='table', meta={'publication_reads': 'live'}) }}
select count() id from {{ ref('spread') }}
