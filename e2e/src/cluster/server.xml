<!-- What all test servers share. config.rs writes ports, paths and topology into config.d. -->
<clickhouse>
    <logger>
        <level>warning</level>
        <console>1</console>
    </logger>
    <send_crash_reports><enabled>false</enabled></send_crash_reports>
    <listen_host>127.0.0.1</listen_host>
    <interserver_http_host>127.0.0.1</interserver_http_host>

    <!-- Every right that a server can demand is demanded. -->
    <access_control_improvements>
        <on_cluster_queries_require_cluster_grant>true</on_cluster_queries_require_cluster_grant>
        <select_from_system_db_requires_grant>true</select_from_system_db_requires_grant>
        <table_engines_require_grant>true</table_engines_require_grant>
        <users_without_row_policies_can_read_rows>true</users_without_row_policies_can_read_rows>
    </access_control_improvements>

    <!-- An INSERT into system.zookeeper creates several nodes in one transaction, which our own client cannot do on ClickHouse Keeper. -->
    <allow_zookeeper_write>true</allow_zookeeper_write>

    <!-- Tests flush these when they read them. -->
    <query_log>
        <database>system</database>
        <table>query_log</table>
        <flush_interval_milliseconds>600000</flush_interval_milliseconds>
    </query_log>
    <part_log>
        <database>system</database>
        <table>part_log</table>
        <flush_interval_milliseconds>600000</flush_interval_milliseconds>
    </part_log>

    <!-- A server that answers has loaded its tables. -->
    <async_load_databases>false</async_load_databases>
    <shutdown_wait_unfinished>0</shutdown_wait_unfinished>

    <!-- A dozen servers share two cores. -->
    <background_schedule_pool_size>4</background_schedule_pool_size>
    <background_buffer_flush_schedule_pool_size>1</background_buffer_flush_schedule_pool_size>
    <background_distributed_schedule_pool_size>2</background_distributed_schedule_pool_size>
    <background_message_broker_schedule_pool_size>2</background_message_broker_schedule_pool_size>
    <!-- Each of these threads wakes a hundred times a second. -->
    <async_insert_threads>1</async_insert_threads>
    <asynchronous_metrics_update_period_s>600</asynchronous_metrics_update_period_s>
    <asynchronous_heavy_metrics_update_period_s>600</asynchronous_heavy_metrics_update_period_s>
    <memory_worker_period_ms>10000</memory_worker_period_ms>
    <memory_worker_use_cgroup>false</memory_worker_use_cgroup>
    <cgroups_memory_usage_observer_wait_time>0</cgroups_memory_usage_observer_wait_time>
    <mlock_executable>false</mlock_executable>
    <skip_binary_checksum_checks>true</skip_binary_checksum_checks>
    <custom_local_disks_base_directory>/</custom_local_disks_base_directory>
</clickhouse>
