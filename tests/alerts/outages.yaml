# Tests for `promtool test rules`: which alerts fire when nodes stop responding, or vanish from service discovery.
# A series ends with `stale`, as it does when Prometheus fails to scrape its target or drops it.
rule_files: [../../packaging/monitoring/alerts.yaml]
evaluation_interval: 1m

tests:
  - name: no node of a job with any name responds, for two days
    interval: 1m
    input_series:
      - { series: 'up{job="orders", instance="n1"}', values: 1x9 0x2900 }
      - { series: 'up{job="orders", instance="n2"}', values: 1x9 0x2900 }
      - { series: 'zonemq_build_info{job="orders", instance="n1"}', values: 1x9 stale }
      - { series: 'zonemq_build_info{job="orders", instance="n2"}', values: 1x9 stale }
    promql_expr_test:
      - { expr: &firing 'count by (alertname, job) (ALERTS{alertstate="firing", severity="page"})', eval_time: 11m }
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - &gone { labels: '{alertname="ZonemqClusterIsGone", job="orders"}', value: 1 }
          - { labels: '{alertname="ZonemqNodeIsAway", job="orders"}', value: 2 }
      - { expr: *firing, eval_time: 2d, exp_samples: [*gone] }

  - name: all targets of one cluster vanish, and another cluster is healthy
    interval: 1m
    input_series:
      - { series: 'up{job="orders", instance="n1"}', values: 1x9 stale }
      - { series: 'zonemq_build_info{job="orders", instance="n1"}', values: 1x9 stale }
      - { series: 'up{job="billing", instance="n1"}', values: 1x1500 }
      - { series: 'zonemq_build_info{job="billing", instance="n1"}', values: 1x1500 }
    promql_expr_test:
      - { expr: *firing, eval_time: 12m, exp_samples: [*gone] }
      - { expr: *firing, eval_time: 24h, exp_samples: [*gone] }
      # The cluster may have been retired.
      - { expr: *firing, eval_time: 25h }

  - name: the cluster returns with a new address and a new release
    interval: 1m
    input_series:
      - { series: 'up{job="orders", instance="old"}', values: 1x9 0x9 stale }
      - { series: 'zonemq_build_info{job="orders", instance="old", version="1"}', values: 1x9 stale }
      - { series: 'up{job="orders", instance="new"}', values: _x25 1x10 }
      - { series: 'zonemq_build_info{job="orders", instance="new", version="2"}', values: _x25 1x10 }
    promql_expr_test:
      - { expr: *firing, eval_time: 24m, exp_samples: [*gone] }
      - { expr: *firing, eval_time: 25m }

  - name: one node of a job with any name has never responded
    interval: 1m
    input_series:
      - { series: 'up{job="orders", instance="n1"}', values: 1x10 }
      - { series: 'up{job="orders", instance="n2"}', values: 0x10 }
      - { series: 'zonemq_build_info{job="orders", instance="n1"}', values: 1x10 }
    promql_expr_test:
      - expr: ALERTS
        eval_time: 5m
        exp_samples:
          - labels: 'ALERTS{alertname="ZonemqNodeIsAway", alertstate="firing", severity="page", job="orders", instance="n2"}'
            value: 1

  - name: no node of the job zonemq has ever responded
    interval: 1m
    input_series:
      - { series: 'up{job="zonemq", instance="n1"}', values: 0x10 }
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="ZonemqClusterIsGone", job="zonemq"}', value: 1 }
          - { labels: '{alertname="ZonemqNodeIsAway", job="zonemq"}', value: 1 }

  - name: neither a short restart nor the outage of another program is reported
    interval: 1m
    input_series:
      - { series: 'up{job="orders", instance="n1"}', values: 1x4 0 0 1x10 }
      - { series: 'zonemq_build_info{job="orders", instance="n1"}', values: 1x4 stale _ 1x10 }
      - { series: 'up{job="postgres", instance="n1"}', values: 1x4 0x12 }
    promql_expr_test:
      - { expr: 'count_over_time(ALERTS{alertstate="firing"}[15m])', eval_time: 15m }
