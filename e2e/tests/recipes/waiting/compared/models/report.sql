select t.id as id, amount, country from {{ ref('totals') }} as t join {{ ref('customers') }} as c on t.id = c.id
