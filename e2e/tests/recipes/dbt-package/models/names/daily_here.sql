{{ config(alias='daily') }}
select 1 id
