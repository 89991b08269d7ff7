<!-- The member image's users (tools/image). kind/clickhouse adds the administrator. -->
<clickhouse>
    <profiles><default/></profiles>
    <quotas><default/></quotas>
    <users>
        <default>
            <password/>
            <networks><ip>127.0.0.1</ip></networks>
        </default>
    </users>
</clickhouse>
