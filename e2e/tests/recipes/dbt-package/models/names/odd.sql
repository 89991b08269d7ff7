{{ config(alias='_größe') }}
select 1 id
