# Every node reports the state of the whole cluster, so the rules about it use `max by`. Requests and containers are reported
# only by their own node, so those rules use `sum by`.
groups:
  - name: stellar
    rules:
      - alert: StellarNodeDown
        expr: up{job="stellar"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.node }} does not respond.

      - alert: StellarPartition
        expr: min by (member) (stellar_member_up) < max by (member) (stellar_member_up)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Only some nodes reach {{ $labels.member }}.

      - alert: StellarReplicasMissing
        expr: max by (app, service) (stellar_service_replicas_ready) < max by (app, service) (stellar_service_replicas_desired)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.app }}.{{ $labels.service }} has only {{ $value }} ready replicas."

      # The other problems of `sctl alerts list`: crash loops, deploys, jobs, volumes, disks and certificates.
      - alert: StellarProblem
        expr: max by (kind, subject, severity) (stellar_alert{kind!~"node_down|partition|replicas_missing"})
        for: 1m
        annotations:
          summary: "{{ $labels.kind }}: {{ $labels.subject }}"

      - alert: StellarHighErrorRate
        expr: |
          sum by (app) (rate(stellar_http_requests_total{code="5xx"}[5m]))
            / sum by (app) (rate(stellar_http_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.app }} fail."

      - alert: StellarMemoryNearLimit
        expr: container_memory_working_set_bytes{job="stellar"} / (container_spec_memory_limit_bytes{job="stellar"} > 0) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name }} uses {{ $value | humanizePercentage }} of its memory limit."
