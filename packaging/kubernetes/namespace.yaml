apiVersion: v1
kind: Namespace
metadata:
  name: surfstore
  labels:
    pod-security.kubernetes.io/enforce: restricted
