select number id from numbers(0)
