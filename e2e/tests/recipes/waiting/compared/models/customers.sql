select country, toUInt64(number) as id -- not in the order of the contract
from numbers(5) as n join {{ ref('countries') }} as c on toInt32(number % 3) = c.id
