{{ config(post_hook="select throwIf(1, 'the hook fails')") }}
select number id from numbers(3)
