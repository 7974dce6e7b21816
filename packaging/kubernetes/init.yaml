# Bootstraps the cluster if all servers answer and have empty volumes, and otherwise changes nothing.
apiVersion: batch/v1
kind: Job
metadata: { name: surfstore-init }
spec:
  # Volumes may take any time to arrive. The Job never gives up, so only a success is ever deleted.
  backoffLimit: 2147483647
  # A Job's template cannot be updated, so the Job must be gone before the image changes.
  ttlSecondsAfterFinished: 60
  template:
    spec:
      restartPolicy: OnFailure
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
        - name: init
          image: surfstore
          args: [init, --timeout=1m]
          env:
            - { name: SURFSTORE_CLUSTER, value: /etc/surfstore/cluster.txt }
            - { name: SURFSTORE_CA, value: /etc/surfstore/tls/ca.crt }
            - name: SURFSTORE_TOKEN
              valueFrom: { secretKeyRef: { name: surfstore-tokens, key: operate } }
          volumeMounts:
            - { name: config, mountPath: /etc/surfstore, readOnly: true }
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 256Mi }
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
              - secret: { name: surfstore-tls, items: [{ key: ca.crt, path: tls/ca.crt }] }
