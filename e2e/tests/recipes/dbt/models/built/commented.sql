select number id from numbers(7) -- the last line
