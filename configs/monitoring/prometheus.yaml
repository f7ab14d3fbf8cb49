# Scrapes the three nodes of configs/cluster-n*.yaml:
#   prometheus --config.file configs/monitoring/prometheus.yaml
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yaml]

scrape_configs:
  - job_name: ssmr
    # If the nodes have certificates:
    # scheme: https
    # tls_config: {ca_file: /etc/ssmr/certs/ca.crt}
    static_configs:
      - targets: ["127.0.0.1:8433", "127.0.0.1:8434", "127.0.0.1:8435"]
