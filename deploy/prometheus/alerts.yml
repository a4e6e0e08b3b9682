# Alerting rules. Each alert has a section in docs/runbook.md, and alerts.test.yml tests when it fires.
# The links lead to the URL in the external label `portcullis_runbook` (see prometheus.yml), or else to the Debian package's copy.
groups:
  - name: portcullis
    rules:
      - alert: PortcullisNoLeader
        expr: max(portcullis_raft_has_leader) == 0 or absent(portcullis_raft_has_leader)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The cluster has no leader"
          description: "No node reports a leader. No container is released until the quorum is restored."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisnoleader'
      - alert: PortcullisNodeDown
        expr: up{job="portcullis"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "A node is down or unreachable: {{ $labels.instance }}"
          description: "The other nodes take over its work. Another failure may stop the port."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisnodedown'
      - alert: PortcullisNodeNotReady
        expr: portcullis_ready == 0 or portcullis_has_quorum == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A node is running but not ready: {{ $labels.instance }}"
          description: "It is partitioned from the other nodes, is lagging, or has an invalid certificate."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisnodenotready'
      - alert: PortcullisPartition
        expr: min by (peer) (portcullis_peer_answers) == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Node {{ $labels.peer }} does not respond to a peer"
          description: "The node is down, or there is a network partition."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullispartition'
      - alert: PortcullisLeaderChanges
        expr: max(changes(portcullis_raft_term[15m])) >= 4
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "Frequent leader elections"
          description: "{{ $value }} elections in 15 minutes. Check for slow disks, a slow network or clock skew."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisleaderchanges'
      - alert: PortcullisCommitsSlow
        expr: max(rate(portcullis_commit_stage_seconds_total{stage="agree"}[5m]) / (rate(portcullis_commit_stages_total{stage="agree"}[5m]) > 0)) > 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Commit latency is high"
          description: "Replicating an entry to a quorum takes {{ $value | humanizeDuration }} on average."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portculliscommitsslow'
      - alert: PortcullisCallsFail
        expr: sum(rate(rpc_server_call_duration_seconds_count{rpc_response_status_code=~"UNKNOWN|INTERNAL|UNAVAILABLE|DEADLINE_EXCEEDED|DATA_LOSS"}[5m])) / sum(rate(rpc_server_call_duration_seconds_count[5m])) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The API error rate is high"
          description: "{{ $value | humanizePercentage }} of all calls fail with a server error or a timeout."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portculliscallsfail'
      - alert: PortcullisLaneUnserved
        expr: max by (terminal, lane) (portcullis_lane_state{state="unserved"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Lane {{ $labels.lane }} at {{ $labels.terminal }} is not running on any node"
          description: "The lane is open, so trucks may be waiting there."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullislaneunserved'
      - alert: PortcullisLaneUnable
        expr: max by (terminal, lane) (portcullis_terminal_alarms{about="unable"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "Lane {{ $labels.lane }} at {{ $labels.terminal }} cannot take work"
          description: "It is open, and containers wait. `portcullis lane ls` gives the cause."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullislaneunable'
      - alert: PortcullisDeviceDown
        expr: min by (terminal, lane, device) (portcullis_device_down) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.device }} is down at {{ $labels.terminal }}{{ with $labels.lane }}, lane {{ . }}{{ end }}"
          description: "Containers wait for its checks, or pass without them."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisdevicedown'
      - alert: PortcullisDeadlinesEndangered
        expr: max by (terminal) (portcullis_terminal_deadlines_endangered) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.terminal }} will miss deadlines"
          description: "Deadlines of the next 24 hours that its lanes cannot meet: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisdeadlinesendangered'
      - alert: PortcullisContainerLeft
        expr: max(portcullis_alarms{about="exit"}) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "A container left without clearance"
          description: "Containers that passed a gate without a release: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portculliscontainerleft'
      - alert: PortcullisRadiation
        expr: max(portcullis_alarms{about="radiation"}) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "A radiation portal has stopped a container"
          description: "Unacknowledged radiation alarms: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisradiation'
      - alert: PortcullisLateFinding
        expr: max(portcullis_alarms{about="late"}) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "A container that has left has a watch-list hit or contradicting documents"
          description: "Such containers: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullislatefinding'
      - alert: PortcullisTransitOverdue
        expr: max(portcullis_alarms{about="transit"}) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "A container that moves under a permit has not arrived"
          description: "Unacknowledged transit alarms: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullistransitoverdue'
      - alert: PortcullisCollector
        expr: max(portcullis_alarms{about="collector"}) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "A container's collector failed the identity check, is on a watch list or was not screened"
          description: "Unacknowledged collector alarms: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portculliscollector'
      - alert: PortcullisSuspiciousScan
        expr: max(portcullis_alarms{about="scan"}) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "A container with a suspicious scan still waits for its manifest or a lane"
          description: "Such containers: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullissuspiciousscan'
      - alert: PortcullisImageReview
        expr: max(portcullis_alarms{about="image-review"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The reading room needs an image analyst or a senior officer"
          description: "Alarms about image review: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisimagereview'
      - alert: PortcullisScannerQuiet
        expr: max by (terminal, lane, device) (portcullis_terminal_alarms{about="scanner"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.device }} delivers no scans at {{ $labels.terminal }}{{ with $labels.lane }}, lane {{ . }}{{ end }}"
          description: "`portcullis scanner ls` gives its state."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisscannerquiet'
      - alert: PortcullisScanUnreadable
        expr: max by (terminal, lane, device) (portcullis_terminal_alarms{about="record"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "A record of {{ $labels.device }} cannot be read in full at {{ $labels.terminal }}{{ with $labels.lane }}, lane {{ . }}{{ end }}"
          description: "`portcullis alarm ls` gives the cause."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisscanunreadable'
      - alert: PortcullisGatewayDown
        expr: up{job=~"portcullis-(scanner|edi)"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "A gateway is down: {{ $labels.instance }}"
          description: "Its scans, documents or holds are not being delivered."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisgatewaydown'
      - alert: PortcullisGatewayFailing
        expr: portcullis_gateway_failing > 0 or portcullis_edi_inbox_failing > 0 or portcullis_edi_statuses_failing > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "A gateway is failing: {{ $labels.instance }}"
          description: "It cannot use a folder or reach the cluster."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisgatewayfailing'
      - alert: PortcullisGatewayStalled
        expr: >-
          time() - portcullis_gateway_last_listing_timestamp_seconds > 600 unless increase(portcullis_gateway_submissions_total[10m]) > 0
          or time() - portcullis_edi_last_sync_timestamp_seconds > 600
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "A gateway makes no progress: {{ $labels.instance }}"
          description: "For ten minutes it has not listed its folder or updated its outboxes. A mount may be hung."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisgatewaystalled'
      - alert: PortcullisGatewayRefusesNodes
        expr: portcullis_gateway_refused_nodes > 0 or portcullis_edi_refused_nodes > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A gateway reaches another cluster: {{ $labels.instance }}"
          description: "A node of a former or unrelated cluster responds at one of its endpoints."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisgatewayrefusesnodes'
      - alert: PortcullisReadingBacklog
        expr: max(portcullis_image_review_oldest_seconds) > 1800
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "An image has waited over 30 minutes for an analyst"
          description: "Containers wait until their images are read."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisreadingbacklog'
      - alert: PortcullisBackupFailed
        expr: max(portcullis_alarms{about="backup"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "A backup or test restore has failed or is overdue"
          description: "`portcullis alarm ls` gives the cause."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisbackupfailed'
      - alert: PortcullisReleasesFrozen
        expr: max(portcullis_releases_frozen) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Releases are frozen after a restore"
          description: "No container may leave until two officers confirm."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisreleasesfrozen'
      - alert: PortcullisRecoveryUnchecked
        expr: max(portcullis_alarms{about="recovery"}) > max(portcullis_releases_frozen)
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "A stopped container may have left around a restore"
          description: "A loss was reported late, or containers left between the backup and the restore."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisrecoveryunchecked'
      - alert: PortcullisHoldUndelivered
        expr: max by (terminal) (portcullis_terminal_alarms{about="undelivered"}) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "A hold has not reached {{ $labels.terminal }}"
          description: "The terminal may let a stopped container leave."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisholdundelivered'
      - alert: PortcullisDocumentRefused
        expr: max by (terminal) (portcullis_terminal_alarms{about="refused"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "A document for {{ $labels.terminal }} was refused, in whole or in part"
          description: "`portcullis alarm ls` gives the cause."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisdocumentrefused'
      - alert: PortcullisSelectionStalled
        expr: max(portcullis_alarms{about="selection"}) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Containers have waited too long for their selection"
          description: "Unacknowledged selection alarms: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisselectionstalled'
      - alert: PortcullisManifestOverdue
        expr: max(portcullis_alarms{about="manifest"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "Containers are waiting for an overdue manifest"
          description: "Unacknowledged manifest alarms: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullismanifestoverdue'
      - alert: PortcullisStorageOverdue
        expr: max(portcullis_alarms{about="storage"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "Containers have passed their storage deadline"
          description: "Unacknowledged storage alarms: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisstorageoverdue'
      - alert: PortcullisDecidedAlone
        expr: max(portcullis_alarms{about=~"alone|account"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "A decision bypassed four-eyes approval"
          description: "Such decisions awaiting review: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisdecidedalone'
      - alert: PortcullisQueueOld
        expr: max by (terminal) (portcullis_terminal_oldest_queued_seconds) > 7200
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Waiting times for a lane are long at {{ $labels.terminal }}"
          description: "The oldest queued container has waited {{ $value | humanizeDuration }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisqueueold'
      - alert: PortcullisWitnessFailing
        expr: max(portcullis_alarms{about="witness"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "A witness does not cosign the decision log"
          description: "It refuses checkpoints or does not respond, so it does not protect new entries."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portculliswitnessfailing'
      - alert: PortcullisAlgorithmDown
        expr: min by (model, version) (portcullis_algorithm_up) == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The external algorithm {{ $labels.model }}:{{ $labels.version }} is unavailable"
          description: "Containers that require it are held."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisalgorithmdown'
      - alert: PortcullisWebhookStalled
        expr: max(portcullis_alarms{about="webhook"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "A webhook's receiver does not get new holds and releases"
          description: "Webhooks that are stalled or suspended: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portculliswebhookstalled'
      - alert: PortcullisPartnerNotChecked
        expr: max(portcullis_alarms{about="partner"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "Containers are not checked against a partner agency's list"
          description: "Partners that cannot be asked: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullispartnernotchecked'
      - alert: PortcullisWatchListStale
        expr: max(portcullis_alarms{about="list"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "A watch list is stale or unreadable"
          description: "Watch lists in alarm: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portculliswatchliststale'
      - alert: PortcullisDrawChanged
        expr: max(portcullis_alarms{about="draw"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "The random draw has a new key, or a policy selects fewer containers"
          description: "A second person has to confirm the change."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisdrawchanged'
      - alert: PortcullisFairness
        expr: max(portcullis_alarms{about="fairness"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "A group of containers is treated worse than others of equal risk"
          description: "The fairness report names the group."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisfairness'
      - alert: PortcullisRollout
        expr: max(portcullis_alarms{about=~"rollout|observe"}) > 0
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "A canary was rolled back, a checkpoint was lowered, or a lane stopped enforcing"
          description: "Such changes awaiting review: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisrollout'
      - alert: PortcullisDrift
        expr: max(portcullis_alarms{about="drift"}) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Detectors or cargo differ from the policy's training data"
          description: "Drift charts in alarm: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisdrift'
      - alert: PortcullisClockOff
        expr: abs(portcullis_clock_error_seconds) > 2
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Clock skew on a node: {{ $labels.instance }}"
          description: "Its clock differs from the other nodes by {{ $value }} s. It cannot be the leader until the clock is corrected."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisclockoff'
      - alert: PortcullisDiskFull
        expr: portcullis_disk_free_bytes / portcullis_disk_bytes < 0.1 and portcullis_disk_free_bytes < 20e9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A disk is nearly full: {{ $labels.instance }}"
          description: "{{ $value | humanizePercentage }} of the disk is free."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisdiskfull'
      - alert: PortcullisReadingsAtRisk
        expr: max(portcullis_readings_alone + portcullis_readings_missing) > 0 and on() count(up{job="portcullis"} == 1) > 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Raw readings are under-replicated"
          description: "Readings that another disk failure could lose: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisreadingsatrisk'
      - alert: PortcullisReadingsLost
        expr: sum(portcullis_readings_lost) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Raw readings are lost"
          description: "Readings that decisions were based on and that no node has: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisreadingslost'
      - alert: PortcullisStoreFaulty
        expr: portcullis_store_faulty > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A store is damaged or full: {{ $labels.instance }}"
          description: "Its directory is {{ $labels.store }}. `portcullis cluster status` gives the cause and the remedy."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisstorefaulty'
      - alert: PortcullisPersonalDataMissing
        expr: portcullis_personal_records_missing > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "A node lacks personal records: {{ $labels.instance }}"
          description: "Records that it still has to fetch: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullispersonaldatamissing'
      - alert: PortcullisPersonalDataLost
        expr: max(portcullis_personal_records_lost) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Personal records are lost"
          description: "Names, photos, lists or keys that no node has: {{ $value }}."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullispersonaldatalost'
      - alert: PortcullisCertificateEnds
        expr: portcullis_certificate_end_seconds - time() < 7 * 86400 unless portcullis_certificate_end_seconds - time() > (portcullis_certificate_end_seconds - portcullis_certificate_start_seconds) / 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A node certificate expires soon: {{ $labels.instance }}"
          description: "It expires in {{ $value | humanizeDuration }}. The other nodes will then reject this node."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portculliscertificateends'
      - alert: PortcullisClientCertificateEnds
        expr: max by (name) (portcullis_client_certificate_end_seconds) - time() < 7 * 86400 unless max by (name) (portcullis_client_certificate_end_seconds) - time() > max by (name) (portcullis_client_certificate_end_seconds - portcullis_client_certificate_start_seconds) / 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.name }} expires soon"
          description: "After it expires, the nodes will reject this client."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisclientcertificateends'
      - alert: PortcullisRevocationListStale
        expr: portcullis_crl_next_update_seconds < time()
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A revocation list is out of date: {{ $labels.instance }}"
          description: "This node still accepts certificates that were revoked after the list was issued."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisrevocationliststale'
      - alert: PortcullisRevocationListRejected
        expr: portcullis_crl_rejected == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A revocation list was rejected: {{ $labels.instance }}"
          description: "The previous lists stay in force, but this node may miss new revocations."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisrevocationlistrejected'
      - alert: PortcullisRevocationListBehind
        expr: portcullis_crl_this_update_seconds < scalar(max(portcullis_crl_this_update_seconds))
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Another node has a newer revocation list: {{ $labels.instance }}"
          description: "This node may accept certificates that the others refuse."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisrevocationlistbehind'
      - alert: PortcullisBackupOld
        expr: time() - max(portcullis_backup_timestamp_seconds) > 26 * 3600 and on() max(portcullis_uptime_seconds) > 26 * 3600 or time() - (max(portcullis_backup_timestamp_seconds) > 0) > 26 * 3600
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "There is no recent backup"
          description: "No node has completed a successful backup in the last 26 hours."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisbackupold'
      - alert: PortcullisStandbyLagging
        expr: max by (standby) (portcullis_standby_lag_seconds) > 30
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The standby node-{{ $labels.standby }} is lagging or down"
          description: "Losing the main site now would lose more than 30 seconds of data."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisstandbylagging'
      - alert: PortcullisNoOffSiteCopy
        expr: time() - max(portcullis_backup_off_site_timestamp_seconds) > 26 * 3600 unless on() max(portcullis_standby_off_site) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "No copy of the data is off site"
          description: "There is no standby in a zone of its own, and no off-site backup from the last 26 hours."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisnooffsitecopy'
      - alert: PortcullisRestoreTestFailed
        expr: portcullis_restore_test_failed > 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "A test restore failed: {{ $labels.instance }}"
          description: "The newest backup of this node is damaged or incomplete, or could not be read."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisrestoretestfailed'
      - alert: PortcullisRestoreTestOld
        expr: max(portcullis_restore_test_timestamp_seconds) == 0 and on() max(portcullis_uptime_seconds) > 8 * 86400 or time() - (max(portcullis_restore_test_timestamp_seconds) > 0) > 8 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "There is no recent test restore"
          description: "No test restore has passed in the last 8 days."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisrestoretestold'
      - alert: PortcullisArchiveFailing
        expr: max(portcullis_archive_failing) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Uploads to the archive are failing"
          description: "Readings stay on the nodes' disks, which will fill up."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisarchivefailing'
      - alert: PortcullisTaskFailing
        expr: >-
          increase(portcullis_task_panics_total[10m]) > 0 or increase(portcullis_task_errors_total[10m]) > 20
          or min_over_time(portcullis_projection_lag_entries[10m]) > 100
        for: 0m
        labels:
          severity: warning
        annotations:
          summary: "The background task {{ $labels.task }} is failing: {{ $labels.instance }}"
          description: "It has panicked, keeps failing, or cannot keep up with the decision log."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullistaskfailing'
      - alert: PortcullisSecurity
        expr: max(portcullis_alarms{about="security"}) > 0
        for: 0m
        labels:
          severity: critical
        annotations:
          summary: "Possible attack or misuse"
          description: "Repeated authentication failures, denied calls, forged readings or bulk reads."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullissecurity'
      - alert: PortcullisDrill
        expr: max by (drill) (portcullis_drill) > 0
        for: 0m
        labels:
          severity: info
        annotations:
          summary: "A drill is running: {{ $labels.drill }}"
          description: "Other node alerts may be caused by the drill. No alert is silenced."
          runbook_url: '{{ or $externalLabels.portcullis_runbook "file:///usr/share/doc/portcullis/docs/runbook.md" }}#portcullisdrill'
