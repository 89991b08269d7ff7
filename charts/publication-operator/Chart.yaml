apiVersion: v2
name: publication-operator
description: Operator that makes replacing a replicated ClickHouse table safe
type: application
version: 0.3.0
appVersion: "0.3.0"
kubeVersion: ">=1.30.0-0"
keywords: [clickhouse, operator]
