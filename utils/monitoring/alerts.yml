# Prometheus alert rules. They assume one scrape job per ring, with a name that
# starts with "kula". alerts_test.yml has their tests. For what to do, see
# "Alerts" in troubleshooting.md.
groups:
  - name: kula
    rules:
      - alert: KulaScrapeFailing
        expr: up{job=~"kula.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."

      - alert: KulaNodeDown
        expr: count by (job, peer) (kula_node_state{state=~"suspect|down"})
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.peer }} is down. See kula-ctl status."

      - alert: KulaNodeUnavailable
        expr: kula_available == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no quorum for any key."

      - alert: KulaQuorumFailures
        expr: >
          sum by (job) (rate(kula_quorum_failures_total[2m])
                        + rate(kula_uncertain_writes_total[2m])) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Clients keep getting NOQUORUM or UNCERTAIN.

      - alert: KulaUnderReplicated
        expr: max by (job) (kula_copies_wanted - kula_copies_reachable) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Some slots have fewer reachable copies than configured.

      # A ring may be in two zones by choice. So two racks count only if they are
      # hosts, which the Helm chart's ServiceMonitor says with rack_kind.
      - alert: KulaCopiesShareRack
        expr: >
          count by (job) (kula_finding{code="rack-shares-copies"}
          or kula_finding{code="rack-vital", rack_kind="host"})
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: One rack has several copies of some keys. On Kubernetes, delete one of its pods.

      - alert: KulaNotInSync
        expr: kula_slots_unsettled + kula_slots_dirty > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has slots that are not in sync."

      - alert: KulaHintsNearLimit
        expr: kula_hints_pending_bytes > 0.8 * (kula_hints_max_bytes > 0)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is near hints-max-bytes."

      - alert: KulaRefusesWrites
        expr: kula_accepts_writes == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes for lack of memory or disk space."

      # Full memory is normal with eviction or a disk tier.
      - alert: KulaMemoryNearLimit
        expr: >
          kula_memory_unevictable_bytes > 0.8 * (redis_memory_max_bytes > 0)
          and kula_disk_max_bytes == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is near maxmemory and does not evict."

      # A cache evicts at its capacity, unless that is below maxmemory, or its
      # policy spares all keys.
      - alert: KulaDiskNearLimit
        expr: >
          kula_log_live_bytes > 0.8 * (kula_log_capacity_bytes > 0)
          and on (job, instance) (
            redis_instance_info{maxmemory_policy="noeviction"}
            or kula_log_capacity_bytes < redis_memory_max_bytes
            or kula_log_live_bytes > 1.1 * kula_log_capacity_bytes
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running out of disk space."

      - alert: KulaCommitLogFailing
        expr: redis_aof_last_write_status == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot write its commit log."

      - alert: KulaClientsNearLimit
        expr: redis_connected_clients > 0.9 * redis_max_clients
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is near maxclients."

      - alert: KulaSlowRequests
        expr: >
          histogram_quantile(0.99, sum by (job, le)
            (rate(kula_request_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Over 1 % of requests between nodes take more than 100 ms.

      - alert: KulaNodeSick
        expr: max by (job) (kula_ring_nodes{state="sick"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A node is much slower than its peers, or short of disk space. Run kula-ctl status.

      # Only a primary sees its followers lag.
      - alert: KulaNodeLagging
        expr: max by (job) (kula_ring_nodes{state="lagging"}) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A copy stays over a second behind. Run kula-ctl status.

      # Half of the default clock-skew-max-ms.
      - alert: KulaClockSkew
        expr: max by (job) (kula_clock_skew_seconds) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The nodes' clocks differ by more than 250 ms.

      - alert: KulaCertificateExpiring
        expr: kula_tls_cert_expiry_timestamp_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires within 14 days."
