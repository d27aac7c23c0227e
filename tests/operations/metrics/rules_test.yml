# Each instance has the trouble that it is named for; `well` has none, and what comes and goes there is ordinary.
rule_files:
  - ../../../share/prometheus/quorate.rules.yml
evaluation_interval: 30s
tests:
  - interval: 30s
    input_series:
      - series: 'up{job="quorate",instance="well"}'
        values: '1x60'
      - series: 'quorate_serving{job="quorate",instance="well"}'
        values: '1x60'
      - series: 'quorate_partitions_without_leader{job="quorate",instance="well"}'
        values: '0x60'
      - series: 'quorate_disk_full{job="quorate",instance="well"}'
        values: '0x60'
      - series: 'quorate_replication_lag_seconds{job="quorate",instance="well"}'
        values: '0.2x60'
      - series: 'quorate_clock_wrong{job="quorate",instance="well"}'
        values: '0x60'
      - series: 'quorate_clock_slow{job="quorate",instance="well"}'
        values: '0x60'
      - series: 'quorate_clocks_disputed{job="quorate",instance="well"}'
        values: '0x60'
      - series: 'quorate_long_entries_total{job="quorate",instance="well"}'
        values: '7x60'
      - series: 'quorate_tls_certificate_ends_soon{job="quorate",instance="well"}'
        values: '0x60'
      - series: 'quorate_tls_certificate_refused{job="quorate",instance="well"}'
        values: '0x60'
      - series: 'quorate_checker_violations_total{job="quorate",instance="well"}'
        values: '0x60'
      - series: 'quorate_disk_size_bytes{job="quorate",instance="well"}'
        values: '1000x60'
      - series: 'quorate_disk_free_bytes{job="quorate",instance="well"}'
        values: '600-0.1x60'
      - series: 'quorate_limit_reached_total{job="quorate",instance="well",limit="client.pipeline-requests"}'
        values: '0+5x60'
      - series: 'quorate_sagas_parked{job="quorate",instance="well"}'
        values: '0x60'
      - series: 'quorate_sagas_parked{job="quorate",instance="parked"}'
        values: '1x60'
      - series: 'quorate_consumers_failing{job="quorate",instance="well"}'
        values: '0x60'
      - series: 'quorate_consumers_failing{job="quorate",instance="failing"}'
        values: '1x60'
      - series: 'quorate_origin_pending_writes{job="quorate",instance="well"}'
        values: '3x60'
      - series: 'quorate_origin_write_failures_total{job="quorate",instance="well"}'
        values: '0x60'
      - series: 'quorate_origin_write_refusals_total{job="quorate",instance="well"}'
        values: '0x60'
      - series: 'quorate_origin_pending_writes{job="quorate",instance="origin"}'
        values: '3x60'
      - series: 'quorate_origin_write_failures_total{job="quorate",instance="origin"}'
        values: '0+60x60'
      - series: 'quorate_origin_write_refusals_total{job="quorate",instance="origin"}'
        values: '0x60'
      - series: 'up{job="quorate",instance="down"}'
        values: '0x60'
      - series: 'quorate_serving{job="quorate",instance="no-quorum"}'
        values: '0x60'
      - series: 'quorate_partitions_without_leader{job="quorate",instance="no-leader"}'
        values: '2x60'
      - series: 'quorate_segment_damaged_files{job="quorate",instance="well"}'
        values: '0x10 1x5 0x45'
      - series: 'quorate_segment_damaged_files{job="quorate",instance="damaged"}'
        values: '1x60'
      - series: 'quorate_disk_full{job="quorate",instance="full"}'
        values: '1x60'
      - series: 'quorate_replication_lag_seconds{job="quorate",instance="behind"}'
        values: '30x60'
      - series: 'quorate_clock_wrong{job="quorate",instance="off"}'
        values: '1x60'
      - series: 'quorate_clock_slow{job="quorate",instance="slow"}'
        values: '1x60'
      - series: 'quorate_clocks_disputed{job="quorate",instance="disputed"}'
        values: '1x60'
      - series: 'quorate_long_entries_total{job="quorate",instance="scripts"}'
        values: '0+1x60'
      - series: 'quorate_access_anonymous_remote{job="quorate",instance="open"}'
        values: '1x60'
      - series: 'quorate_access_unproven_peers{job="quorate",instance="unproven"}'
        values: '1x60'
      - series: 'quorate_tls_certificate_ends_soon{job="quorate",instance="old"}'
        values: '1x60'
      - series: 'quorate_tls_certificate_refused{job="quorate",instance="unusable"}'
        values: '1x60'
      - series: 'quorate_checker_violations_total{job="quorate",instance="violated"}'
        values: '0x30 1x30'
      - series: 'quorate_disk_size_bytes{job="quorate",instance="little-left"}'
        values: '1000x60'
      - series: 'quorate_disk_free_bytes{job="quorate",instance="little-left"}'
        values: '50x60'
      - series: 'quorate_disk_size_bytes{job="quorate",instance="filling"}'
        values: '1000x60'
      - series: 'quorate_disk_free_bytes{job="quorate",instance="filling"}'
        values: '400-2x60'
      - series: 'quorate_limit_warning{job="quorate",instance="limited",limit="cluster.users"}'
        values: '1x60'
      - series: 'quorate_limit_reached_total{job="quorate",instance="limited",limit="partition.submit-queue"}'
        values: '0+1x60'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 25m
        exp_samples:
          - labels: 'ALERTS{alertname="QuorateNodeDown",alertstate="firing",severity="warning",job="quorate",instance="down"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateNoQuorum",alertstate="firing",severity="critical",job="quorate",instance="no-quorum"}'
            value: 1
          - labels: 'ALERTS{alertname="QuoratePartitionsWithoutLeader",alertstate="firing",severity="critical",job="quorate",instance="no-leader"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateDiskFull",alertstate="firing",severity="critical",job="quorate",instance="full"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateSegmentDamaged",alertstate="firing",severity="critical",job="quorate",instance="damaged"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateReplicaBehind",alertstate="firing",severity="warning",job="quorate",instance="behind"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateClockWrong",alertstate="firing",severity="warning",job="quorate",instance="off"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateClockWrong",alertstate="firing",severity="warning",job="quorate",instance="slow"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateClockWrong",alertstate="firing",severity="warning",job="quorate",instance="disputed"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateAnonymousAccess",alertstate="firing",severity="warning",job="quorate",instance="open"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateUnprovenPeers",alertstate="firing",severity="warning",job="quorate",instance="unproven"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateSagaParked",alertstate="firing",severity="warning",job="quorate",instance="parked"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateConsumerFailing",alertstate="firing",severity="warning",job="quorate",instance="failing"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateOriginFailing",alertstate="firing",severity="warning",job="quorate",instance="origin"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateLongScripts",alertstate="firing",severity="warning",job="quorate",instance="scripts"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateCertificateEnds",alertstate="firing",severity="warning",job="quorate",instance="old"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateCertificateEnds",alertstate="firing",severity="warning",job="quorate",instance="unusable"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateConsistencyViolation",alertstate="firing",severity="critical",job="quorate",instance="violated"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateDiskFilling",alertstate="firing",severity="warning",job="quorate",instance="little-left"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateDiskFilling",alertstate="firing",severity="warning",job="quorate",instance="filling"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateLimitNear",alertstate="firing",severity="warning",job="quorate",instance="limited",limit="cluster.users"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateLimitReached",alertstate="firing",severity="warning",job="quorate",instance="limited",limit="partition.submit-queue"}'
            value: 1
      # A restart of a node, or an election, is no alarm.
      - expr: ALERTS{alertstate="firing",alertname=~"QuorateNodeDown|QuorateNoQuorum|QuoratePartitionsWithoutLeader"}
        eval_time: 0m
        exp_samples: []

  # The bucket `cold` lacks fragments. Node b is cut off, and `scratch` has one replica on purpose.
  - interval: 30s
    input_series:
      - series: 'quorate_tolerated_nodes{job="quorate",instance="a",keyspace="cold",before="stop"}'
        values: '-1x60'
      - series: 'quorate_tolerated_nodes{job="quorate",instance="a",keyspace="cold",before="loss"}'
        values: '0x60'
      - series: 'quorate_missing_copies{job="quorate",instance="a",keyspace="cold"}'
        values: '8x60'
      - series: 'quorate_tolerated_nodes{job="quorate",instance="a",keyspace="orders",before="stop"}'
        values: '1x60'
      - series: 'quorate_tolerated_nodes{job="quorate",instance="a",keyspace="orders",before="loss"}'
        values: '2x60'
      - series: 'quorate_missing_copies{job="quorate",instance="a",keyspace="orders"}'
        values: '0x60'
      - series: 'quorate_tolerated_nodes{job="quorate",instance="b",keyspace="orders",before="stop"}'
        values: '-1x60'
      - series: 'quorate_tolerated_nodes{job="quorate",instance="b",keyspace="orders",before="loss"}'
        values: '-1x60'
      - series: 'quorate_missing_copies{job="quorate",instance="b",keyspace="orders"}'
        values: '2x60'
      - series: 'quorate_tolerated_nodes{job="quorate",instance="a",keyspace="scratch",before="stop"}'
        values: '0x60'
      - series: 'quorate_tolerated_nodes{job="quorate",instance="a",keyspace="scratch",before="loss"}'
        values: '0x60'
      - series: 'quorate_missing_copies{job="quorate",instance="a",keyspace="scratch"}'
        values: '0x60'
      - series: 'quorate_credentials_expiring{job="quorate",instance="a"}'
        values: '1x60'
      - series: 'quorate_tolerance_known{job="quorate",instance="a"}'
        values: '0x60'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{alertname="QuorateKeyspaceStopped",alertstate="firing",severity="critical",job="quorate",keyspace="cold"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateDataAtRisk",alertstate="firing",severity="warning",job="quorate",keyspace="cold"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateRedundancyReduced",alertstate="firing",severity="warning",job="quorate",keyspace="cold"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateCredentialsExpiring",alertstate="firing",severity="warning",job="quorate",instance="a"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateToleranceUnknown",alertstate="firing",severity="warning",job="quorate"}'
            value: 1
  - interval: 30s
    input_series:
      - series: 'quorate_backup_healthy{job="quorate",instance="a",schedule="well"}'
        values: '1x60'
      - series: 'quorate_backup_healthy{job="quorate",instance="a",schedule="late"}'
        values: '0x60'
      - series: 'quorate_archive_lag_seconds{job="quorate",instance="a",schedule="well"}'
        values: '1x60'
      - series: 'quorate_archive_lag_seconds{job="quorate",instance="a",schedule="late"}'
        values: '0+30x60'
      - series: 'quorate_archive_gaps{job="quorate",instance="a",schedule="well"}'
        values: '2x10 1x50'
      - series: 'quorate_archive_gaps{job="quorate",instance="a",schedule="late"}'
        values: '0x10 1x50'
      - series: 'quorate_archive_failing_images{job="quorate",instance="a",schedule="late"}'
        values: '1x60'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing",schedule!=""}
        eval_time: 20m
        exp_samples:
          - labels: 'ALERTS{alertname="QuorateArchiveImagesFail",alertstate="firing",severity="warning",job="quorate",schedule="late"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateBackupUnhealthy",alertstate="firing",severity="warning",job="quorate",schedule="late"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateArchiveBehind",alertstate="firing",severity="warning",job="quorate",schedule="late"}'
            value: 1
          - labels: 'ALERTS{alertname="QuorateArchiveGap",alertstate="firing",severity="warning",job="quorate",schedule="late"}'
            value: 1
