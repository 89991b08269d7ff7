select number id from numbers(10) {{ only_new() }}
