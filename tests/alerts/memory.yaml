# Tests for `promtool test rules`: which alerts fire while a backlog grows.
rule_files: [../../packaging/monitoring/alerts.yaml]
evaluation_interval: 1m

tests:
  - name: the warning comes before the refusals, and names the largest queue
    interval: 1m
    input_series:
      - { series: 'zonemq_memory_capacity_bytes{job="a", instance="n1"}', values: 100x30 }
      - { series: 'zonemq_memory_used_bytes{job="a", instance="n1"}', values: 60+1x30 }
      - { series: 'zonemq_memory_refuses_sends{job="a", instance="n1"}', values: 0x19 1x10 }
      - { series: 'zonemq_messages{job="a", instance="n1", queue="audit"}', values: _x5 50x25 }
      - { series: 'zonemq_messages{job="a", instance="n1", queue="mail"}', values: _x5 9x25 }
    alert_rule_test:
      - { alertname: ZonemqMemoryFillsUp, eval_time: 4m }
      - alertname: ZonemqMemoryFillsUp
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: ticket, job: a, instance: n1 }
            exp_annotations:
              summary: "Messages take 65% of the memory that n1 has for them. Largest queues: audit mail"
              action: "From 80%, sends to the largest queues are refused, or slowed down while they are being consumed. Consume or purge them, or restart the nodes with a larger memory budget."
    promql_expr_test:
      - { expr: &pages 'count by (alertname) (ALERTS{alertstate="firing", severity="page"})', eval_time: 19m }
      - { expr: *pages, eval_time: 20m, exp_samples: [{ labels: '{alertname="ZonemqMemoryIsFull"}', value: 1 }] }
