<clickhouse>
    <users>
        <!-- The tests' administrator. It creates the operator's user, `publisher`, by SQL. -->
        <harness>
            <password from_env="ADMIN_PASSWORD"/>
            <networks>
                <ip>::/0</ip>
            </networks>
            <profile>default</profile>
            <quota>default</quota>
            <access_management>1</access_management>
            <named_collection_control>1</named_collection_control>
            <show_named_collections_secrets>1</show_named_collections_secrets>
        </harness>
    </users>
</clickhouse>
