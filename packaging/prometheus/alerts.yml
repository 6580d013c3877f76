# The leading master counts the problems that `proffer status` lists. The first two rules raise one alert per
# kind of problem. The others also work when the leader cannot report the failure.
groups:
  - name: proffer
    rules:
      # max_over_time keeps an alert firing while the leader changes.
      - alert: ProfferCriticalProblem
        expr: max without (instance) (max_over_time(proffer_problems{severity="critical"}[1m])) > 0
        annotations:
          summary: "Proffer has a critical problem: {{ $labels.kind }}"
          description: >-
            Problems of this kind: {{ $value }}.
            {{- $match := printf "kind=%q,severity=%q" $labels.kind $labels.severity }}
            {{- with printf "max by (subject) (max_over_time(proffer_problem_subject{%s}[1m]))" $match | query | sortByLabel "subject" }}
            They concern {{ range $index, $found := . }}{{ if $index }}, {{ end }}{{ $found.Labels.subject }}{{ end }}.
            {{- end }}
            Run `proffer status` for the reasons and the commands that fix them.

      - alert: ProfferWarning
        expr: max without (instance) (max_over_time(proffer_problems{severity="warning"}[1m])) > 0
        for: 10m
        annotations:
          summary: "Proffer needs attention: {{ $labels.kind }}"
          description: >-
            Problems of this kind: {{ $value }}.
            {{- $match := printf "kind=%q,severity=%q" $labels.kind $labels.severity }}
            {{- with printf "max by (subject) (max_over_time(proffer_problem_subject{%s}[1m]))" $match | query | sortByLabel "subject" }}
            They concern {{ range $index, $found := . }}{{ if $index }}, {{ end }}{{ $found.Labels.subject }}{{ end }}.
            {{- end }}
            Run `proffer status` for the reasons and the commands that fix them.

      - alert: ProfferSiteCertificateExpiring
        expr: (proffer_haproxy_gen_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A site certificate at {{ $labels.instance }} expires soon or has expired"
          description: Run `proffer status` to see which file it is, and replace the file.

      - alert: ProfferSiteCertificateBroken
        expr: proffer_haproxy_gen_certificates_broken > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "haproxy-gen at {{ $labels.instance }} cannot use a certificate file"
          description: HAProxy keeps the last good version until that expires. Run `proffer status` for the file and the reason.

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
