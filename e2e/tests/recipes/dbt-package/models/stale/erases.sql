{{ config(post_hook="{{ erase(this) }}") }}
select number id from numbers(10)
