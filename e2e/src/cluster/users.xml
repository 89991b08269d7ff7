<!-- The operator's user is created by SQL (access.rs). -->
<clickhouse>
    <profiles>
        <default>
            <!-- The documented default. chDB builds have 1. -->
            <mutations_sync>0</mutations_sync>
            <!-- Each of these costs more than the small queries of the tests. -->
            <calculate_text_stack_trace>0</calculate_text_stack_trace>
            <log_profile_events>0</log_profile_events>
            <fsync_metadata>0</fsync_metadata>
        </default>
    </profiles>
    <quotas><default/></quotas>
    <users>
        <default>
            <password/>
            <networks><ip>127.0.0.1</ip></networks>
        </default>
        <harness>
            <password>harness</password>
            <networks><ip>127.0.0.1</ip></networks>
            <access_management>1</access_management>
        </harness>
    </users>
</clickhouse>
