# promtool test rules alerts.test.yml: a healthy port raises no alert, and each alert fires only for its own cause.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'up{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'up{instance="b:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_raft_term{instance="a:7401",job="portcullis"}', values: '3x400' }
      - { series: 'portcullis_commit_stage_seconds_total{stage="agree",instance="a:7401",job="portcullis"}', values: '0+0.6x400' }
      - { series: 'portcullis_commit_stages_total{stage="agree",instance="a:7401",job="portcullis"}', values: '0+60x400' }
      - { series: 'rpc_server_call_duration_seconds_count{rpc_response_status_code="OK",instance="a:7401",job="portcullis"}', values: '0+100x400' }
      - { series: 'rpc_server_call_duration_seconds_count{rpc_response_status_code="NOT_FOUND",instance="a:7401",job="portcullis"}', values: '0+50x400' }
      - { series: 'portcullis_lane_state{terminal="T1",lane="3",state="unserved",instance="a:7401",job="portcullis"}', values: '0x400' }
      - { series: 'portcullis_terminal_oldest_queued_seconds{terminal="T1",instance="a:7401",job="portcullis"}', values: '600x400' }
      - { series: 'portcullis_clock_error_seconds{instance="a:7401",job="portcullis"}', values: '-0.02x400' }
      - { series: 'portcullis_disk_free_bytes{instance="a:7401",job="portcullis"}', values: '500e9x400' }
      - { series: 'portcullis_disk_bytes{instance="a:7401",job="portcullis"}', values: '1000e9x400' }
      - { series: 'portcullis_readings_alone{instance="a:7401",job="portcullis"}', values: '0x400' }
      - { series: 'portcullis_readings_missing{instance="a:7401",job="portcullis"}', values: '0x400' }
      - { series: 'portcullis_readings_lost{instance="a:7401",job="portcullis"}', values: '0x400' }
      - { series: 'portcullis_certificate_end_seconds{instance="a:7401",job="portcullis"}', values: '5e6x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3h
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1 0x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisNoLeader",alertstate="firing",severity="critical"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'up{instance="a:7401",job="portcullis"}', values: '1 0x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisNodeDown",alertstate="firing",severity="warning",instance="a:7401",job="portcullis"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_raft_term{instance="a:7401",job="portcullis"}', values: '1 2 2 3 4 4 5 5x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 12m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisLeaderChanges",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_commit_stage_seconds_total{stage="agree",instance="a:7401",job="portcullis"}', values: '0+30x400' }
      - { series: 'portcullis_commit_stages_total{stage="agree",instance="a:7401",job="portcullis"}', values: '0+60x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 12m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisCommitsSlow",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'rpc_server_call_duration_seconds_count{rpc_response_status_code="OK",instance="a:7401",job="portcullis"}', values: '0+90x400' }
      - { series: 'rpc_server_call_duration_seconds_count{rpc_response_status_code="UNAVAILABLE",instance="a:7401",job="portcullis"}', values: '0+10x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 12m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisCallsFail",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_lane_state{terminal="T1",lane="3",state="unserved",instance="a:7401",job="portcullis"}', values: '0 1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisLaneUnserved",terminal="T1",lane="3",alertstate="firing",severity="critical"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="exit",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisContainerLeft",alertstate="firing",severity="critical"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="alone",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisDecidedAlone",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="radiation",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisRadiation",alertstate="firing",severity="critical"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="late",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisLateFinding",alertstate="firing",severity="critical"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="transit",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisTransitOverdue",alertstate="firing",severity="critical"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="collector",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisCollector",alertstate="firing",severity="critical"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="scan",instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_terminal_alarms{terminal="T1",lane="3",device="north",about="scanner",instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_terminal_alarms{terminal="T1",lane="3",device="north",about="record",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisSuspiciousScan",alertstate="firing",severity="critical"}', value: 1 }
          - { labels: 'ALERTS{alertname="PortcullisScannerQuiet",terminal="T1",lane="3",device="north",alertstate="firing",severity="warning"}', value: 1 }
          - { labels: 'ALERTS{alertname="PortcullisScanUnreadable",terminal="T1",lane="3",device="north",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="image-review",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 17m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisImageReview",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_terminal_alarms{terminal="T1",about="refused",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisDocumentRefused",terminal="T1",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_terminal_alarms{terminal="T1",about="undelivered",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisHoldUndelivered",terminal="T1",alertstate="firing",severity="critical"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="recovery",instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_releases_frozen{instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisReleasesFrozen",alertstate="firing",severity="critical"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="recovery",instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_releases_frozen{instance="a:7401",job="portcullis"}', values: '0x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisRecoveryUnchecked",alertstate="firing",severity="critical"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="selection",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisSelectionStalled",alertstate="firing",severity="critical"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="manifest",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisManifestOverdue",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="storage",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisStorageOverdue",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="list",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisWatchListStale",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="partner",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisPartnerNotChecked",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="webhook",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisWebhookStalled",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="draw",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisDrawChanged",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_algorithm_up{model="m",version="1",instance="a:7401",job="portcullis"}', values: '0x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisAlgorithmDown",alertstate="firing",model="m",severity="warning",version="1"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="rollout",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisRollout",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="fairness",instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisFairness",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_terminal_oldest_queued_seconds{terminal="T1",instance="a:7401",job="portcullis"}', values: '9000x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 15m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisQueueOld",terminal="T1",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_alarms{about="drift",instance="a:7401",job="portcullis"}', values: '2x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 40m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisDrift",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_clock_error_seconds{instance="a:7401",job="portcullis"}', values: '-9x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisClockOff",alertstate="firing",severity="critical",instance="a:7401",job="portcullis"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_disk_free_bytes{instance="a:7401",job="portcullis"}', values: '5e9x400' }
      - { series: 'portcullis_disk_bytes{instance="a:7401",job="portcullis"}', values: '100e9x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 8m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisDiskFull",alertstate="firing",severity="warning",instance="a:7401",job="portcullis"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'up{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'up{instance="b:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_readings_alone{instance="a:7401",job="portcullis"}', values: '7x400' }
      - { series: 'portcullis_readings_missing{instance="a:7401",job="portcullis"}', values: '0x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 40m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisReadingsAtRisk",alertstate="firing",severity="warning"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_readings_lost{instance="a:7401",job="portcullis"}', values: '1x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 2m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisReadingsLost",alertstate="firing",severity="critical"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_personal_records_missing{instance="a:7401",job="portcullis"}', values: '37x400' }
      - { series: 'portcullis_store_faulty{instance="a:7401",job="portcullis",store="personal"}', values: '1x400' }
      - { series: 'portcullis_personal_records_lost{instance="a:7401",job="portcullis"}', values: '3x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 40m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisStoreFaulty",alertstate="firing",severity="critical",instance="a:7401",job="portcullis",store="personal"}', value: 1 }
          - { labels: 'ALERTS{alertname="PortcullisPersonalDataLost",alertstate="firing",severity="critical"}', value: 1 }
          - { labels: 'ALERTS{alertname="PortcullisPersonalDataMissing",alertstate="firing",severity="warning",instance="a:7401",job="portcullis"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_certificate_end_seconds{instance="a:7401",job="portcullis"}', values: '100000x400' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 70m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisCertificateEnds",alertstate="firing",severity="warning",instance="a:7401",job="portcullis"}', value: 1 }
  - interval: 1m
    input_series:
      - { series: 'portcullis_raft_has_leader{instance="a:7401",job="portcullis"}', values: '1x400' }
      - { series: 'portcullis_drill{drill="leader-lost",instance="a:7401",job="portcullis"}', values: '1 1 stale' }
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 1m
        exp_samples:
          - { labels: 'ALERTS{alertname="PortcullisDrill",alertstate="firing",severity="info",drill="leader-lost"}', value: 1 }
      - expr: ALERTS{alertstate="firing"}
        eval_time: 3m
  - interval: 5m
    input_series:
      - series: 'portcullis_ready{instance="a"}'
        values: '1 0 0'
    alert_rule_test:
      - eval_time: 4m
        alertname: PortcullisNodeNotReady
        exp_alerts: []
      - eval_time: 8m
        alertname: PortcullisNodeNotReady
        exp_alerts:
          - exp_labels: { severity: warning, instance: "a" }
            exp_annotations:
              summary: "A node is running but not ready: a"
              description: "It is partitioned from the other nodes, is lagging, or has an invalid certificate."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullisnodenotready
  - interval: 5m
    input_series:
      - series: 'portcullis_peer_answers{instance="a",peer="3"}'
        values: '1 0 0'
      - series: 'portcullis_peer_answers{instance="b",peer="3"}'
        values: '1 1 1'
    alert_rule_test:
      - eval_time: 4m
        alertname: PortcullisPartition
        exp_alerts: []
      - eval_time: 8m
        alertname: PortcullisPartition
        exp_alerts:
          - exp_labels: { severity: warning, peer: "3" }
            exp_annotations:
              summary: "Node 3 does not respond to a peer"
              description: "The node is down, or there is a network partition."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullispartition
  - interval: 5m
    input_series:
      - series: 'portcullis_backup_timestamp_seconds{instance="a"}'
        values: '60x400'
      - series: 'portcullis_backup_timestamp_seconds{instance="b"}'
        values: '0x400'
    alert_rule_test:
      - eval_time: 25h
        alertname: PortcullisBackupOld
        exp_alerts: []
      - eval_time: 27h
        alertname: PortcullisBackupOld
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "There is no recent backup"
              description: "No node has completed a successful backup in the last 26 hours."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullisbackupold
  - interval: 5m
    input_series:
      - series: 'portcullis_backup_timestamp_seconds'
        values: '0x400'
      - series: 'portcullis_uptime_seconds'
        values: '0+300x400'
    alert_rule_test:
      - eval_time: 25h
        alertname: PortcullisBackupOld
        exp_alerts: []
      - eval_time: 27h
        alertname: PortcullisBackupOld
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "There is no recent backup"
              description: "No node has completed a successful backup in the last 26 hours."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullisbackupold
  - interval: 5m
    input_series:
      - series: 'portcullis_restore_test_failed{instance="a"}'
        values: '0x6 1x6'
    alert_rule_test:
      - eval_time: 30m
        alertname: PortcullisRestoreTestFailed
        exp_alerts: []
      - eval_time: 1h
        alertname: PortcullisRestoreTestFailed
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations:
              summary: "A test restore failed: a"
              description: "The newest backup of this node is damaged or incomplete, or could not be read."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullisrestoretestfailed
  - interval: 5m
    input_series:
      - series: 'portcullis_restore_test_timestamp_seconds'
        values: '0x12'
      - series: 'portcullis_uptime_seconds'
        values: '689400+300x12'
    alert_rule_test:
      - eval_time: 30m
        alertname: PortcullisRestoreTestOld
        exp_alerts: []
      - eval_time: 1h
        alertname: PortcullisRestoreTestOld
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "There is no recent test restore"
              description: "No test restore has passed in the last 8 days."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullisrestoretestold
  - interval: 5m
    input_series:
      - series: 'portcullis_archive_failing'
        values: '0 1x4'
    alert_rule_test:
      - eval_time: 10m
        alertname: PortcullisArchiveFailing
        exp_alerts: []
      - eval_time: 20m
        alertname: PortcullisArchiveFailing
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "Uploads to the archive are failing"
              description: "Readings stay on the nodes' disks, which will fill up."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullisarchivefailing
  - interval: 5m
    input_series:
      - series: 'portcullis_client_certificate_start_seconds{name="system/tos-1"}'
        values: '0x50'
      - series: 'portcullis_client_certificate_end_seconds{name="system/tos-1"}'
        values: '14400x50'
    alert_rule_test:
      - eval_time: 2h
        alertname: PortcullisClientCertificateEnds
        exp_alerts: []
      - eval_time: 200m
        alertname: PortcullisClientCertificateEnds
        exp_alerts:
          - exp_labels: { severity: warning, name: "system/tos-1" }
            exp_annotations:
              summary: "The certificate of system/tos-1 expires soon"
              description: "After it expires, the nodes will reject this client."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullisclientcertificateends
  - interval: 5m
    input_series:
      - series: 'portcullis_crl_rejected{instance="a"}'
        values: '0 0 1x10'
    alert_rule_test:
      - eval_time: 9m
        alertname: PortcullisRevocationListRejected
        exp_alerts: []
      - eval_time: 30m
        alertname: PortcullisRevocationListRejected
        exp_alerts:
          - exp_labels: { severity: critical, instance: "a" }
            exp_annotations:
              summary: "A revocation list was rejected: a"
              description: "The previous lists stay in force, but this node may miss new revocations."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullisrevocationlistrejected
  - interval: 5m
    input_series:
      - series: 'portcullis_crl_this_update_seconds{instance="a"}'
        values: '100x12'
      - series: 'portcullis_crl_this_update_seconds{instance="b"}'
        values: '100 200x11'
    alert_rule_test:
      - eval_time: 9m
        alertname: PortcullisRevocationListBehind
        exp_alerts: []
      - eval_time: 30m
        alertname: PortcullisRevocationListBehind
        exp_alerts:
          - exp_labels: { severity: warning, instance: "a" }
            exp_annotations:
              summary: "Another node has a newer revocation list: a"
              description: "This node may accept certificates that the others refuse."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullisrevocationlistbehind
  - interval: 5m
    input_series:
      - series: 'portcullis_crl_next_update_seconds{instance="a"}'
        values: '3600x50'
    alert_rule_test:
      - eval_time: 90m
        alertname: PortcullisRevocationListStale
        exp_alerts: []
      - eval_time: 150m
        alertname: PortcullisRevocationListStale
        exp_alerts:
          - exp_labels: { severity: warning, instance: "a" }
            exp_annotations:
              summary: "A revocation list is out of date: a"
              description: "This node still accepts certificates that were revoked after the list was issued."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullisrevocationliststale
  - interval: 5m
    input_series:
      - series: 'portcullis_alarms{about="security"}'
        values: '0 1'
    alert_rule_test:
      - eval_time: 4m
        alertname: PortcullisSecurity
        exp_alerts: []
      - eval_time: 6m
        alertname: PortcullisSecurity
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations:
              summary: "Possible attack or misuse"
              description: "Repeated authentication failures, denied calls, forged readings or bulk reads."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullissecurity
  - interval: 1m
    input_series:
      - series: 'portcullis_task_panics_total{instance="a",task="retention"}'
        values: '0x20 1x30'
      - series: 'portcullis_projection_lag_entries{instance="a",task="traces"}'
        values: '0 5000 0x28 500x20'
    alert_rule_test:
      - eval_time: 10m
        alertname: PortcullisTaskFailing
        exp_alerts: []
      - eval_time: 22m
        alertname: PortcullisTaskFailing
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, task: retention }
            exp_annotations:
              summary: "The background task retention is failing: a"
              description: "It has panicked, keeps failing, or cannot keep up with the decision log."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullistaskfailing
      - eval_time: 45m
        alertname: PortcullisTaskFailing
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, task: traces }
            exp_annotations:
              summary: "The background task traces is failing: a"
              description: "It has panicked, keeps failing, or cannot keep up with the decision log."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullistaskfailing
  - interval: 1m
    input_series:
      - series: 'portcullis_task_errors_total{instance="a",task="search-index"}'
        values: '0 3x15 3+6x10'
    alert_rule_test:
      - eval_time: 10m
        alertname: PortcullisTaskFailing
        exp_alerts: []
      - eval_time: 25m
        alertname: PortcullisTaskFailing
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, task: search-index }
            exp_annotations:
              summary: "The background task search-index is failing: a"
              description: "It has panicked, keeps failing, or cannot keep up with the decision log."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullistaskfailing
  - interval: 1m
    input_series:
      - series: 'portcullis_standby_lag_seconds{instance="a",standby="4",data="readings"}'
        values: '1x10 61+60x10'
    alert_rule_test:
      - eval_time: 10m
        alertname: PortcullisStandbyLagging
        exp_alerts: []
      - eval_time: 18m
        alertname: PortcullisStandbyLagging
        exp_alerts:
          - exp_labels: { severity: warning, standby: "4" }
            exp_annotations:
              summary: "The standby node-4 is lagging or down"
              description: "Losing the main site now would lose more than 30 seconds of data."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullisstandbylagging
  - interval: 5m
    input_series:
      - series: 'portcullis_backup_off_site_timestamp_seconds{instance="a"}'
        values: '0x400'
      - series: 'portcullis_standby_off_site{instance="a",standby="4"}'
        values: '1x340 0x60'
    alert_rule_test:
      - eval_time: 28h
        alertname: PortcullisNoOffSiteCopy
        exp_alerts: []
      - eval_time: 30h
        alertname: PortcullisNoOffSiteCopy
        exp_alerts:
          - exp_labels: { severity: warning }
            exp_annotations:
              summary: "No copy of the data is off site"
              description: "There is no standby in a zone of its own, and no off-site backup from the last 26 hours."
              runbook_url: file:///usr/share/doc/portcullis/docs/runbook.md#portcullisnooffsitecopy
  - interval: 1m
    input_series:
      - { series: 'up{job="portcullis-scanner"}', values: '1x20 0x40' }
      - { series: 'up{job="portcullis-edi"}', values: '1x20 0x40' }
    promql_expr_test:
      - expr: count(ALERTS{alertname="PortcullisGatewayDown",alertstate="firing"})
        eval_time: 20m
      - expr: count(ALERTS{alertname="PortcullisGatewayDown",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{}', value: 2 }]
  - interval: 1m
    input_series:
      - { series: 'portcullis_gateway_failing{scanner="north"}', values: '0x20 1x40' }
      - { series: 'portcullis_edi_inbox_failing{partner="quay"}', values: '0x20 1x40' }
      - { series: 'portcullis_edi_statuses_failing{job="portcullis-edi"}', values: '0x20 1x40' }
    promql_expr_test:
      - expr: count(ALERTS{alertname="PortcullisGatewayFailing",alertstate="firing"})
        eval_time: 20m
      - expr: count(ALERTS{alertname="PortcullisGatewayFailing",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{}', value: 3 }]
  - interval: 1m
    input_series:
      - { series: 'portcullis_gateway_last_listing_timestamp_seconds{scanner="north"}', values: '0+60x20 1200x40' }
      - { series: 'portcullis_edi_last_sync_timestamp_seconds{job="portcullis-edi"}', values: '0+60x20 1200x40' }
    promql_expr_test:
      - expr: count(ALERTS{alertname="PortcullisGatewayStalled",alertstate="firing"})
        eval_time: 20m
      - expr: count(ALERTS{alertname="PortcullisGatewayStalled",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{}', value: 2 }]
  - interval: 1m
    input_series:
      - { series: 'portcullis_gateway_refused_nodes{scanner="north"}', values: '0x20 1x40' }
      - { series: 'portcullis_edi_refused_nodes{job="portcullis-edi"}', values: '0x20 1x40' }
    promql_expr_test:
      - expr: count(ALERTS{alertname="PortcullisGatewayRefusesNodes",alertstate="firing"})
        eval_time: 20m
      - expr: count(ALERTS{alertname="PortcullisGatewayRefusesNodes",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{}', value: 2 }]
  - interval: 1m
    input_series:
      - { series: 'portcullis_image_review_oldest_seconds{}', values: '0+60x60' }
    promql_expr_test:
      - expr: count(ALERTS{alertname="PortcullisReadingBacklog",alertstate="firing"})
        eval_time: 20m
      - expr: count(ALERTS{alertname="PortcullisReadingBacklog",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{}', value: 1 }]
  - interval: 1m
    input_series:
      - { series: 'portcullis_alarms{about="backup"}', values: '0x20 1x40' }
    promql_expr_test:
      - expr: count(ALERTS{alertname="PortcullisBackupFailed",alertstate="firing"})
        eval_time: 20m
      - expr: count(ALERTS{alertname="PortcullisBackupFailed",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{}', value: 1 }]
  # Lane 3 loses its X-ray at the peak. Lane 4 and T2 are healthy, although node b has a stale view of lane 4.
  - interval: 1m
    external_labels: { portcullis_runbook: "https://manual.example/runbook.html" }
    input_series:
      - { series: 'portcullis_device_down{terminal="T1",lane="3",device="xray-3",instance="a"}', values: '0 1x20' }
      - { series: 'portcullis_device_down{terminal="T1",lane="3",device="xray-3",instance="b"}', values: '0 1x20' }
      - { series: 'portcullis_device_down{terminal="T1",lane="4",device="xray-4",instance="a"}', values: '0x21' }
      - { series: 'portcullis_device_down{terminal="T1",lane="4",device="xray-4",instance="b"}', values: '1x21' }
      - { series: 'portcullis_terminal_alarms{terminal="T1",lane="3",about="unable",instance="a"}', values: '_ 1x20' }
      - { series: 'portcullis_terminal_deadlines_endangered{terminal="T1",instance="a"}', values: '0 40x20' }
      - { series: 'portcullis_terminal_deadlines_endangered{terminal="T2",instance="a"}', values: '0x21' }
    alert_rule_test:
      - eval_time: 10m
        alertname: PortcullisDeviceDown
        exp_alerts: []
      - eval_time: 12m
        alertname: PortcullisDeviceDown
        exp_alerts:
          - exp_labels: { severity: warning, terminal: T1, lane: "3", device: xray-3 }
            exp_annotations:
              summary: "xray-3 is down at T1, lane 3"
              description: "Containers wait for its checks, or pass without them."
              runbook_url: https://manual.example/runbook.html#portcullisdevicedown
      - eval_time: 3m
        alertname: PortcullisLaneUnable
        exp_alerts:
          - exp_labels: { severity: warning, terminal: T1, lane: "3" }
            exp_annotations:
              summary: "Lane 3 at T1 cannot take work"
              description: "It is open, and containers wait. `portcullis lane ls` gives the cause."
              runbook_url: https://manual.example/runbook.html#portcullislaneunable
      - eval_time: 7m
        alertname: PortcullisDeadlinesEndangered
        exp_alerts:
          - exp_labels: { severity: warning, terminal: T1 }
            exp_annotations:
              summary: "T1 will miss deadlines"
              description: "Deadlines of the next 24 hours that its lanes cannot meet: 40."
              runbook_url: https://manual.example/runbook.html#portcullisdeadlinesendangered
