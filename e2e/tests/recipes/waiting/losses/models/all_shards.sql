{{ config(meta={'publication_allow_local_sources': true}) }}
select id from cluster(main, {{ source('shop_raw', 'sharded') }})
