# Each alert must fire for its cause, and for nothing else. In every story cell "bad" has the cause, and cell "good" comes close to it.
rule_files: [../../../console/monitoring/rules.yml]
tests:
  - name: a tenth of the calls fail for twenty minutes
    interval: 1m
    input_series:
      - { series: 'strata_front_calls_total{cell="bad", outcome="answered"}', values: 0+1000x130 }
      - { series: 'strata_front_calls_total{cell="good", outcome="answered"}', values: 0+1000x130 }
      - { series: 'strata_front_calls_total{cell="bad", outcome="failed"}', values: 0x60 0+100x20 2000x50 }
      - { series: 'strata_front_calls_total{cell="good", outcome="failed"}', values: 0x60 100x70 }
    promql_expr_test:
      - expr: &firing count by (alertname, cell, level, of) (ALERTS{alertstate="firing"})
        eval_time: 65m
        exp_samples: []
      - expr: *firing
        eval_time: 76m
        exp_samples:
          - { labels: '{alertname="StrataBudgetBurnsFast", cell="bad", level="availability"}', value: 1 }
      - expr: *firing
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="StrataBudgetBurns", cell="bad", level="availability"}', value: 1 }
      - expr: *firing
        eval_time: 125m
        exp_samples: []
  - name: lookups are slow, and long queries do not count
    interval: 1m
    input_series:
      - { series: 'strata_front_latency_ns_count{cell="bad", method="D/Lookup"}', values: 0+1000x30 }
      - { series: 'strata_front_latency_ns_count{cell="good", method="D/Lookup"}', values: 0+1000x30 }
      - { series: 'strata_front_latency_ns_bucket{cell="bad", method="D/Lookup", le="134217727"}', values: 0+950x30 }
      - { series: 'strata_front_latency_ns_bucket{cell="good", method="D/Lookup", le="134217727"}', values: 0+980x30 }
      - { series: 'strata_front_latency_ns_count{cell="good", method="D/RunQuery"}', values: 0+1000x30 }
    promql_expr_test:
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="StrataBudgetBurns", cell="bad", level="latency"}', value: 1 }
  - name: refusals spend no budget
    interval: 1m
    input_series:
      - { series: 'strata_front_calls_total{cell="bad", outcome="answered"}', values: 0+100x20 }
      - { series: 'strata_front_calls_total{cell="good", outcome="answered"}', values: 0+100x20 }
      - { series: 'strata_front_calls_total{cell="bad", outcome="refused"}', values: 0+10x20 }
      - { series: 'strata_front_calls_total{cell="good", outcome="refused"}', values: 0+4x20 }
    promql_expr_test:
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="StrataCallsRefused", cell="bad"}', value: 1 }
  - name: the only queryserver hangs, and then leaves the list
    interval: 1m
    input_series:
      - { series: 'up{cell="bad", job="queryserver", process="queryserver/0"}', values: 1 0x8 stale }
      - { series: 'up{cell="good", job="queryserver", process="queryserver/0"}', values: 1 0 1x20 }
    promql_expr_test:
      - expr: *firing
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="StrataNoFrontDoor", cell="bad"}', value: 1 }
          - { labels: '{alertname="StrataProcessDown", cell="bad"}', value: 1 }
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="StrataNoFrontDoor", cell="bad"}', value: 1 }
    alert_rule_test:
      - alertname: StrataProcessDown
        eval_time: 7m
        exp_alerts:
          - exp_labels: { cell: bad, job: queryserver, process: queryserver/0, severity: ticket }
            exp_annotations: { summary: queryserver/0 does not answer. See strata logs queryserver/0. }
  - name: machines and processes fail
    interval: 1m
    input_series:
      - { series: 'strata_chassis_uptime_seconds{cell="bad"}', values: 50 5 65 5 65 5+60x5 }
      - { series: 'strata_chassis_uptime_seconds{cell="good"}', values: 50 5+60x10 }
      - { series: 'strata_clustermaster_machines_down{cell="bad"}', values: 1x10 }
      - { series: 'strata_clustermaster_machines_down{cell="good"}', values: 0x5 1x5 }
      - { series: 'strata_clustermaster_machines_degraded{cell="bad"}', values: 1x10 }
      - { series: 'strata_clustermaster_machines_degraded{cell="good"}', values: 0x5 1x5 }
      - { series: 'strata_chassis_troubles{cell="bad"}', values: 1x10 }
      - { series: 'strata_chassis_troubles{cell="good"}', values: 1x4 0 1x4 }
      - { series: 'strata_blockmaster_leads{cell="bad", job="blockmaster", machine="m1"}', values: 0x10 }
      - { series: 'strata_blockmaster_leads{cell="good", job="blockmaster", machine="m1"}', values: 0x10 }
      - { series: 'strata_blockmaster_leads{cell="bad", job="blockmaster", machine="m2"}', values: 0x10 }
      - { series: 'strata_blockmaster_leads{cell="good", job="blockmaster", machine="m2"}', values: 1x10 }
      - { series: 'strata_clustermaster_leads{cell="bad", job="clustermaster"}', values: 1x10 }
      - { series: 'strata_clustermaster_leads{cell="good", job="clustermaster"}', values: 1x10 }
    promql_expr_test:
      - expr: *firing
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="StrataProcessRestarts", cell="bad"}', value: 1 }
          - { labels: '{alertname="StrataMachineDown", cell="bad"}', value: 1 }
          - { labels: '{alertname="StrataMachineDegraded", cell="bad"}', value: 1 }
          - { labels: '{alertname="StrataNoProgress", cell="bad"}', value: 1 }
          - { labels: '{alertname="StrataNoLeader", cell="bad"}', value: 1 }
  - name: everything is near its limit
    interval: 1m
    input_series:
      - { series: 'strata_chassis_loop_busy_ns_total{cell="bad"}', values: 0+57e9x15 }
      - { series: 'strata_chassis_loop_busy_ns_total{cell="good"}', values: 0+50e9x15 }
      - { series: 'process_resident_memory_bytes{cell="bad"}', values: 95x15 }
      - { series: 'strata_process_memory_limit_bytes{cell="bad"}', values: 100x15 }
      - { series: 'strata_machine_memory_used_bytes{cell="bad"}', values: 95x15 }
      - { series: 'strata_machine_memory_limit_bytes{cell="bad"}', values: 100x15 }
      - { series: 'strata_admission_queued{cell="bad"}', values: 95x15 }
      - { series: 'strata_admission_queued_limit{cell="bad"}', values: 100x15 }
      - { series: 'strata_consensus_waiting{cell="bad", group="g"}', values: 95x15 }
      - { series: 'strata_consensus_waiting_limit{cell="bad", group="g"}', values: 100x15 }
      - { series: 'strata_txlayer_queue_bytes{cell="bad", shard="0"}', values: 95x15 }
      - { series: 'strata_txlayer_queue_limit_bytes{cell="bad", shard="0"}', values: 100x15 }
      - { series: 'strata_tablet_memtable_bytes{cell="bad"}', values: 95x15 }
      - { series: 'strata_tablet_memtable_limit_bytes{cell="bad"}', values: 100x15 }
      - { series: 'strata_tablet_files{cell="bad"}', values: 95x15 }
      - { series: 'strata_tablet_files_limit{cell="bad"}', values: 100x15 }
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="StrataNearLimit", cell="bad", of="loop"}', value: 1 }
          - { labels: '{alertname="StrataNearLimit", cell="bad", of="memory"}', value: 1 }
          - { labels: '{alertname="StrataNearLimit", cell="bad", of="machine''s memory"}', value: 1 }
          - { labels: '{alertname="StrataNearLimit", cell="bad", of="queue of calls"}', value: 1 }
          - { labels: '{alertname="StrataNearLimit", cell="bad", of="queue of the log"}', value: 1 }
          - { labels: '{alertname="StrataNearLimit", cell="bad", of="queue of commits"}', value: 1 }
          - { labels: '{alertname="StrataNearLimit", cell="bad", of="memtables"}', value: 1 }
          - { labels: '{alertname="StrataNearLimit", cell="bad", of="unmerged files"}', value: 1 }
  - name: a disk fills
    interval: 1m
    input_series:
      - { series: 'strata_machine_disk_used_bytes{cell="bad"}', values: 600+3x120 }
      - { series: 'strata_machine_disk_used_bytes{cell="good"}', values: 850x120 }
      - { series: 'strata_machine_disk_limit_bytes{cell="bad"}', values: 1000x120 }
      - { series: 'strata_machine_disk_limit_bytes{cell="good"}', values: 1000x120 }
    promql_expr_test:
      - expr: *firing
        eval_time: 70m
        exp_samples:
          - { labels: '{alertname="StrataDiskFills", cell="bad"}', value: 1 }
      - expr: *firing
        eval_time: 110m
        exp_samples:
          - { labels: '{alertname="StrataDiskFills", cell="bad"}', value: 1 }
          - { labels: '{alertname="StrataDiskFull", cell="bad"}', value: 1 }
  - name: data is in danger
    interval: 1m
    input_series:
      - { series: 'strata_chassis_disk_sync_ns_bucket{cell="bad", le="1048575"}', values: 0x70 }
      - { series: 'strata_chassis_disk_sync_ns_bucket{cell="good", le="1048575"}', values: 0+9x70 }
      - { series: 'strata_chassis_disk_sync_ns_bucket{cell="bad", le="268435455"}', values: 0+10x70 }
      - { series: 'strata_chassis_disk_sync_ns_bucket{cell="good", le="268435455"}', values: 0+10x70 }
      - { series: 'strata_chassis_disk_sync_ns_bucket{cell="bad", le="+Inf"}', values: 0+10x70 }
      - { series: 'strata_chassis_disk_sync_ns_bucket{cell="good", le="+Inf"}', values: 0+10x70 }
      - { series: 'strata_blockmaster_bytes_at_risk{cell="bad"}', values: 9x70 }
      - { series: 'strata_blockmaster_bytes_at_risk{cell="good"}', values: 0x45 9x25 }
      - { series: 'strata_blockserver_bad_chunks_total{cell="bad"}', values: 0x30 1x40 }
      - { series: 'strata_blockserver_bad_chunks_total{cell="good"}', values: 1x70 }
      - { series: 'strata_machine_clock_offset_ms{cell="bad"}', values: -90000x70 }
      - { series: 'strata_machine_clock_offset_ms{cell="good"}', values: 50000x62 7200000x8 }
      - { series: 'strata_tabletmaster_damaged_ranges{cell="bad"}', values: 2x70 }
      - { series: 'strata_tabletmaster_damaged_ranges{cell="good"}', values: 2x60 0x10 }
      - { series: 'strata_backup_failures{cell="bad"}', values: 2x70 }
      - { series: 'strata_backup_failures{cell="good"}', values: 0x40 1x30 }
      - { series: 'strata_tablet_view_lag_milliseconds{cell="bad"}', values: 0+60000x70 }
      - { series: 'strata_tablet_view_lag_milliseconds{cell="good"}', values: 50000x60 300000x10 }
    promql_expr_test:
      - expr: *firing
        eval_time: 65m
        exp_samples:
          - { labels: '{alertname="StrataDiskSlow", cell="bad"}', value: 1 }
          - { labels: '{alertname="StrataCopiesMissing", cell="bad"}', value: 1 }
          - { labels: '{alertname="StrataClockWrong", cell="bad"}', value: 1 }
          - { labels: '{alertname="StrataDamagedData", cell="bad"}', value: 1 }
          - { labels: '{alertname="StrataDamagedRanges", cell="bad"}', value: 1 }
          - { labels: '{alertname="StrataBackupFails", cell="bad"}', value: 1 }
          - { labels: '{alertname="StrataViewBehind", cell="bad"}', value: 1 }
