select number % 3 id from numbers(5000000)
