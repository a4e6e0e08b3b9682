# Scrapes the nodes of a cluster. Each node serves metrics at /metrics on its API port.
global:
  scrape_interval: 15s
  # Put docs/runbook.md, or its page in the built manual, where a pager can open it. Every alert then links to its section.
  # external_labels:
  #   portcullis_runbook: URL

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: portcullis
    static_configs:
      - targets: ["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"]
    # With mTLS, run `portcullis pki issue --dir pki system prometheus` and grant the role `monitor`. All three settings name the same file,
    # which contains the key, the certificate and the CA certificate.
    # scheme: https
    # tls_config:
    #   cert_file: system-prometheus.pem
    #   key_file: system-prometheus.pem
    #   ca_file: system-prometheus.pem

  # Under systemd, the gateways serve metrics on loopback, without TLS. For another address, set `metrics` in their files.
  # List exactly the gateways that you run: each listed one that does not respond raises an alert.
  - job_name: portcullis-scanner
    static_configs:
      - targets: ["127.0.0.1:7491"]
  - job_name: portcullis-edi
    static_configs:
      # With a document folder or EDI partners, enter "127.0.0.1:7492".
      - targets: []
