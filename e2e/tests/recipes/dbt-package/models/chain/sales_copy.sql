{{ config(materialized='table', meta={'publication_reads': 'candidate'}) }}
select id from {{ ref('sales') }}
