# Prometheus rules for Strata's clusters. They rely on the labels that /targets gives: cell, machine, job, process.
# severity: page means that somebody should look now; ticket, within a working day.
groups:
  # Two service levels, over 30 days. To promise something else, change the numbers in the first four rules.
  #   availability  99.9 % of clients' calls do not fail. A call that a quota or overload refused has an alert of its own.
  #   latency       99 % of the calls for single entities and rows take under 134 ms. The time of a query depends on its size.
  - name: strata-service-levels
    rules:
      - record: cell:strata_bad_calls:rate5m
        labels: { level: availability }
        expr: sum by (cell) (rate(strata_front_calls_total{outcome="failed"}[5m]))
      - record: cell:strata_budget_calls:rate5m
        labels: { level: availability }
        expr: 0.001 * sum by (cell) (rate(strata_front_calls_total[5m]))
      # Prometheus 3 stores the bucket's end in the second spelling.
      - record: cell:strata_bad_calls:rate5m
        labels: { level: latency }
        expr: >
          sum by (cell) (rate(strata_front_latency_ns_count{method=~".*/(Lookup|Commit|.*Row)"}[5m]))
          - sum by (cell) (rate(strata_front_latency_ns_bucket{method=~".*/(Lookup|Commit|.*Row)", le=~"134217727|1.34217727e.08"}[5m]))
      - record: cell:strata_budget_calls:rate5m
        labels: { level: latency }
        expr: 0.01 * sum by (cell) (rate(strata_front_latency_ns_count{method=~".*/(Lookup|Commit|.*Row)"}[5m]))
      # The long window says that it matters. The short one says that it still goes on.
      - alert: StrataBudgetBurnsFast
        expr: >
          sum_over_time(cell:strata_bad_calls:rate5m[1h]) > 14.4 * sum_over_time(cell:strata_budget_calls:rate5m[1h])
          and cell:strata_bad_calls:rate5m > 14.4 * cell:strata_budget_calls:rate5m
        for: 2m
        labels: { severity: page }
        annotations: { summary: "At this rate, cluster {{ $labels.cell }} spends a month's {{ $labels.level }} error budget in two days. See strata status and strata slow." }
      - alert: StrataBudgetBurns
        expr: >
          sum_over_time(cell:strata_bad_calls:rate5m[6h]) > 3 * sum_over_time(cell:strata_budget_calls:rate5m[6h])
          and sum_over_time(cell:strata_bad_calls:rate5m[30m]) > 3 * sum_over_time(cell:strata_budget_calls:rate5m[30m])
        for: 15m
        labels: { severity: ticket }
        annotations: { summary: "At this rate, cluster {{ $labels.cell }} spends a month's {{ $labels.level }} error budget in ten days. See strata slow." }
      - alert: StrataCallsRefused
        expr: sum by (cell) (rate(strata_front_calls_total{outcome="refused"}[5m])) > 0.05 * sum by (cell) (rate(strata_front_calls_total[5m]))
        for: 10m
        labels: { severity: ticket }
        annotations: { summary: "Cluster {{ $labels.cell }} refuses over 5 % of its calls, for a quota, overload or a full disk. See strata status." }
      # An endpoint that is down counts no failures.
      - alert: StrataNoFrontDoor
        expr: count by (cell) (last_over_time(up{job="queryserver"}[1d])) unless on (cell) up{job="queryserver"} == 1
        for: 2m
        labels: { severity: page }
        annotations: { summary: "No queryserver of cluster {{ $labels.cell }} answers. See strata why queryserver/0." }

  - name: strata-processes
    rules:
      - alert: StrataProcessDown
        expr: up{cell!="", process!=""} == 0
        for: 5m
        labels: { severity: ticket }
        annotations: { summary: "{{ $labels.process }} does not answer. See strata logs {{ $labels.process }}." }
      - alert: StrataProcessRestarts
        expr: resets(strata_chassis_uptime_seconds[30m]) >= 3
        labels: { severity: ticket }
        annotations: { summary: "{{ $labels.process }} keeps restarting. See strata logs {{ $labels.process }}." }
      - alert: StrataMachineDown
        expr: max by (cell) (strata_clustermaster_machines_down) > 0
        for: 5m
        labels: { severity: ticket }
        annotations: { summary: "Cluster {{ $labels.cell }} has machines that do not report. See strata machine list." }
      - alert: StrataMachineDegraded
        expr: max by (cell) (strata_clustermaster_machines_degraded) > 0
        for: 5m
        labels: { severity: ticket }
        annotations: { summary: "Cluster {{ $labels.cell }} has machines with a faulty network or disk. See strata status." }
      - alert: StrataNoLeader
        expr: max by (cell, job) (strata_clustermaster_leads or strata_blockmaster_leads) == 0
        for: 2m
        labels: { severity: page }
        annotations: { summary: "No {{ $labels.job }} leads in cluster {{ $labels.cell }}. See strata masters." }
      - alert: StrataNoProgress
        expr: strata_chassis_troubles > 0
        for: 5m
        labels: { severity: page }
        annotations: { summary: "Work in {{ $labels.process }} makes no progress. strata status names the work and the cause." }

  - name: strata-limits
    rules:
      - record: process:strata_fill:ratio
        labels: { of: memory }
        expr: process_resident_memory_bytes / strata_process_memory_limit_bytes
      - record: process:strata_fill:ratio
        labels: { of: machine's memory }
        expr: strata_machine_memory_used_bytes / strata_machine_memory_limit_bytes
      - record: process:strata_fill:ratio
        labels: { of: loop }
        expr: rate(strata_chassis_loop_busy_ns_total[5m]) / 1e9
      - record: process:strata_fill:ratio
        labels: { of: queue of calls }
        expr: strata_admission_queued / strata_admission_queued_limit
      - record: process:strata_fill:ratio
        labels: { of: queue of the log }
        expr: max without (group) (strata_consensus_waiting / strata_consensus_waiting_limit)
      - record: process:strata_fill:ratio
        labels: { of: queue of commits }
        expr: max without (shard) (strata_txlayer_queue_bytes / strata_txlayer_queue_limit_bytes)
      - record: process:strata_fill:ratio
        labels: { of: memtables }
        expr: strata_tablet_memtable_bytes / strata_tablet_memtable_limit_bytes
      - record: process:strata_fill:ratio
        labels: { of: unmerged files }
        expr: strata_tablet_files / strata_tablet_files_limit
      - alert: StrataNearLimit
        expr: process:strata_fill:ratio > 0.9
        for: 10m
        labels: { severity: ticket }
        annotations: { summary: "{{ $labels.process }} is near the limit of its {{ $labels.of }}. See strata status." }

  - name: strata-data
    rules:
      - alert: StrataDiskFull
        expr: strata_machine_disk_used_bytes >= 0.9 * strata_machine_disk_limit_bytes
        for: 2m
        labels: { severity: page }
        annotations: { summary: "{{ $labels.disk }} on {{ $labels.machine }} is over 90 % full, or missing. See strata status." }
      - alert: StrataDiskFills
        expr: >
          predict_linear(strata_machine_disk_used_bytes[6h], 3 * 86400) > strata_machine_disk_limit_bytes
          and strata_machine_disk_used_bytes > 0.5 * strata_machine_disk_limit_bytes
        for: 1h
        labels: { severity: ticket }
        annotations: { summary: "{{ $labels.disk }} on {{ $labels.machine }} will be full within three days. Add a disk or a machine." }
      - alert: StrataDiskSlow
        expr: histogram_quantile(0.5, rate(strata_chassis_disk_sync_ns_bucket[5m])) > 100e6
        for: 10m
        labels: { severity: ticket }
        annotations: { summary: "Most fsyncs of {{ $labels.process }} take over 100 ms. strata machine drain {{ $labels.machine }} moves its work away." }
      - alert: StrataCopiesMissing
        expr: max by (cell) (strata_blockmaster_bytes_at_risk) > 0
        for: 30m
        labels: { severity: page }
        annotations: { summary: "Blocks of cluster {{ $labels.cell }} have been under-replicated for half an hour. See strata status." }
      - alert: StrataClockWrong
        expr: abs(strata_machine_clock_offset_ms) > 60e3
        for: 5m
        labels: { severity: ticket }
        annotations: { summary: "The clock of {{ $labels.machine }} is over a minute from the cluster's time. Check NTP there." }
      - alert: StrataDamagedData
        expr: increase(strata_blockserver_bad_chunks_total[1h]) > 0
        labels: { severity: ticket }
        annotations: { summary: "{{ $labels.process }} has read corrupt data. Check the disks of {{ $labels.machine }}." }
      - alert: StrataDamagedRanges
        expr: max by (cell) (strata_tabletmaster_damaged_ranges) > 0
        labels: { severity: page }
        annotations: { summary: "A recovery has left damaged key ranges in cluster {{ $labels.cell }}. See strata check." }
      - alert: StrataBackupFails
        expr: strata_backup_failures > 0
        for: 1h
        labels: { severity: ticket }
        annotations: { summary: "Backups of cluster {{ $labels.cell }} fail. strata backup schedule says why." }
      # The lag of a stuck view grows too. Fills and failed rows raise no alert.
      - alert: StrataViewBehind
        expr: max by (cell) (strata_tablet_view_lag_milliseconds) > 60e3
        for: 10m
        labels: { severity: ticket }
        annotations: { summary: "A materialized view of cluster {{ $labels.cell }} is over a minute behind its table. strata status names the view." }
