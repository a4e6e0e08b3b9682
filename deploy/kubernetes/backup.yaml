# An incremental backup of the cluster through pod 1. The Secret portcullis-backup has BACKUP_TO and the store's credentials.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: portcullis-backup
spec:
  schedule: "30 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/name: portcullis-backup
    spec:
      backoffLimit: 2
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
            - name: backup
              image: portcullis
              args: [cluster, backup, --config, /etc/portcullis/node.toml, --to, $(BACKUP_TO), --output, table]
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
