# The StatefulSet adopts this claim by its name. Keep it equal to volumeClaimTemplates in nodes.yaml.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-portcullis-1
  labels:
    app.kubernetes.io/name: portcullis
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 100Gi
---
# Restores a backup onto the volume of pod 1, and refuses if that is not empty.
apiVersion: batch/v1
kind: Job
metadata:
  name: portcullis-restore
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        # Not the nodes' label, which the Services and the disruption budget select.
        app.kubernetes.io/name: portcullis-restore
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: restore
          image: portcullis
          # For a backup that is not encrypted, remove --recovery-key and its file.
          args: [cluster, restore, --config, /etc/portcullis/node.toml, --from, $(BACKUP_TO), --recovery-key, /recovery/key, --output, table]
          envFrom:
            - secretRef:
                name: portcullis-backup
          env:
            - name: PORTCULLIS_NODE__ADVERTISE
              value: portcullis-1.portcullis:7401
            # The backup is downloaded beside the data directory, so its parent must be writable.
            - name: PORTCULLIS_NODE__DATA_DIR
              value: /restore/data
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
              mountPath: /restore
            - name: data
              mountPath: /restore/data
            - name: configuration
              mountPath: /etc/portcullis
            - name: certificates
              mountPath: /certificates/node.pem
              subPath: node-1.pem
            - name: revoked
              mountPath: /revoked
            - name: recovery
              mountPath: /recovery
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
        - name: recovery
          secret:
            secretName: portcullis-recovery
            defaultMode: 0440
            optional: true
