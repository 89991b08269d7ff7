{{ config(sharding_key='id >= 3', meta={'publication_distribute_by': 'spread_all'} if var('routed', false) else {}) }}
select number id {{ var('more', '') }} from numbers(10)
