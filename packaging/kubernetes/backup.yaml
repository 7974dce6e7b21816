apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: surfstore-backups }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 20Gi } }
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: surfstore-backup }
spec:
  schedule: 17 3 * * *
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # No backup starts while another is active, so one that cannot finish must fail before the next is due.
      activeDeadlineSeconds: 43200
      template:
        spec:
          # With OnFailure, a Job that gives up deletes its pod, and with it the log.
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
            - name: backup
              image: surfstore
              command: [sh, -ec]
              # If the cluster has lost a block, the save stores everything else and fails, so nothing is pruned.
              args:
                - |
                  surfstore backup save /var/backups/surfstore
                  surfstore backup prune /var/backups/surfstore --keep-last 7 --keep-within 30d
              env:
                - { name: SURFSTORE_CLUSTER, value: /etc/surfstore/cluster.txt }
                - { name: SURFSTORE_CA, value: /etc/surfstore/tls/ca.crt }
                - name: SURFSTORE_TOKEN
                  valueFrom: { secretKeyRef: { name: surfstore-tokens, key: operate } }
              volumeMounts:
                - { name: config, mountPath: /etc/surfstore, readOnly: true }
                - { name: backups, mountPath: /var/backups/surfstore }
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
                  - secret: { name: surfstore-tls, items: [{ key: ca.crt, path: tls/ca.crt }] }
            - { name: backups, persistentVolumeClaim: { claimName: surfstore-backups } }
