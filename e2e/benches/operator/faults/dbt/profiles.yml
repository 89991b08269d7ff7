faults:
  target: main
  outputs:
    main:
      type: clickhouse
      host: "{{ env_var('CLICKHOUSE_HOST') }}"
      port: "{{ env_var('CLICKHOUSE_PORT') | int }}"
      user: "{{ env_var('CLICKHOUSE_USER') }}"
      password: "{{ env_var('CLICKHOUSE_PASSWORD') }}"
      schema: shop
      cluster: main
      custom_settings:
        distributed_ddl_task_timeout: "{{ env_var('DDL_TIMEOUT') | int }}"
