select toString(number) amount, number id from numbers(3)
