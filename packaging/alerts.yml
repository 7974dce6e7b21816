# Alert rules for Prometheus. Give each cluster a scrape job of its own, with a name that begins with "surfstore".

groups:
  - name: surfstore
    rules:
      # Servers are scraped at different times, so after a leadership transfer the newest samples may show no leader. A
      # ready follower therefore counts too, unless the only leader has lacked a majority for two minutes.
      # Not has_leader: unlike in etcd, that stays 1 on a leader without a majority.
      - alert: SurfStoreDown
        expr: >-
          (count by (job) (up{job=~"surfstore.*"}) unless count by (job) (surfstore_server_ready == 1))
          or (
            count by (job) (surfstore_server_is_leader == 1 and max_over_time(surfstore_server_ready[2m]) == 0)
            unless count by (job) (surfstore_server_is_leader * surfstore_server_ready == 1)
          )
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: No server of {{ $labels.job }} leads a majority. surfstore health says what to do.

      - alert: SurfStoreServerDown
        expr: up{job=~"surfstore.*"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} does not answer. Start it, or look at its log.'

      - alert: SurfStoreServerNotReady
        expr: surfstore_server_ready == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot serve clients. Its /readyz says why.'

      - alert: SurfStoreResultsDiffer
        expr: max by (job) (max_over_time(surfstore_server_results_differing_peers[10m])) > 0
        labels: { severity: critical }
        annotations:
          summary: Servers of {{ $labels.job }} computed different results. surfstore health names them.

      - alert: SurfStoreLeadersLost
        expr: max by (job) (surfstore_server_recent_leaders_lost) > 3
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.job }} lost more than 3 leaders in 10 minutes. surfstore status --trace ID says why.'

      - alert: SurfStoreRestartUnsafe
        expr: surfstore_server_restart_problems > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot use the files on its disk. surfstore health names them.'

      - alert: SurfStoreBlockStoreFailing
        expr: surfstore_block_store_failing == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} cannot use its block store. surfstore health says why.'

      # Lower the limit if an issuer such as Let's Encrypt renews the certificate later than this.
      - alert: SurfStoreCertificateExpires
        expr: surfstore_tls_certificate_expiry_timestamp_seconds - time() < 60 * 86400
        labels: { severity: warning }
        annotations:
          summary: A certificate of {{ $labels.instance }} expires within 60 days. surfstore health names the command.

      - alert: SurfStoreHooksOpen
        expr: surfstore_server_hooks_open == 1
        labels: { severity: warning }
        annotations:
          summary: Anybody on the network can crash {{ $labels.instance }}. Use --no-chaos-hooks or --tokens.

      - alert: SurfStoreWritesOpen
        expr: surfstore_server_writes_open == 1
        labels: { severity: warning }
        annotations:
          summary: Anybody on the network can write to {{ $labels.instance }}. Use --tokens.

      - alert: SurfStoreDiskNearlyFull
        expr: >-
          surfstore_server_state_bytes > 0.8 * surfstore_storage_state_bytes_max
          or surfstore_storage_free_bytes < 512 * 1024 * 1024
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} is nearly full. Make room before writes are refused.

      - alert: SurfStoreMemoryNearlyFull
        expr: surfstore_server_state_bytes > 0.8 * surfstore_server_state_bytes_max
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Files and keys nearly fill the memory of {{ $labels.instance }}. See --state-bytes-max.

      - alert: SurfStoreHeapFull
        expr: surfstore_memory_full > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The heap of {{ $labels.instance }} is full, and writes are refused. Run surfstore health.

      - alert: SurfStoreBudgetExhausted
        expr: surfstore_server_budgets_exhausted > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Calls wait for memory on {{ $labels.instance }}, or are refused. Run surfstore health.

      - alert: SurfStoreRetentionAtRisk
        expr: surfstore_history_retention_at_risk > 0
        labels: { severity: warning }
        annotations:
          summary: The history of {{ $labels.instance }} is too small for its retention time. Run surfstore health.

      # A server that was down has an older report than the others. The value is NaN without a continuous backup.
      - alert: SurfStoreBackupStale
        expr: min by (job) (surfstore_backup_age_seconds) > 300
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The continuous backup of {{ $labels.job }} is more than 5 minutes behind. Check backup follow.

      - alert: SurfStoreClusterReplaced
        expr: max by (job) (surfstore_backup_cluster_replaced) > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.job }} is a new cluster in place of the one in the backup. Run surfstore backup check.'

      - alert: SurfStoreBlocksMissing
        expr: surfstore_blocks_missing > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} lacks blocks that files need. Run surfstore blocks verify.'

      - alert: SurfStoreClientsRefused
        expr: rate(surfstore_http_connections_refused_total[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: Clients hold all connections of {{ $labels.instance }}. Raise its limit of open files.
