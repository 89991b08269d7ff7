select number + 100 amount, number id from numbers(3) -- not in the order of the contract
