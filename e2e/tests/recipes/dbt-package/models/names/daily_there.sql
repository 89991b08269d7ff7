{{ config(alias='daily', schema='there') }}
select 1 id
