{{ config(materialized='table', engine='MergeTree', meta={'publication_reads': 'live'}) }}
select count() id from {{ ref('spread') }}
