apiVersion: v1
kind: Service
metadata: { name: surfstore-peers }
spec:
  clusterIP: None
  # A server becomes ready only after it has reached its peers.
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: surfstore }
  ports: [{ name: surfstore, port: 9001 }]
---
apiVersion: v1
kind: Service
metadata: { name: surfstore }
spec:
  selector: { app.kubernetes.io/name: surfstore }
  ports: [{ name: surfstore, port: 9001 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: surfstore }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app.kubernetes.io/name: surfstore } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: surfstore }
spec:
  serviceName: surfstore-peers
  replicas: 3
  # No server becomes ready alone.
  podManagementPolicy: Parallel
  # A rolling update would stop a server while another one is down, so roll.sh replaces the pods instead. The null
  # removes the default settings from a StatefulSet that was created with rolling updates.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  selector: { matchLabels: { app.kubernetes.io/name: surfstore } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
  template:
    metadata: { labels: { app.kubernetes.io/name: surfstore } }
    spec:
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app.kubernetes.io/name: surfstore } }
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: surfstore
          image: surfstore
          # The folder stands for its cluster file, tokens and TLS files, and no server starts without them.
          args: [server, /etc/surfstore, $(SERVER_ID), --data-dir=/var/lib/surfstore, --join]
          # The SURFSTORE_ variables also serve the commands that you run with kubectl exec.
          env:
            - { name: SURFSTORE_CLUSTER, value: /etc/surfstore/cluster.txt }
            - { name: SURFSTORE_CA, value: /etc/surfstore/tls/ca.crt }
            - name: SURFSTORE_TOKEN
              valueFrom: { secretKeyRef: { name: surfstore-tokens, key: peer } }
            - name: SERVER_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            # Three quarters of the memory limit. Files and keys may take 348 MiB of this heap.
            - { name: NODE_OPTIONS, value: --max-old-space-size=750 }
          ports: [{ name: surfstore, containerPort: 9001 }]
          startupProbe:
            httpGet: { path: /livez, port: surfstore, scheme: HTTPS }
            timeoutSeconds: 5
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: surfstore, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: surfstore, scheme: HTTPS }
            timeoutSeconds: 5
            periodSeconds: 2
          volumeMounts:
            - { name: config, mountPath: /etc/surfstore, readOnly: true }
            - { name: data, mountPath: /var/lib/surfstore }
          resources:
            requests: { cpu: 100m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
      volumes:
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap: { name: surfstore }
              - secret: { name: surfstore-tokens, items: [{ key: tokens, path: tokens }] }
              - secret:
                  name: surfstore-tls
                  items:
                    - { key: ca.crt, path: tls/ca.crt }
                    - { key: tls.crt, path: tls/tls.crt }
                    - { key: tls.key, path: tls/tls.key }
