# Alerts for a Quorate cluster that Prometheus scrapes as the job "quorate". Each says what to do; HOST is a node that still runs.
# `severity`: critical, clients notice it now; warning, they will, or the next failure is one too many.
groups:
  - name: quorate
    rules:
      - alert: QuorateNoQuorum
        expr: quorate_serving == 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} reaches no leader that has a majority"
          description: >-
            Its clients get NOQUORUM. `quorate why-unavailable default --node HOST:8379` names the nodes that are missing: start them, or mend
            the network to them. A majority of the members is enough.

      - alert: QuorateNodeDown
        expr: up{job="quorate"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: >-
            Start it again with the same --dir; it catches up by itself. If its machine or disk is lost, start a new node on an empty directory with
            --join; `quorate status --node HOST:8379` tells when all replicas are whole again.

      - alert: QuoratePartitionsWithoutLeader
        expr: quorate_partitions_without_leader > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} partitions whose leader nobody there knows"
          description: >-
            Their keys can't be written. `quorate group list --node HOST:8379` shows which they are, and `quorate why-unavailable KEYSPACE` what
            each one lacks. Start the nodes that have their other replicas.

      - alert: QuorateDiskFilling
        expr: >-
          quorate_disk_free_bytes < 0.1 * quorate_disk_size_bytes
          or (predict_linear(quorate_disk_free_bytes[1h], 4 * 3600) < 0 and quorate_disk_free_bytes < 0.5 * quorate_disk_size_bytes)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left, or fills it within four hours"
          description: >-
            `quorate_disk_used_bytes` tells whether it is the node's own files. Make the disk larger, remove what is not Quorate's, or add a node:
            partitions move there by themselves. `quorate_keyspace_data_bytes` shows the largest keyspaces.

      - alert: QuorateDiskFull
        expr: quorate_disk_full == 1
        labels:
          severity: critical
        annotations:
          summary: "the disk of {{ $labels.instance }} is full"
          description: >-
            Others lead in its place. Make space on its file system; the node goes on by itself. Never delete files in its --dir.

      - alert: QuorateReplicaBehind
        expr: quorate_replication_lag_seconds > 10
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "a replica of a partition that {{ $labels.instance }} leads is {{ $value | humanizeDuration }} behind"
          description: >-
            `quorate group list --node HOST:8379` marks it with ~. Look at that node's disk (quorate_wal_write_duration_seconds), processor and network. Until
            it has caught up, one more failure may leave the partition without a majority.

      - alert: QuorateClockWrong
        expr: quorate_clock_wrong == 1 or quorate_clock_slow == 1 or quorate_clocks_disputed == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "the clock of {{ $labels.instance }} can't be relied on"
          description: >-
            The node leads nothing while its clock is wrong; no key is lost, and none expires early. Check that NTP runs there (`chronyc tracking`, or
            `timedatectl`). `quorate status --node HOST:8379` says which clock is off, and by how much.

      - alert: QuorateLimitReached
        expr: >-
          increase(quorate_limit_reached_total{limit=~"client.connections|partition.submit-queue|raft.uncommitted-bytes|wal.backlog-bytes|node.writes|node.others|node.bytes|node.files"}[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps reaching its limit {{ $labels.limit }}"
          description: >-
            Clients are refused with OVERLOADED, or wait. `quorate limits {{ $labels.limit }} --node {{ $labels.instance }}` says what it bounds and
            what changes it. If the whole cluster is busy, add nodes.

      - alert: QuorateLongScripts
        expr: increase(quorate_long_entries_total[10m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "scripts or large commands hold up partitions on {{ $labels.instance }}"
          description: >-
            Others of the same partition wait meanwhile. SLOWLOG GET shows which commands they are: let each do less, in several calls. SCRIPT KILL
            ends one that runs.

      - alert: QuorateSagaParked
        expr: quorate_sagas_parked > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} sagas could not be undone, and wait for a person"
          description: >-
            `quorate status` names the keyspace. `quorate saga list state=parked keyspace=NAME` and `quorate saga show ID` tell which compensation
            failed. Remove the cause and run `quorate saga retry ID`, or undo the step by hand and add `settled=yes`.

      - alert: QuorateAnonymousAccess
        expr: quorate_access_anonymous_remote == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} serves other hosts without a password"
          description: >-
            Give each application a user with a password or a certificate. Then run `quorate settings anonymous=local`, and start the nodes
            without `--insecure`.

      - alert: QuorateUnprovenPeers
        expr: quorate_access_unproven_peers == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} lets any host connect as a member"
          description: >-
            The cluster's secret is required only once every member has it. `quorate status` names the member that lacks it: start that node,
            or remove it.

      - alert: QuorateCertificateEnds
        expr: quorate_tls_certificate_ends_soon == 1 or quorate_tls_certificate_refused == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} needs a new certificate"
          description: >-
            Less than a tenth of its life is left, or the files put in its place can't be used: `quorate status --node HOST:8379` says which. When it
            has expired, neither clients nor other nodes trust this one. Make another one (`quorate cert renew`), copy it there, and run
            `quorate cert reload --node HOST:8379`.

      - alert: QuorateConsistencyViolation
        expr: increase(quorate_checker_violations_total[1h]) > 0
        labels:
          severity: critical
        annotations:
          summary: "a checker saw a read on {{ $labels.instance }} that its level forbids"
          description: >-
            The node's log has the key, the level and the two answers ("consistency violation"). Keep the logs of all nodes and report it.
