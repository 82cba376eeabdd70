# Alert rules for Prometheus. Use one job per cluster, with "lockstep" in its name.
# If you serve docs/monitoring.md on the web, put its address into the links.
groups:
  - name: lockstep
    rules:
      - alert: LockstepNoLeader
        expr: count by (job) (up{job=~".*lockstep.*"}) unless on (job) lockstep_leader == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Cluster {{ $labels.job }} has no leader and grants no locks."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepnoleader

      - alert: LockstepStateDiffers
        expr: max by (job) (lockstep_state_differs) == 1
        labels:
          severity: critical
        annotations:
          summary: "Nodes of {{ $labels.job }} have different states after the same log entry."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepstatediffers

      - alert: LockstepNoSpareNode
        expr: lockstep_spare_nodes < 1 and lockstep_leader == 1 and lockstep_voters > 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Cluster {{ $labels.job }} stops if one more node fails."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepnosparenode

      - alert: LockstepNodeDown
        expr: up{job=~".*lockstep.*"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepnodedown

      - alert: LockstepNodeNotReady
        expr: lockstep_ready == 0 and on (job) lockstep_leader == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} runs, but does not keep up with its cluster."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepnodenotready

      - alert: LockstepOldCopy
        expr: max by (job, node) (lockstep_member_outdated) == 1
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.node }} of {{ $labels.job }} has an old copy of its data directory."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepoldcopy

      - alert: LockstepFrequentElections
        expr: max by (job) (round(increase(lockstep_elections_total[15m]))) > 4
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.job }} had {{ $value }} elections in 15 minutes."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepfrequentelections

      - alert: LockstepSlowDisk
        expr: histogram_quantile(0.99, rate(lockstep_log_sync_duration_seconds_bucket[5m])) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Writes of the log take {{ $value | humanizeDuration }} on {{ $labels.instance }} (p99)."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepslowdisk

      - alert: LockstepSessionsExpire
        expr: |
          sum by (job) (increase(lockstep_sessions_ended_total{reason="expired"}[10m])) > 10
          unless
          sum by (job) (rate(lockstep_sessions_ended_total{reason="expired"}[10m]))
            < 3 * sum by (job) (rate(lockstep_sessions_ended_total{reason="expired"}[6h] offset 10m))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "More sessions than usual expire in {{ $labels.job }}."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepsessionsexpire

      - alert: LockstepLateRenewals
        expr: |
          sum by (job) (rate(lockstep_renewal_margin_ratio_bucket{le="0.3"}[5m]))
            > 0.05 * sum by (job) (rate(lockstep_renewal_margin_ratio_count[5m]))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Clients of {{ $labels.job }} renew their sessions shortly before they expire."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#locksteplaterenewals

      - alert: LockstepLongHold
        expr: max by (job) (lockstep_oldest_hold_seconds) > 24 * 3600
        for: 10m
        labels:
          severity: info
        annotations:
          summary: "A lock of {{ $labels.job }} has been held for {{ $value | humanizeDuration }}."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#locksteplonghold

      - alert: LockstepLongWait
        expr: max by (job) (lockstep_oldest_wait_seconds) > 3600
        for: 10m
        labels:
          severity: info
        annotations:
          summary: "A request to {{ $labels.job }} has waited for {{ $value | humanizeDuration }}."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#locksteplongwait

      - alert: LockstepRequestsRefused
        expr: |
          sum by (job, reason) (rate(lockstep_refused_total{
            reason=~"OVERLOADED|LIMIT_REACHED|STATE_FULL|DENIED"}[5m])) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.job }} rejects requests with {{ $labels.reason }}."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#locksteprequestsrefused

      - alert: LockstepConnectionsRefused
        expr: rate(lockstep_connections_refused_total[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has reached its limit of connections."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepconnectionsrefused

      - alert: LockstepStateNearlyFull
        expr: max by (job) (lockstep_state_bytes / (lockstep_state_max_bytes > 0)) > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Cluster {{ $labels.job }} uses {{ $value | humanizePercentage }} of state-max."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepstatenearlyfull

      - alert: LockstepQuotaNearlyUsed
        expr: max by (job, identity) (lockstep_quota_used_ratio) > 0.9
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Identity {{ $labels.identity }} uses {{ $value | humanizePercentage }} of a quota."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepquotanearlyused

      - alert: LockstepCertificateExpires
        expr: lockstep_certificate_expiry_timestamp_seconds - time() < 14 * 24 * 3600
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.file }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepcertificateexpires

      - alert: LockstepCertificateReloadFailed
        expr: lockstep_certificate_reload_failed == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot use its new TLS files."
          runbook_url: file:///usr/share/doc/lockstep/monitoring.md#lockstepcertificatereloadfailed
