# Scrapes a secured Proffer cluster. Replace the host names with yours. docs/operate/monitoring.md has the details.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  # The alerts and the dashboard expect a job whose name begins with "proffer".
  - job_name: proffer
    # Remove scheme, tls_config and authorization if the cluster is not secured.
    scheme: https
    tls_config:
      ca_file: proffer-ca.pem # proffer ca show > proffer-ca.pem
    authorization:
      credentials_file: proffer.token # proffer user add prometheus --may view --quiet > proffer.token
    # List standby instances too. Only the current leader reports the state of the cluster, its apps or its jobs.
    static_configs:
      - labels: {component: master}
        targets: ["master1:5050"]
      - labels: {component: agent}
        targets: ["agent1:5051"]
      - labels: {component: marathon}
        targets: ["master1:8080"]
      - labels: {component: batch}
        targets: ["master1:8081"]
      # - labels: {component: docker}
      #   targets: ["master1:8082"]
      - labels: {component: haproxy-gen}
        targets: ["balancer1:9092"]
      - labels: {component: dns}
        targets: ["balancer1:8123"]
