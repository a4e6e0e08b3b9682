# A weekly test restore of the newest backup, into the scratch volume. Pod 1 reports the result in its metrics.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: portcullis-restore-test
spec:
  schedule: "0 3 * * 0"
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/name: portcullis-backup
    spec:
      backoffLimit: 1
      # A job that cannot start must not block later ones for ever.
      activeDeadlineSeconds: 43200
      template:
        metadata:
          labels:
            # Not the nodes' label, which the Services and the disruption budget select.
            app.kubernetes.io/name: portcullis-backup
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          enableServiceLinks: false
          # Pods can share a ReadWriteOnce volume only on one machine.
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels:
                      statefulset.kubernetes.io/pod-name: portcullis-1
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: restore-test
              image: portcullis
              args: [cluster, test-restore, --config, /etc/portcullis/node.toml, --from, $(BACKUP_TO), --output, table]
              envFrom:
                - secretRef:
                    name: portcullis-backup
              env:
                - name: PORTCULLIS_NODE__ADVERTISE
                  value: portcullis-1.portcullis:7401
              resources:
                requests: { cpu: 100m, memory: 256Mi }
                limits: { memory: 3Gi }
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - name: scratch
                  mountPath: /tmp
                - name: data
                  mountPath: /data
                - name: configuration
                  mountPath: /etc/portcullis
                - name: certificates
                  mountPath: /certificates/node.pem
                  subPath: node-1.pem
                - name: revoked
                  mountPath: /revoked
          volumes:
            - name: scratch
              emptyDir: {}
            - name: data
              persistentVolumeClaim:
                claimName: data-portcullis-1
            - name: configuration
              configMap:
                name: portcullis
            - name: certificates
              secret:
                secretName: portcullis-nodes
                defaultMode: 0440
            - name: revoked
              configMap:
                name: portcullis-revoked
