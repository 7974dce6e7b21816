# Cases for `promtool test rules`. Each lists all alerts that fire, and how often.

rule_files: [../../packaging/alerts.yml]
evaluation_interval: 15s

tests:
  - name: a healthy cluster with three lost leaders, whose servers are scraped at different entries
    interval: 1m
    input_series:
      - { series: 'up{job="surfstore", instance="a"}', values: 1x10 }
      - { series: 'up{job="surfstore", instance="b"}', values: 1x10 }
      - { series: 'surfstore_server_is_leader{job="surfstore", instance="a"}', values: 1x10 }
      - { series: 'surfstore_server_ready{job="surfstore", instance="a"}', values: 1x10 }
      - { series: 'surfstore_server_is_leader{job="surfstore", instance="b"}', values: 0x10 }
      - { series: 'surfstore_server_ready{job="surfstore", instance="b"}', values: 1x10 }
      - { series: 'surfstore_server_recent_leaders_lost{job="surfstore", instance="a"}', values: 0 0 1 2 3x6 }
      - {
          series: 'surfstore_tls_certificate_expiry_timestamp_seconds{job="surfstore", instance="a"}',
          values: 5300000x10,
        }
      - { series: 'surfstore_server_hooks_open{job="surfstore", instance="a"}', values: 0x10 }
      - { series: 'surfstore_server_state_bytes{job="surfstore", instance="a"}', values: 80x10 }
      - { series: 'surfstore_server_state_bytes_max{job="surfstore", instance="a"}', values: 100x10 }
      - { series: 'surfstore_storage_state_bytes_max{job="surfstore", instance="a"}', values: 100x10 }
      - { series: 'surfstore_storage_free_bytes{job="surfstore", instance="a"}', values: 600000000x10 }
      - { series: 'surfstore_http_connections_refused_total{job="surfstore", instance="a"}', values: 7x10 }
    promql_expr_test:
      - expr: &firing count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples: []

  - name: a server without a directory or a certificate
    interval: 1m
    input_series:
      - {
          series: 'surfstore_storage_free_bytes{job="surfstore", instance="a"}',
          values: NaN NaN NaN NaN NaN NaN NaN,
        }
      - {
          series: 'surfstore_tls_certificate_expiry_timestamp_seconds{job="surfstore", instance="a"}',
          values: NaN NaN NaN NaN NaN NaN NaN,
        }
      - {
          series: 'surfstore_blocks_missing{job="surfstore", instance="a"}',
          values: NaN NaN NaN NaN NaN NaN NaN,
        }
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples: []

  - name: no server answers
    interval: 1m
    input_series:
      - { series: 'up{job="surfstore", instance="a"}', values: 0x3 }
      - { series: 'up{job="surfstore", instance="b"}', values: 0x3 }
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="SurfStoreDown"}', value: 1 }
          - { labels: '{alertname="SurfStoreServerDown"}', value: 2 }

  - name: a leader without a majority, and a follower that is content with it
    interval: 1m
    input_series:
      - { series: 'up{job="surfstore", instance="a"}', values: 1x3 }
      - { series: 'up{job="surfstore", instance="b"}', values: 1x3 }
      - { series: 'surfstore_server_is_leader{job="surfstore", instance="a"}', values: 1x3 }
      - { series: 'surfstore_server_ready{job="surfstore", instance="a"}', values: 0x3 }
      - { series: 'surfstore_server_is_leader{job="surfstore", instance="b"}', values: 0x3 }
      - { series: 'surfstore_server_ready{job="surfstore", instance="b"}', values: 1x3 }
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="SurfStoreDown"}', value: 1 }
          - { labels: '{alertname="SurfStoreServerNotReady"}', value: 1 }

  - name: four lost leaders, a certificate near its end, open hooks, refused clients
    interval: 1m
    input_series:
      - {
          series: 'surfstore_server_recent_leaders_lost{job="surfstore", instance="a"}',
          values: 0 0 1 2 3 4x5,
        }
      - {
          series: 'surfstore_tls_certificate_expiry_timestamp_seconds{job="surfstore", instance="a"}',
          values: 5100000x10,
        }
      - { series: 'surfstore_server_hooks_open{job="surfstore", instance="a"}', values: 1x10 }
      - { series: 'surfstore_http_connections_refused_total{job="surfstore", instance="a"}', values: 0+1x10 }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="SurfStoreLeadersLost"}', value: 1 }
          - { labels: '{alertname="SurfStoreCertificateExpires"}', value: 1 }
          - { labels: '{alertname="SurfStoreHooksOpen"}', value: 1 }
          - { labels: '{alertname="SurfStoreClientsRefused"}', value: 1 }

  - name: little room, and blocks that stay missing
    interval: 1m
    input_series:
      - { series: 'surfstore_server_state_bytes{job="surfstore", instance="a"}', values: 81x61 }
      - { series: 'surfstore_server_state_bytes_max{job="surfstore", instance="a"}', values: 100x61 }
      - { series: 'surfstore_storage_state_bytes_max{job="surfstore", instance="a"}', values: 100x61 }
      - { series: 'surfstore_storage_free_bytes{job="surfstore", instance="b"}', values: 500000000x61 }
      - { series: 'surfstore_blocks_missing{job="surfstore", instance="a"}', values: 3x61 }
      - { series: 'surfstore_memory_full{job="surfstore", instance="a"}', values: 1x61 }
    promql_expr_test:
      - expr: *firing
        eval_time: 61m
        exp_samples:
          - { labels: '{alertname="SurfStoreDiskNearlyFull"}', value: 2 }
          - { labels: '{alertname="SurfStoreMemoryNearlyFull"}', value: 1 }
          - { labels: '{alertname="SurfStoreHeapFull"}', value: 1 }
          - { labels: '{alertname="SurfStoreBlocksMissing"}', value: 1 }

  - name: one backup has stopped, one has a server with an old report, and one cluster has none
    interval: 1m
    input_series:
      - { series: 'surfstore_backup_age_seconds{job="surfstore", instance="a"}', values: 0+60x10 }
      - {
          series: 'surfstore_backup_age_seconds{job="surfstore", instance="b"}',
          values: NaN NaN NaN NaN NaN NaN NaN NaN,
        }
      - { series: 'surfstore_backup_age_seconds{job="surfstore-fresh", instance="c"}', values: 3x10 }
      - { series: 'surfstore_backup_age_seconds{job="surfstore-fresh", instance="d"}', values: 9000x10 }
      - {
          series: 'surfstore_backup_age_seconds{job="surfstore-none", instance="e"}',
          values: NaN NaN NaN NaN NaN NaN NaN NaN,
        }
      - { series: 'surfstore_backup_cluster_replaced{job="surfstore", instance="a"}', values: 0x10 }
      - { series: 'surfstore_backup_cluster_replaced{job="surfstore-fresh", instance="c"}', values: 1x10 }
    promql_expr_test:
      - expr: *firing
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="SurfStoreBackupStale"}', value: 1 }
          - { labels: '{alertname="SurfStoreClusterReplaced"}', value: 1 }

  # In the remaining cases each server is scraped once a minute: a at second 0, b at second 20, c at second 40.
  - name: the leadership moves from a to c at 0:50, and from c to b at 2:30
    interval: 20s
    input_series:
      - series: 'up{job="surfstore", instance="a"}'
        values: 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'up{job="surfstore", instance="b"}'
        values: _ 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'up{job="surfstore", instance="c"}'
        values: _ _ 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'surfstore_server_ready{job="surfstore", instance="a"}'
        values: 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'surfstore_server_ready{job="surfstore", instance="b"}'
        values: _ 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'surfstore_server_ready{job="surfstore", instance="c"}'
        values: _ _ 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'surfstore_server_is_leader{job="surfstore", instance="a"}'
        values: 1 _ _ 0 _ _ 0 _ _ 0 _ _ 0
      - series: 'surfstore_server_is_leader{job="surfstore", instance="b"}'
        values: _ 0 _ _ 0 _ _ 0 _ _ 1 _ _ 1
      - series: 'surfstore_server_is_leader{job="surfstore", instance="c"}'
        values: _ _ 0 _ _ 1 _ _ 0 _ _ 0 _ _ 0
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[10m]))
        eval_time: 5m
        exp_samples: []

  - name: the leader a is cut off at 0:50, and c takes over
    interval: 20s
    input_series:
      - series: 'up{job="surfstore", instance="a"}'
        values: 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'up{job="surfstore", instance="b"}'
        values: _ 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'up{job="surfstore", instance="c"}'
        values: _ _ 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'surfstore_server_ready{job="surfstore", instance="a"}'
        values: 1 _ _ 0 _ _ 0 _ _ 1 _ _ 1
      - series: 'surfstore_server_ready{job="surfstore", instance="b"}'
        values: _ 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'surfstore_server_ready{job="surfstore", instance="c"}'
        values: _ _ 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'surfstore_server_is_leader{job="surfstore", instance="a"}'
        values: 1 _ _ 1 _ _ 1 _ _ 0 _ _ 0
      - series: 'surfstore_server_is_leader{job="surfstore", instance="c"}'
        values: _ _ 0 _ _ 1 _ _ 1 _ _ 1 _ _ 1
    promql_expr_test:
      - expr: count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[10m]))
        eval_time: 5m
        exp_samples: []

  - name: all servers lose their leader at 0:50
    interval: 20s
    input_series:
      - series: 'up{job="surfstore", instance="a"}'
        values: 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'up{job="surfstore", instance="b"}'
        values: _ 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'up{job="surfstore", instance="c"}'
        values: _ _ 1 _ _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'surfstore_server_ready{job="surfstore", instance="a"}'
        values: 1 _ _ 0 _ _ 0 _ _ 0 _ _ 0
      - series: 'surfstore_server_ready{job="surfstore", instance="b"}'
        values: _ 1 _ _ 0 _ _ 0 _ _ 0 _ _ 0
      - series: 'surfstore_server_ready{job="surfstore", instance="c"}'
        values: _ _ 1 _ _ 0 _ _ 0 _ _ 0 _ _ 0
    promql_expr_test:
      - expr: *firing
        eval_time: 2m15s
        exp_samples:
          - { labels: '{alertname="SurfStoreDown"}', value: 1 }

  - name: results differ
    interval: 20s
    input_series:
      - series: 'surfstore_server_results_differing_peers{job="surfstore", instance="a"}'
        values: 0 _ _ 1 _ _ 1
      - series: 'surfstore_server_results_differing_peers{job="surfstore", instance="b"}'
        values: _ 0 _ _ 0 _ _ 0
    promql_expr_test:
      - expr: *firing
        eval_time: 45s
        exp_samples: []
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="SurfStoreResultsDiffer"}', value: 1 }

  - name: four leaders are killed in turn
    interval: 20s
    input_series:
      - series: 'surfstore_server_recent_leaders_lost{job="surfstore", instance="a"}'
        values: 0 _ _ 1 _ _ 2 _ _ 3 _ _ 4
      - series: 'surfstore_server_recent_leaders_lost{job="surfstore", instance="b"}'
        values: _ 0 _ _ 1 _ _ 2 _ _ 3 _ _ 4
    promql_expr_test:
      - expr: *firing
        eval_time: 3m45s
        exp_samples: []
      - expr: *firing
        eval_time: 4m30s
        exp_samples:
          - { labels: '{alertname="SurfStoreLeadersLost"}', value: 1 }

  - name: unusable files, a failing block store and open writes, and a short failure of the first two
    interval: 20s
    input_series:
      - series: 'surfstore_server_restart_problems{job="surfstore", instance="a"}'
        values: 2 _ _ 2 _ _ 2 _ _ 2
      - series: 'surfstore_server_restart_problems{job="surfstore", instance="b"}'
        values: _ 0 _ _ 0 _ _ 1 _ _ 0
      - series: 'surfstore_block_store_failing{job="surfstore", instance="b"}'
        values: _ 1 _ _ 1 _ _ 1 _ _ 1
      - series: 'surfstore_block_store_failing{job="surfstore", instance="c"}'
        values: _ _ 0 _ _ 0 _ _ 1 _ _ 0
      - series: 'surfstore_server_writes_open{job="surfstore", instance="c"}'
        values: _ _ 1 _ _ 1 _ _ 1 _ _ 1
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="SurfStoreRestartUnsafe"}', value: 1 }
          - { labels: '{alertname="SurfStoreBlockStoreFailing"}', value: 1 }
          - { labels: '{alertname="SurfStoreWritesOpen"}', value: 1 }

  - name: a budget that stays exhausted, and one that recovers
    interval: 1m
    input_series:
      - series: 'surfstore_server_budgets_exhausted{job="surfstore", instance="a"}'
        values: 1 1 1 1 1 1 1
      - series: 'surfstore_server_budgets_exhausted{job="surfstore", instance="b"}'
        values: 1 1 1 0 0 1 1
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="SurfStoreBudgetExhausted"}', value: 1 }
