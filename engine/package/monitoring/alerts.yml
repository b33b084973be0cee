# Alert rules for the metrics of `thole metrics`. List this file under rule_files in prometheus.yml,
# and name the job that scrapes them "thole". Each rule gives one alert, also with several exporters.
groups:
  - name: thole
    rules:
      - alert: TholeMetricsMissing
        expr: up{job="thole"} == 0 or absent(up{job="thole"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Prometheus gets no metrics from an exporter of thole.
          description: See `systemctl status thole-metrics` and the job "thole" in prometheus.yml.

      - alert: TholeUnavailable
        expr: |
          max by (cluster_id, group) (thole_cluster_available) == 0
          or max by (cluster_id, group) (avg_over_time(thole_cluster_available[1m])) <= 0.5
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No leader of group {{ $labels.group }} commits appends."
          description: A majority of the voters must run and reach each other. See `thole status`.

      # Every exporter reports all members, so this holds if a machine dies with its own exporter.
      - alert: TholeNodeDown
        expr: |
          max by (cluster_id, group, node) (thole_node_up
            or label_replace(thole_cluster_member_up, "node", "$1", "member", "(.*)")) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} of group {{ $labels.group }} does not answer."
          description: Unless it is overloaded, start it, or use `thole member replace` if its machine is lost.

      # This also finds a node that only one exporter cannot reach.
      - alert: TholeNodeOftenSilent
        expr: |
          min by (cluster_id, group, node) (label_replace(
            avg_over_time(thole_cluster_member_up[5m]), "node", "$1", "member", "(.*)")) < 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} of group {{ $labels.group }} misses most requests."
          description: Check its machine, and the network between it and each exporter.

      # The counter also has the starts between two scrapes. A node in memory mode lacks it.
      - alert: TholeNodeRestartsOften
        expr: |
          max by (cluster_id, node) (round(increase(thole_node_starts_total[30m]))
            or changes(thole_node_start_time_seconds[30m])) > 4
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} has started {{ $value }} times in 30 minutes."
          description: Its messages say why it ends. See `journalctl` on its machine.

      # One alert for each finding of `thole check`. The average bridges a scrape that misses it.
      # Silent members are left to TholeNodeDown, because a rolling restart always has one.
      - alert: TholeCheckFails
        expr: |
          max by (cluster_id, group, finding)
            (thole_finding{kind="failure", finding!~"(node|learner)_silent"} == 1
            or avg_over_time(thole_finding{kind="failure", finding!~"(node|learner)_silent"}[2m]) > 0.7)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} is not healthy: {{ $labels.finding }}."
          description: "`thole status` on the exporter's machine names the nodes and the remedy."

      # A missing lifeline only leaves a failover to the election timeout.
      - alert: TholeCheckWarns
        expr: |
          max by (cluster_id, group, finding)
            (thole_finding{kind="warning", finding!~"lifeline_missing|archive_holds"} == 1
            or avg_over_time(
              thole_finding{kind="warning", finding!~"lifeline_missing|archive_holds"}[2m]) > 0.7)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} needs attention: {{ $labels.finding }}."
          description: "`thole status` on the exporter's machine names the nodes and the remedy."

      - alert: TholeNodeFault
        expr: max by (cluster_id, group, node, fault) (thole_node_fault) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Node {{ $labels.node }} of group {{ $labels.group }}: {{ $labels.fault }}."
          description: "`thole status` explains the fault."

      - alert: TholeUnhealthy
        expr: max by (cluster_id, group) (thole_cluster_healthy) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} stays unhealthy."
          description: "`thole status` lists the reasons."

      - alert: TholeLogFull
        expr: max by (cluster_id, group) (thole_cluster_log_full) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The log of group {{ $labels.group }} is full, and the leader refuses appends."
          description: "`thole check` names the cause, such as a stalled archiver, and the remedy."

      # A retention in bytes keeps a log from filling, however much of it is used.
      - alert: TholeLogFilling
        expr: |
          max by (cluster_id, group) (thole_log_fill_ratio) > 0.8
          unless max by (cluster_id, group) (thole_log_retention_bytes) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A log of group {{ $labels.group }} is {{ $value | humanizePercentage }} full."
          description: Enlarge the log with `thole log resize`, use `thole trim`, or set a retention.

      # Under load every follower lacks the last few entries.
      - alert: TholeFollowerLags
        expr: min by (cluster_id, group, node) (thole_node_lag_entries) > 1000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} of group {{ $labels.group }} lacks {{ $value }} entries."
          description: Check its disk and its network, and `catchup` in [raft].

      # Planned transfers are no failovers. A node that crashes loses its count, so the terms count
      # too, beyond those that two rolling restarts can take.
      - alert: TholeLeaderChangesOften
        expr: |
          round(sum by (cluster_id, group)
            (max by (cluster_id, group, node) (increase(thole_raft_failovers_total[15m])))) > 4
          or max by (cluster_id, group) (thole_cluster_term - min_over_time(thole_cluster_term[15m]))
            > 2 * max by (cluster_id, group) (thole_cluster_voters) + 2
        labels: {severity: warning}
        annotations:
          summary: "Group {{ $labels.group }} had {{ $value }} elections in 15 minutes."
          description: Look for pauses of the machines and for lost frames, or raise `election`.

      - alert: TholeReaderThreatened
        expr: |
          max by (cluster_id, group, reader) (thole_reader_threatened_records) > 0
          unless max by (cluster_id, group, reader) (thole_reader_trimmed_records) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The retention will soon trim records that reader {{ $labels.reader }} needs."
          description: Start the reader, or raise the retention.

      - alert: TholeReaderLostRecords
        expr: max by (cluster_id, group, reader) (thole_reader_trimmed_records) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} records that reader {{ $labels.reader }} needs are trimmed."
          description: >-
            Get them with `thole read --from OFFSET --archive FOLDER`, which also takes a backup.
            Or use `thole position NAME --forget`.

      # The archiver stores this position when it goes on after a gap.
      - alert: TholeArchiveGap
        expr: count by (cluster_id, group, reader) (thole_reader_offset{reader=~"gap:.+"})
        labels: {severity: critical}
        annotations:
          summary: "Records of group {{ $labels.group }} were trimmed before they were archived."
          description: >-
            `thole backup --verify FOLDER` names them. Accept the gap with
            `thole position gap:NAME --group {{ $labels.group }} --forget`, as `thole check` spells it.

      # TholeCheckWarns would wait for ten minutes, in which the log may fill.
      - alert: TholeArchiveHolds
        expr: max by (cluster_id, group) (thole_finding{finding="archive_holds"}) == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "An archiver holds the retention of group {{ $labels.group }}, so its log fills."
          description: "`thole check` names the archiver. Writers stop unless it goes on."

      # It compares the service's position with the end that the log had two minutes ago. An
      # archiver with another name may have any interval.
      - alert: TholeArchiveBehind
        expr: |
          max by (cluster_id, group, reader) (
            thole_reader_offset{reader=~"archive(-.+)?"} offset 2m + thole_reader_lag_records offset 2m)
          - max by (cluster_id, group, reader) (thole_reader_offset) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} records of group {{ $labels.group }} have waited two minutes for the archive."
          description: See `journalctl -u thole-archive`. The archiver is down or slow, or its uploads fail.

      - alert: TholeCommitsSlow
        expr: |
          histogram_quantile(0.99,
            sum by (cluster_id, group, le) (rate(thole_commit_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 of commits in group {{ $labels.group }} is {{ $value | humanizeDuration }}."
          description: Compare it with thole_disk_write_duration_seconds of the nodes.

      - alert: TholeLoopSaturated
        expr: max by (cluster_id, group, node) (rate(thole_loop_busy_seconds_total[5m])) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The poll loop of node {{ $labels.node }}, group {{ $labels.group }}, is always busy."
          description: Spread the load over more groups.

      - alert: TholeFramesDamaged
        expr: |
          max by (cluster_id, group, node)
            (increase(thole_drops_total{reason=~"wrong_crc|rx_checksum|pages_bad"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} of group {{ $labels.group }} receives damaged frames."
          description: Check cables, NICs and memory.
