-- A materialized view writes here.
select toUInt64(0) as id where 0
