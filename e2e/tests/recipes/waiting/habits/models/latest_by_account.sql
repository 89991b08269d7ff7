{{ config(engine='ReplicatedReplacingMergeTree', order_by='(account, id)', partition_by='account % 3') }}
select if(number < 50000, number, toUInt64(number - 50000) * 7919 % 50000) as id, id % 97 as account, number >= 50000 as updated
from numbers(50168) order by number
settings max_partitions_per_insert_block = 3 -- for the INSERT
