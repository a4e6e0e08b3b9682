# Nodes find each other by these names, ready or not: they have to, to become ready.
apiVersion: v1
kind: Service
metadata:
  name: portcullis
  labels: &labels
    app.kubernetes.io/name: portcullis
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: *labels
  ports:
    - name: portcullis
      port: 7401
---
# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: port
  labels: &labels
    app.kubernetes.io/name: portcullis
spec:
  selector: *labels
  ports:
    - name: portcullis
      port: 7401
---
# A majority stays up while machines are emptied.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: portcullis
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: portcullis
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: portcullis
  labels: &labels
    app.kubernetes.io/name: portcullis
spec:
  serviceName: portcullis
  replicas: 3
  # The initial members have the numbers of their pods as ids, and there is no node 0.
  ordinals:
    start: 1
  # Nobody becomes ready alone.
  podManagementPolicy: Parallel
  # A rollout waits until the DNS caches of the other nodes have the new pod's address.
  minReadySeconds: 35
  selector:
    matchLabels: *labels
  template:
    metadata:
      labels: *labels
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A node hands its work over within seconds; a disk that hangs must not keep it.
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      # Two nodes on one machine are lost together, so a pod stays pending until it has a machine of its own.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: *labels
      containers:
        - name: portcullis
          image: portcullis
          args: [node, run, --config, /etc/portcullis/node.toml]
          env:
            # The node id comes from the certificate, so a pod can return as a new node after losing its volume.
            - name: POD_INDEX
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['apps.kubernetes.io/pod-index']
            - name: PORTCULLIS_NODE__ADVERTISE
              value: portcullis-$(POD_INDEX).portcullis:7401
            # A node tells the others where it listens, so they find it before DNS does. With IPv6, write "[$(POD_IP)]:7401".
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            - name: PORTCULLIS_NODE__LISTEN
              value: $(POD_IP):7401
          ports:
            - name: portcullis
              containerPort: 7401
          # Whether the process answers. A node that hears nobody is not restarted for it.
          livenessProbe:
            httpGet: { path: /healthz, port: portcullis, scheme: HTTPS }
            periodSeconds: 10
            failureThreshold: 3
          # A long Raft log takes a while to read.
          startupProbe:
            httpGet: { path: /healthz, port: portcullis, scheme: HTTPS }
            periodSeconds: 5
            failureThreshold: 120
          readinessProbe:
            httpGet: { path: /readyz, port: portcullis, scheme: HTTPS }
            periodSeconds: 5
          resources:
            # Enough to hold and to replace watch lists of 500,000 entries in all; see docs/reference/watch-lists.md.
            requests: { cpu: "1", memory: 2Gi }
            limits: { memory: 3Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /data
            - name: configuration
              mountPath: /etc/portcullis
            # Its own key and no other. Kubernetes does not update such a file: restart the pods after a renewal.
            - name: certificates
              mountPath: /certificates/node.pem
              subPathExpr: node-$(POD_INDEX).pem
            - name: revoked
              mountPath: /revoked
            # For the output of commands under `kubectl exec`.
            - name: scratch
              mountPath: /tmp
      volumes:
        - name: scratch
          emptyDir: {}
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
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 100Gi
