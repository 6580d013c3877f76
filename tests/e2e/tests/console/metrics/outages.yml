# Outages that take minutes, for `promtool test rules`.
rule_files:
  - ../../../../../packaging/prometheus/alerts.yml
evaluation_interval: 15s
tests:
  - name: a change of leader neither raises an alert nor ends one
    interval: 15s
    input_series:
      - {series: 'proffer_master_leads{instance="a"}', values: 1 1 1 0x20}
      - {series: 'proffer_master_leads{instance="b"}', values: 0 0 0 0 0 1x20}
      - {series: 'proffer_problems{instance="a",kind="crash_loop",severity="critical"}', values: 1 1 1 stale}
      - {series: 'proffer_problems{instance="b",kind="crash_loop",severity="critical"}', values: _x5 1x20}
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[110s])
        eval_time: 2m
        exp_samples:
          - labels: '{alertname="ProfferCriticalProblem",alertstate="firing",kind="crash_loop",severity="critical"}'
            value: 8

  - name: an alert names the apps and machines
    interval: 15s
    input_series:
      - {series: 'proffer_problems{kind="crash_loop",severity="critical"}', values: 2x10}
      - {series: 'proffer_problem_subject{kind="crash_loop",severity="critical",subject="/shop/web"}', values: 1x10}
      - {series: 'proffer_problem_subject{kind="crash_loop",severity="critical",subject="/db"}', values: 1x10}
      - {series: 'proffer_problem_subject{kind="disk_full",severity="warning",subject="node1"}', values: 1x10}
    alert_rule_test:
      - alertname: ProfferCriticalProblem
        eval_time: 1m
        exp_alerts:
          - exp_labels: {kind: crash_loop, severity: critical}
            exp_annotations:
              summary: "Proffer has a critical problem: crash_loop"
              description: >-
                Problems of this kind: 2. They concern /db, /shop/web.
                Run `proffer status` for the reasons and the commands that fix them.

  - name: masters without a leader, a lasting warning and a target that is down
    interval: 15s
    input_series:
      - {series: 'proffer_master_leads{instance="a"}', values: 0x50}
      - {series: 'proffer_problems{kind="disk_full",severity="warning"}', values: 1x50}
      - {series: 'proffer_problems{kind="traffic",severity="warning"}', values: 0x50}
      - {series: 'up{job="proffer",instance="b"}', values: 0x50}
      - {series: 'up{job="other",instance="c"}', values: 0x50}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="ProfferNoLeader"}', value: 1}
          - {labels: '{alertname="ProfferWarning"}', value: 1}
          - {labels: '{alertname="ProfferTargetDown"}', value: 1}

  - name: site certificates that are missing, good, expiring and broken
    interval: 15s
    input_series:
      - {series: 'proffer_master_leads', values: 1x50}
      - {series: 'proffer_haproxy_gen_certificate_expiry_timestamp_seconds{instance="none"}', values: 0x50}
      - {series: 'proffer_haproxy_gen_certificate_expiry_timestamp_seconds{instance="good"}', values: 7776000x50}
      - {series: 'proffer_haproxy_gen_certificate_expiry_timestamp_seconds{instance="soon"}', values: 86400x50}
      - {series: 'proffer_haproxy_gen_certificates_broken{instance="good"}', values: 0x50}
      - {series: 'proffer_haproxy_gen_certificates_broken{instance="broken"}', values: 1x50}
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="ProfferSiteCertificateExpiring",instance="soon"}', value: 1}
          - {labels: '{alertname="ProfferSiteCertificateBroken",instance="broken"}', value: 1}

  - name: all masters are down
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="ProfferNoLeader"}', value: 1}
