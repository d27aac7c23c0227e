# Alerts for a Quorate cluster that Prometheus scrapes as the job "quorate". In a description, HOST is any running node.
# Severity `critical`: clients are affected now. `warning`: clients will be affected later, or after one more failure.
groups:
  - name: quorate
    rules:
      - alert: QuorateNoQuorum
        expr: quorate_serving == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot reach a leader with a majority"
          description: >-
            The node's clients get NOQUORUM. `quorate why-unavailable default --node HOST:8379` lists the missing nodes.
            Start these nodes, or repair the network to them. A majority of the members is enough.

      - alert: QuorateNodeDown
        expr: up{job="quorate"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          description: >-
            Restart the node with the same --dir, and it catches up automatically. If the machine or its disk is lost,
            start a new node on an empty directory with --join. `quorate status --node HOST:8379` shows when all
            replicas are in sync again.

      - alert: QuoratePartitionsWithoutLeader
        expr: quorate_partitions_without_leader > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} knows no leader for {{ $value }} partitions"
          description: >-
            Writes to these partitions fail. `quorate group list --node HOST:8379` lists the partitions, and `quorate
            why-unavailable KEYSPACE` shows the cause. Start the nodes that hold the other replicas.

      # Each node reports a lower bound by the nodes that it reaches, so the best figure counts.
      - alert: QuorateKeyspaceStopped
        expr: max without (instance, pod, before) (quorate_tolerated_nodes{before="stop"}) < 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The keyspace, topic or bucket {{ $labels.keyspace }} refuses some requests"
          description: >-
            Too many of its replicas or fragments are absent, or on full disks. `quorate why-unavailable {{ $labels.keyspace }}
            --node HOST:8379` names the nodes and the remedy.

      - alert: QuorateDataAtRisk
        expr: >-
          max without (instance, pod, before) (quorate_tolerated_nodes{before="loss"}) < 1
          and min without (instance, pod) (quorate_missing_copies) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "One more lost disk could destroy data of {{ $labels.keyspace }}"
          description: >-
            Stop no node and replace no disk unless `quorate node ok-to-wipe ID --node HOST:8379` agrees. `quorate status
            --tolerance` names the missing copies. Start their nodes, or add a node.

      - alert: QuorateRedundancyReduced
        expr: min without (instance, pod) (quorate_missing_copies) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.keyspace }} lacks {{ $value }} replicas or fragment sets"
          description: >-
            The cluster has not repaired them by itself. `quorate status --tolerance --node HOST:8379` names the missing
            copies, and `quorate rebalance status` shows what blocks the repair.

      - alert: QuorateToleranceUnknown
        expr: max without (instance, pod) (quorate_tolerance_known) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "No node knows how many failures the cluster can take"
          description: >-
            The metadata service has no quorum, or an upgrade is not finished. `quorate status --node HOST:8379` says which.

      - alert: QuorateDiskFilling
        expr: >-
          quorate_disk_free_bytes < 0.1 * quorate_disk_size_bytes
          or (predict_linear(quorate_disk_free_bytes[1h], 4 * 3600) < 0 and quorate_disk_free_bytes < 0.5 * quorate_disk_size_bytes)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk space left: under 10%, or full within four hours"
          description: >-
            `quorate_disk_used_bytes` shows how much space the node's own files use, and `quorate_keyspace_data_bytes`
            shows the largest keyspaces. Enlarge the disk, remove files that do not belong to Quorate, or add a node.
            Partitions move to a new node automatically.

      - alert: QuorateDiskFull
        expr: quorate_disk_full == 1
        labels:
          severity: critical
        annotations:
          summary: "the disk of {{ $labels.instance }} is full"
          description: >-
            Other nodes take over as leaders. Free space on the node's file system, and the node resumes automatically.
            Never delete files in the node's --dir.

      - alert: QuorateSegmentDamaged
        expr: quorate_segment_damaged_files > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has not repaired {{ $value }} damaged files of topics"
          description: >-
            The node's log names the partition and the offsets, and says why the repair fails. Start the nodes of the
            other replicas, or make room on this node's disk. If no replica has the records, restore the topic from a
            backup, or give the records up with Kafka's DeleteRecords.

      - alert: QuorateReplicaBehind
        expr: quorate_replication_lag_seconds > 10
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "a replica of a partition led by {{ $labels.instance }} lags by {{ $value | humanizeDuration }}"
          description: >-
            `quorate group list --node HOST:8379` marks the replica with ~. Check the disk
            (quorate_wal_write_duration_seconds), CPU and network of the replica's node. Until the replica has caught
            up, one more failure may leave the partition without a majority.

      - alert: QuorateClockWrong
        expr: quorate_clock_wrong == 1 or quorate_clock_slow == 1 or quorate_clocks_disputed == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "the clock of {{ $labels.instance }} is unreliable"
          description: >-
            A node with a wrong clock leads no partition. No key is lost, and no key expires early. Check that NTP runs
            on the node (`chronyc tracking` or `timedatectl`). `quorate status --node HOST:8379` shows which clock is
            wrong, and by how much.

      - alert: QuorateLimitNear
        expr: quorate_limit_warning == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has used 80% of the limit {{ $labels.limit }}"
          description: >-
            Applications share this limit, so one of them may soon keep the others out. `quorate status --node
            {{ $labels.instance }}` names the remedy.

      - alert: QuorateLimitReached
        expr: >-
          increase(quorate_limit_reached_total{limit=~"client.connections|partition.submit-queue|raft.uncommitted-bytes|wal.backlog-bytes|node.writes|node.others|node.bytes|node.files"}[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps reaching the limit {{ $labels.limit }}"
          description: >-
            Clients wait, or are refused with OVERLOADED. `quorate limits {{ $labels.limit }} --node
            {{ $labels.instance }}` explains the limit and how to change it. If the whole cluster is busy, add nodes.

      - alert: QuorateLongScripts
        expr: increase(quorate_long_entries_total[10m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "scripts or large commands are delaying partitions on {{ $labels.instance }}"
          description: >-
            Other requests to the same partition wait while such a command runs. Find the commands with SLOWLOG GET, and
            split their work into smaller calls. SCRIPT KILL stops a running script.

      - alert: QuorateSagaParked
        expr: quorate_sagas_parked > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} sagas could not be compensated and need an operator"
          description: >-
            `quorate status` names the keyspace. `quorate saga list state=parked keyspace=NAME` and `quorate saga show
            ID` show which compensation failed. Fix the cause and run `quorate saga retry ID`. If you undo the step
            manually instead, add `settled=yes`.

      - alert: QuorateConsumerFailing
        expr: quorate_consumers_failing > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} triggers, views or processors make no progress"
          description: >-
            `quorate status` names each consumer, and `quorate consumer list` shows its error. Fix the cause and run
            `quorate consumer resume`, or pass the failing record with `quorate consumer skip`. Once the backlog of a
            trigger or processor is full, its source refuses writes.

      - alert: QuorateOriginFailing
        expr: >-
          quorate_origin_pending_writes > 0 and
          rate(quorate_origin_write_failures_total[2m]) + rate(quorate_origin_write_refusals_total[2m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "An origin does not accept the pending writes of {{ $labels.instance }}"
          description: >-
            `quorate status` names the keyspace, and `quorate origin show` prints the error. Once a partition has
            `pending-max` pending keys, it refuses writes to further keys.

      - alert: QuorateAnonymousAccess
        expr: quorate_access_anonymous_remote == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} serves remote clients without credentials"
          description: >-
            Give each application a user with a password or a certificate. Then run `quorate settings anonymous=local`,
            and start the nodes without `--insecure`.

      - alert: QuorateUnprovenPeers
        expr: quorate_access_unproven_peers == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} lets any host connect as a member"
          description: >-
            The cluster secret is enforced only after every member has received it. `quorate status` names the member
            that lacks the secret. Start that node, or remove it.

      - alert: QuorateCertificateEnds
        expr: quorate_tls_certificate_ends_soon == 1 or quorate_tls_certificate_refused == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} needs a new certificate"
          description: >-
            Less than a tenth of the certificate's lifetime is left, or the replacement files are unusable. `quorate
            status --node HOST:8379` shows which. Clients and other nodes reject an expired certificate. Run `quorate
            cert renew`, copy the new files to the node, and run `quorate cert reload` with --node set to that node.

      - alert: QuorateCredentialsExpiring
        expr: quorate_credentials_expiring > 0 unless quorate_tls_certificate_ends_soon == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} depends on an authority, a certificate or an access key that expires soon"
          description: >-
            `quorate status --node HOST:8379` names the file or the server, with the time that is left and the remedy.

      - alert: QuorateBackupUnhealthy
        expr: max by (job, schedule) (quorate_backup_healthy) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "the backup schedule {{ $labels.schedule }} is failing, partial, overdue or without an agent"
          description: >-
            `quorate schedule list --node HOST:8379` shows the problem, the ages of the last complete backup and
            rehearsal, and the agent's host. The agent's log has the cause.

      - alert: QuorateArchiveBehind
        expr: min by (job, schedule) (quorate_archive_lag_seconds) > 60
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "the archive of the schedule {{ $labels.schedule }} has no recent recovery point"
          description: >-
            `quorate schedule list --node HOST:8379` shows the cause. The nodes keep their logs for the agent
            only up to the schedule's `archive-backlog`.

      - alert: QuorateArchiveImagesFail
        expr: max by (job, schedule) (quorate_archive_failing_images) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "the archive of the schedule {{ $labels.schedule }} gets no new image of a keyspace"
          description: >-
            `quorate status` has the cause. Without new images the repository grows, and the keyspace's points expire.

      - alert: QuorateArchiveGap
        expr: max by (job, schedule) (quorate_archive_gaps - min_over_time(quorate_archive_gaps[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: "the archive of the schedule {{ $labels.schedule }} has a new gap"
          description: >-
            `quorate restore REPOSITORY --list` shows the times that can be restored. The agent's log has the cause.

      - alert: QuorateConsistencyViolation
        expr: increase(quorate_checker_violations_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: "a read on {{ $labels.instance }} violated its consistency level"
          description: >-
            Search the node's log for "consistency violation": the line has the key, the level and the two replies. Keep
            the logs of all nodes, and report the bug.
