# Starts a new cluster from the surviving volume of pod 1. For another pod, change the address, subPath and claimName.
apiVersion: batch/v1
kind: Job
metadata:
  name: portcullis-recover
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        # Not the nodes' label, which the Services and the disruption budget select.
        app.kubernetes.io/name: portcullis-recover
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
        - name: recover
          image: portcullis
          args: [cluster, recover, --config, /etc/portcullis/node.toml, --to, /data/recovered, --output, table]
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
