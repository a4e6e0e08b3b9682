# Scrapes the nodes of a cluster. Each has its figures at /metrics on its one port.
global:
  scrape_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: portcullis
    static_configs:
      - targets: ["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"]
    # With certificates: `portcullis pki issue --dir pki system prometheus`, and the role `monitor`. The same file three times, because it holds
    # key, certificate and authority.
    # scheme: https
    # tls_config:
    #   cert_file: system-prometheus.pem
    #   key_file: system-prometheus.pem
    #   ca_file: system-prometheus.pem
