# Restores the newest backup into a new volume for server 0. The kustomization leaves this file out: set the image here.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-surfstore-0
  namespace: surfstore
  labels: { app.kubernetes.io/name: surfstore }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 10Gi } }
---
apiVersion: batch/v1
kind: Job
metadata: { name: surfstore-restore, namespace: surfstore }
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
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
        - name: restore
          image: surfstore:1.1.0
          command: [sh, -ec]
          args:
            - |
              for newest in /var/backups/surfstore/2*.jsonl; do :; done
              surfstore backup restore "$newest" /etc/surfstore/cluster.txt 0 --data-dir /var/lib/surfstore
          volumeMounts:
            - { name: config, mountPath: /etc/surfstore, readOnly: true }
            - { name: backups, mountPath: /var/backups/surfstore }
            - { name: data, mountPath: /var/lib/surfstore }
          resources:
            requests: { cpu: 100m, memory: 256Mi }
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
        - { name: backups, persistentVolumeClaim: { claimName: surfstore-backups } }
        - { name: data, persistentVolumeClaim: { claimName: data-surfstore-0 } }
