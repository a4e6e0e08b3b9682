# Scrapes the nodes of a cluster. Each node serves metrics at /metrics on its API port.
global:
  scrape_interval: 15s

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

  # A gateway serves metrics, without TLS, at the address that `metrics` has in its file. Remove the job of one that you do not run.
  - job_name: portcullis-scanner
    static_configs:
      - targets: ["127.0.0.1:7411"]
  - job_name: portcullis-edi
    static_configs:
      - targets: ["127.0.0.1:7412"]
