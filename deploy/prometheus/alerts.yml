# What wants an answer. Each alert has a section in docs/runbook.md; alerts.test.yml says when it fires.
groups:
  - name: portcullis
    rules:
      - alert: PortcullisNoLeader
        expr: max(portcullis_raft_has_leader) == 0 or absent(portcullis_raft_has_leader)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The cluster decides nothing"
          description: "No node knows a leader. No container is released until a majority of the nodes works again."
          runbook_url: docs/runbook.md#portcullisnoleader
      - alert: PortcullisNodeDown
        expr: up{job="portcullis"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "A node does not answer: {{ $labels.instance }}"
          description: "The others carry its work. Another loss may stop the port."
          runbook_url: docs/runbook.md#portcullisnodedown
      - alert: PortcullisNodeNotReady
        expr: portcullis_ready == 0 or portcullis_has_quorum == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A node runs and cannot serve: {{ $labels.instance }}"
          description: "It is partitioned from the others, lags, or has an invalid certificate."
          runbook_url: docs/runbook.md#portcullisnodenotready
      - alert: PortcullisPartition
        expr: min by (peer) (portcullis_peer_answers) == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.peer }} does not answer another node"
          description: "It is down, or the network between them is."
          runbook_url: docs/runbook.md#portcullispartition
      - alert: PortcullisLeaderChanges
        expr: max(changes(portcullis_raft_term[15m])) >= 4
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "The leader changes again and again"
          description: "{{ $value }} elections in a quarter of an hour: slow disks, slow networks or clocks."
          runbook_url: docs/runbook.md#portcullisleaderchanges
      - alert: PortcullisCommitsSlow
        expr: max(rate(portcullis_commit_stage_seconds_total{stage="agree"}[5m]) / (rate(portcullis_commit_stages_total{stage="agree"}[5m]) > 0)) > 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Writes take long"
          description: "The nodes need {{ $value | humanizeDuration }} on average to agree on an entry."
          runbook_url: docs/runbook.md#portculliscommitsslow
      - alert: PortcullisCallsFail
        expr: sum(rate(rpc_server_call_duration_seconds_count{rpc_response_status_code=~"UNKNOWN|INTERNAL|UNAVAILABLE|DEADLINE_EXCEEDED|DATA_LOSS"}[5m])) / sum(rate(rpc_server_call_duration_seconds_count[5m])) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Calls fail"
          description: "{{ $value | humanizePercentage }} of all calls are not answered as they should be."
          runbook_url: docs/runbook.md#portculliscallsfail
      - alert: PortcullisLaneUnserved
        expr: max(portcullis_lanes{state="unserved"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "An open lane stands still"
          description: "No node runs {{ $value }} of the open lanes."
          runbook_url: docs/runbook.md#portcullislaneunserved
      - alert: PortcullisContainerLeft
        expr: max(portcullis_alarms{about="exit"}) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "A container left that was not free to"
          description: "{{ $value }} containers went through a gate without a release."
          runbook_url: docs/runbook.md#portculliscontainerleft
      - alert: PortcullisDecidedAlone
        expr: max(portcullis_alarms{about="alone"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "An officer decided alone what takes two"
          description: "{{ $value }} such decisions have not been looked at yet."
          runbook_url: docs/runbook.md#portcullisdecidedalone
      - alert: PortcullisQueueOld
        expr: max(portcullis_oldest_queued_seconds) > 7200
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Containers wait long for a lane"
          description: "The oldest waits for {{ $value | humanizeDuration }}."
          runbook_url: docs/runbook.md#portcullisqueueold
      - alert: PortcullisDrift
        expr: max(portcullis_alarms{about="drift"}) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Detectors or cargo differ from what the policy was learned from"
          description: "{{ $value }} drift charts stand at alarm."
          runbook_url: docs/runbook.md#portcullisdrift
      - alert: PortcullisClockOff
        expr: abs(portcullis_clock_error_seconds) > 2
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The clock of a node is wrong: {{ $labels.instance }}"
          description: "It is {{ $value }} s off the others. The node does not lead until that is mended."
          runbook_url: docs/runbook.md#portcullisclockoff
      - alert: PortcullisDiskFull
        expr: portcullis_disk_free_bytes / portcullis_disk_bytes < 0.1 and portcullis_disk_free_bytes < 20e9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A disk is nearly full: {{ $labels.instance }}"
          description: "{{ $value | humanizePercentage }} of it is free."
          runbook_url: docs/runbook.md#portcullisdiskfull
      - alert: PortcullisReadingsAtRisk
        expr: max(portcullis_readings_alone + portcullis_readings_missing) > 0 and on() count(up{job="portcullis"} == 1) > 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Raw readings are on one disk alone"
          description: "{{ $value }} readings would be lost with one more disk."
          runbook_url: docs/runbook.md#portcullisreadingsatrisk
      - alert: PortcullisReadingsLost
        expr: sum(portcullis_readings_lost) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Raw readings are lost"
          description: "{{ $value }} readings that decisions rest on are on no node any more."
          runbook_url: docs/runbook.md#portcullisreadingslost
      - alert: PortcullisCertificateEnds
        expr: portcullis_certificate_end_seconds - time() < 7 * 86400 unless portcullis_certificate_end_seconds - time() > (portcullis_certificate_end_seconds - portcullis_certificate_start_seconds) / 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A certificate ends soon: {{ $labels.instance }}"
          description: "It ends in {{ $value | humanizeDuration }}. Then the other nodes do not speak to this one."
          runbook_url: docs/runbook.md#portculliscertificateends
      - alert: PortcullisClientCertificateEnds
        expr: max by (name) (portcullis_client_certificate_end_seconds) - time() < 7 * 86400 unless max by (name) (portcullis_client_certificate_end_seconds) - time() > max by (name) (portcullis_client_certificate_end_seconds - portcullis_client_certificate_start_seconds) / 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.name }} expires soon"
          description: "Then the nodes refuse this client."
          runbook_url: docs/runbook.md#portcullisclientcertificateends
      - alert: PortcullisRevocationListStale
        expr: portcullis_crl_next_update_seconds < time()
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A revocation list is out of date: {{ $labels.instance }}"
          description: "Certificates that were revoked since still work there."
          runbook_url: docs/runbook.md#portcullisrevocationliststale
      - alert: PortcullisBackupOld
        expr: time() - max(portcullis_backup_timestamp_seconds) > 26 * 3600 and on() max(portcullis_uptime_seconds) > 26 * 3600 or time() - (max(portcullis_backup_timestamp_seconds) > 0) > 26 * 3600
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "There is no recent backup"
          description: "No node was backed up without error in the last 26 hours."
          runbook_url: docs/runbook.md#portcullisbackupold
      - alert: PortcullisArchiveFailing
        expr: max(portcullis_archive_failing) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The archive takes no readings"
          description: "They stay on the nodes' disks, which fill up."
          runbook_url: docs/runbook.md#portcullisarchivefailing
      - alert: PortcullisTaskFailing
        expr: increase(portcullis_task_panics_total[10m]) > 0 or min_over_time(portcullis_projection_lag_entries[10m]) > 100
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "The background task {{ $labels.task }} fails: {{ $labels.instance }}"
          description: "It has panicked, or cannot keep up with the decision log."
          runbook_url: docs/runbook.md#portcullistaskfailing
      - alert: PortcullisSecurity
        expr: max(portcullis_alarms{about="security"}) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Signs of an attack or of misuse"
          description: "Repeated authentication failures, denied calls, forged readings or bulk reads."
          runbook_url: docs/runbook.md#portcullissecurity
      - alert: PortcullisDrill
        expr: max by (drill) (portcullis_drill) > 0
        for: 0m
        labels:
          severity: info
        annotations:
          summary: "A drill is under way: {{ $labels.drill }}"
          description: "What other alerts say of nodes may be on purpose. None of them is silenced."
          runbook_url: docs/runbook.md#portcullisdrill
