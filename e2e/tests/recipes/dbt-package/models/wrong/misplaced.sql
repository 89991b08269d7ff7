{{ config(publication_approval='Required') }}
select 1 id
