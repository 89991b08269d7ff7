<!-- E2E_SETTINGS=newer: defaults of ClickHouse 26.x that the test servers lack. -->
<clickhouse>
    <profiles>
        <default>
            <async_insert>1</async_insert>
            <max_insert_threads>4</max_insert_threads>
            <!-- It caps the insert threads, and would follow the cores of the machine. -->
            <max_threads>4</max_threads>
        </default>
    </profiles>
</clickhouse>
