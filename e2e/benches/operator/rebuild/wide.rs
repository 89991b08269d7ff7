//! The columns of the wide tables, beside the three that the writers fill. Their defaults generate the values.

/// Numbers and strings in the proportions of ClickBench's `hits`. With the writers' columns they are 105, of about 580 bytes a row.
pub fn hits() -> String {
    let kinds = [
        (48, "Int16", "intHash32(user_id + {n}) % ({n} + 2)"),
        (18, "Int32", "intHash32(intDiv(id, {n} + 1)) % 100000"),
        (5, "Int64", "intHash64(id + {n})"),
        (3, "DateTime", "at - id % 60"),
        (4, "String", "concat('https://example.org/', repeat(hex(intHash64(intDiv(id, {n} + 1))), id % 8))"),
        (24, "String", "if(id % ({n} + 4) = 0, hex(intHash32(user_id)), '')"),
    ];
    let each = kinds.iter().enumerate().flat_map(|(kind, (count, data_type, value))| {
        (0..*count).map(move |n| {
            format!(", field_{kind}_{n} {data_type} DEFAULT {}", value.replace("{n}", &n.to_string()))
        })
    });
    each.collect()
}

/// The types, codecs and skip indexes of OpenTelemetry's table of logs, with about 770 bytes a row.
pub const LOGS: &str = ", \
    trace_id String DEFAULT hex(sipHash128(intDiv(id, 8))) CODEC(ZSTD(1)), \
    span_id String DEFAULT hex(intHash64(id)) CODEC(ZSTD(1)), \
    severity LowCardinality(String) DEFAULT ['DEBUG', 'INFO', 'WARN', 'ERROR'][1 + id % 4] CODEC(ZSTD(1)), \
    service LowCardinality(String) DEFAULT concat('service-', toString(user_id % 50)) CODEC(ZSTD(1)), \
    body String DEFAULT concat('request ', toString(id), ' of user ', toString(user_id), repeat(' was answered from the cache', id % 16)) CODEC(ZSTD(1)), \
    resource Map(LowCardinality(String), String) \
        DEFAULT mapFromArrays(arrayMap(n -> concat('resource.', toString(n)), range(12)), arrayMap(n -> concat('workload-', hex(intHash64(user_id % 500 + n))), range(12))) CODEC(ZSTD(1)), \
    attributes Map(LowCardinality(String), String) \
        DEFAULT mapFromArrays(arrayMap(n -> concat('http.', toString(n)), range(id % 16)), arrayMap(n -> concat('/api/items/', toString(intHash32(id) % pow(4, n))), range(id % 16))) CODEC(ZSTD(1)), \
    INDEX by_trace trace_id TYPE bloom_filter(0.001) GRANULARITY 1, \
    INDEX by_resource_key mapKeys(resource) TYPE bloom_filter(0.01) GRANULARITY 1, \
    INDEX by_resource mapValues(resource) TYPE bloom_filter(0.01) GRANULARITY 1, \
    INDEX by_attribute_key mapKeys(attributes) TYPE bloom_filter(0.01) GRANULARITY 1, \
    INDEX by_attribute mapValues(attributes) TYPE bloom_filter(0.01) GRANULARITY 1, \
    INDEX by_body body TYPE tokenbf_v1(32768, 3, 0) GRANULARITY 8";

/// Documents of about 900 bytes. Each has 9 of 47 paths.
pub const JSON: &str = r#", event JSON DEFAULT concat(
    '{"did":"did:plc:', hex(intHash64(user_id)), '","time_us":', toString(id * 7919), ',"kind":"commit","commit":{"rev":"', hex(intHash64(id)),
    '","cid":"', hex(sipHash128(id)), '","record":{"text":"', repeat(concat(' a post about topic ', toString(id % 1000)), id % 64),
    '","langs":["en","de"],"count_', toString(id % 20), '":', toString(id % 977), ',"tag_', toString(user_id % 20), '":"', hex(id % 4096), '"}}}')"#;
