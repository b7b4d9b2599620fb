# promtool test rules alerts_test.yml: each alert is first quiet, then fires.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - series: up{job="kula", instance="a"}
        values: 1x9 0x9
    alert_rule_test:
      - {alertname: KulaScrapeFailing, eval_time: 11m}
      - alertname: KulaScrapeFailing
        eval_time: 13m
        exp_alerts:
          - exp_labels: {job: kula, instance: a, severity: warning}
            exp_annotations:
              summary: a cannot be scraped.

  - interval: 1m
    input_series:
      - series: kula_node_state{job="kula", instance="a", peer="3", state="up"}
        values: 1x9 stale
      - series: kula_node_state{job="kula", instance="a", peer="3", state="suspect"}
        values: _x10 1 stale
      - series: kula_node_state{job="kula", instance="a", peer="3", state="down"}
        values: _x11 1x9
    alert_rule_test:
      - {alertname: KulaNodeDown, eval_time: 11m}
      - alertname: KulaNodeDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: kula, peer: "3", severity: warning}
            exp_annotations:
              summary: Node 3 is down. See kula-ctl status.

  - interval: 1m
    input_series:
      - series: kula_available{job="kula", instance="a"}
        values: 1x9 0x9
    alert_rule_test:
      - {alertname: KulaNodeUnavailable, eval_time: 11m}
      - alertname: KulaNodeUnavailable
        eval_time: 13m
        exp_alerts:
          - exp_labels: {job: kula, instance: a, severity: critical}
            exp_annotations:
              summary: a has no quorum for any key.

  - interval: 1m
    input_series:
      - series: kula_quorum_failures_total{job="kula", instance="a"}
        values: 0 0 5x17 6+1x10
      - series: kula_uncertain_writes_total{job="kula", instance="a"}
        values: 0x30
    alert_rule_test:
      - {alertname: KulaQuorumFailures, eval_time: 8m}
      - alertname: KulaQuorumFailures
        eval_time: 27m
        exp_alerts:
          - exp_labels: {job: kula, severity: critical}
            exp_annotations:
              summary: Clients keep getting NOQUORUM or UNCERTAIN.

  - interval: 1m
    input_series:
      - series: kula_copies_wanted{job="kula", instance="a"}
        values: 3x40
      - series: kula_copies_reachable{job="kula", instance="a"}
        values: 3x19 2x20
    alert_rule_test:
      - {alertname: KulaUnderReplicated, eval_time: 30m}
      - alertname: KulaUnderReplicated
        eval_time: 36m
        exp_alerts:
          - exp_labels: {job: kula, severity: warning}
            exp_annotations:
              summary: Some slots have fewer reachable copies than configured.

  - interval: 1m
    input_series:
      - series: kula_finding{job="kula", instance="a", code="racks-uneven"}
        values: 1x60
      - series: kula_finding{job="kula", instance="a", code="rack-vital", rack_kind="host"}
        values: _x20 1x40
      - series: kula_finding{job="kula-two-zones", instance="b", code="rack-vital"}
        values: 1x60
      - series: kula_finding{job="kula-moved", instance="c", code="rack-shares-copies"}
        values: _x20 1x40
    alert_rule_test:
      - {alertname: KulaCopiesShareRack, eval_time: 45m}
      - alertname: KulaCopiesShareRack
        eval_time: 55m
        exp_alerts:
          - exp_labels: {job: kula, severity: warning}
            exp_annotations:
              summary: One rack has several copies of some keys. On Kubernetes, delete one of its pods.
          - exp_labels: {job: kula-moved, severity: warning}
            exp_annotations:
              summary: One rack has several copies of some keys. On Kubernetes, delete one of its pods.

  - interval: 1m
    input_series:
      - series: kula_slots_unsettled{job="kula", instance="a"}
        values: 9 0x130
      - series: kula_slots_dirty{job="kula", instance="a"}
        values: 0x64 7x66
    alert_rule_test:
      - {alertname: KulaNotInSync, eval_time: 70m}
      - alertname: KulaNotInSync
        eval_time: 126m
        exp_alerts:
          - exp_labels: {job: kula, instance: a, severity: warning}
            exp_annotations:
              summary: a has slots that are not in sync.

  - interval: 1m
    input_series:
      - series: kula_hints_pending_bytes{job="kula", instance="a"}
        values: 70x9 90x9
      - series: kula_hints_max_bytes{job="kula", instance="a"}
        values: 100x19
    alert_rule_test:
      - {alertname: KulaHintsNearLimit, eval_time: 11m}
      - alertname: KulaHintsNearLimit
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: kula, instance: a, severity: warning}
            exp_annotations:
              summary: a is near hints-max-bytes.

  - interval: 1m
    input_series:
      - series: kula_accepts_writes{job="kula", instance="a"}
        values: 1x9 0x9
    alert_rule_test:
      - {alertname: KulaRefusesWrites, eval_time: 11m}
      - alertname: KulaRefusesWrites
        eval_time: 13m
        exp_alerts:
          - exp_labels: {job: kula, instance: a, severity: critical}
            exp_annotations:
              summary: a refuses writes for lack of memory or disk space.

  - interval: 1m
    input_series:
      - series: kula_log_live_bytes{job="kula", instance="a"}
        values: 90x30
      - series: kula_log_capacity_bytes{job="kula", instance="a"}
        values: 100x30
      - series: redis_instance_info{job="kula", instance="a", maxmemory_policy="noeviction"}
        values: _x15 1x15
    alert_rule_test:
      - {alertname: KulaDiskNearLimit, eval_time: 14m}
      - alertname: KulaDiskNearLimit
        eval_time: 26m
        exp_alerts:
          - exp_labels: {job: kula, instance: a, severity: warning}
            exp_annotations:
              summary: a is running out of disk space.

  - interval: 1m
    input_series:
      - series: kula_log_live_bytes{job="kula", instance="a"}
        values: 102x14 115x15
      - series: kula_log_capacity_bytes{job="kula", instance="a"}
        values: 100x30
    alert_rule_test:
      - {alertname: KulaDiskNearLimit, eval_time: 14m}
      - alertname: KulaDiskNearLimit
        eval_time: 26m
        exp_alerts:
          - exp_labels: {job: kula, instance: a, severity: warning}
            exp_annotations:
              summary: a is running out of disk space.

  - interval: 1m
    input_series:
      - series: redis_aof_last_write_status{job="kula", instance="a"}
        values: 1x9 0x9
    alert_rule_test:
      - {alertname: KulaCommitLogFailing, eval_time: 9m}
      - alertname: KulaCommitLogFailing
        eval_time: 12m
        exp_alerts:
          - exp_labels: {job: kula, instance: a, severity: critical}
            exp_annotations:
              summary: a cannot write its commit log.

  - interval: 1m
    input_series:
      - series: redis_connected_clients{job="kula", instance="a"}
        values: 80x9 95x9
      - series: redis_max_clients{job="kula", instance="a"}
        values: 100x19
    alert_rule_test:
      - {alertname: KulaClientsNearLimit, eval_time: 11m}
      - alertname: KulaClientsNearLimit
        eval_time: 16m
        exp_alerts:
          - exp_labels: {job: kula, instance: a, severity: warning}
            exp_annotations:
              summary: a is near maxclients.

  - interval: 1m
    input_series:
      - series: kula_request_duration_seconds_bucket{job="kula", instance="a", le="0.001024"}
        values: 0+100x19 1990+90x20
      - series: kula_request_duration_seconds_bucket{job="kula", instance="a", le="0.524288"}
        values: 0+100x40
      - series: kula_request_duration_seconds_bucket{job="kula", instance="a", le="+Inf"}
        values: 0+100x40
    alert_rule_test:
      - {alertname: KulaSlowRequests, eval_time: 19m}
      - alertname: KulaSlowRequests
        eval_time: 35m
        exp_alerts:
          - exp_labels: {job: kula, severity: warning}
            exp_annotations:
              summary: Over 1 % of requests between nodes take more than 100 ms.

  - interval: 1m
    input_series:
      - series: kula_ring_nodes{job="kula", instance="a", state="sick"}
        values: 0x9 1x9
    alert_rule_test:
      - {alertname: KulaNodeSick, eval_time: 11m}
      - alertname: KulaNodeSick
        eval_time: 13m
        exp_alerts:
          - exp_labels: {job: kula, severity: warning}
            exp_annotations:
              summary: A node is much slower than its peers, or short of disk space. Run kula-ctl status.

  - interval: 1m
    input_series:
      - series: kula_ring_nodes{job="kula", instance="a", state="lagging"}
        values: 0x4 1 0x3 1x9
      - series: kula_ring_nodes{job="kula", instance="b", state="lagging"}
        values: 0x19
    alert_rule_test:
      - {alertname: KulaNodeLagging, eval_time: 7m}
      - alertname: KulaNodeLagging
        eval_time: 13m
        exp_alerts:
          - exp_labels: {job: kula, severity: warning}
            exp_annotations:
              summary: A copy stays over a second behind. Run kula-ctl status.

  - interval: 1m
    input_series:
      - series: kula_clock_skew_seconds{job="kula", instance="a"}
        values: 0.01x14 0.4x15
    alert_rule_test:
      - {alertname: KulaClockSkew, eval_time: 20m}
      - alertname: KulaClockSkew
        eval_time: 26m
        exp_alerts:
          - exp_labels: {job: kula, severity: warning}
            exp_annotations:
              summary: The nodes' clocks differ by more than 250 ms.

  - interval: 1m
    input_series:
      - series: kula_tls_cert_expiry_timestamp_seconds{job="kula", instance="a"}
        values: 1210200x20 # 14 days and 10 minutes
    alert_rule_test:
      - {alertname: KulaCertificateExpiring, eval_time: 9m}
      - alertname: KulaCertificateExpiring
        eval_time: 11m
        exp_alerts:
          - exp_labels: {job: kula, instance: a, severity: warning}
            exp_annotations:
              summary: A certificate of a expires within 14 days.

  - interval: 1m
    input_series:
      - series: redis_memory_max_bytes{job="kula", instance="a"}
        values: 100x30
      - series: kula_disk_max_bytes{job="kula", instance="a"}
        values: 0x30
      - series: kula_memory_unevictable_bytes{job="kula", instance="a"}
        values: 10x14 85x15
    alert_rule_test:
      - {alertname: KulaMemoryNearLimit, eval_time: 14m}
      - alertname: KulaMemoryNearLimit
        eval_time: 26m
        exp_alerts:
          - exp_labels: {job: kula, instance: a, severity: warning}
            exp_annotations:
              summary: a is near maxmemory and does not evict.
