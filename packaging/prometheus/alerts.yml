# The leading master counts the problems that `proffer status` lists. The first two rules raise one alert per
# kind of problem. The other two cover failures that the leader cannot report.
groups:
  - name: proffer
    rules:
      # max_over_time keeps an alert firing while the leader changes.
      - alert: ProfferCriticalProblem
        expr: max without (instance) (max_over_time(proffer_problems{severity="critical"}[1m])) > 0
        annotations:
          summary: "Proffer has a critical problem: {{ $labels.kind }}"
          description: "Problems of this kind: {{ $value }}. Run `proffer status` for the reasons and the commands that fix them."

      - alert: ProfferWarning
        expr: max without (instance) (max_over_time(proffer_problems{severity="warning"}[1m])) > 0
        for: 10m
        annotations:
          summary: "Proffer needs attention: {{ $labels.kind }}"
          description: "Problems of this kind: {{ $value }}. Run `proffer status` for the reasons and the commands that fix them."

      - alert: ProfferNoLeader
        expr: max without (instance) (proffer_master_leads) == 0 or absent(proffer_master_leads)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Proffer has no leading master
          description: Tasks keep running, but no task starts and no problem is reported. Check the masters and ZooKeeper.

      - alert: ProfferTargetDown
        expr: up{job=~"proffer.*"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Prometheus cannot scrape {{ $labels.instance }}"
          description: The server is down or unreachable, or it refuses the token. Prometheus's list of targets shows the error.
