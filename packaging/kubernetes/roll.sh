#!/bin/sh
# Replaces the pods that differ from the StatefulSet's template, one at a time and only while the cluster is healthy.
# Usage: sh roll.sh [TIMEOUT [--allow-full]], where TIMEOUT is how long to wait for each server (5m), and the flag lets
# a full cluster get larger heaps. It is safe to run it again.
set -eu
timeout=${1:-5m}
flag=${2:-}
servers=app.kubernetes.io/name=surfstore

field() { kubectl -n surfstore get statefulset/surfstore -o "jsonpath={$1}"; }
await() { kubectl -n surfstore wait statefulset/surfstore --for "jsonpath={$1}=$2" --timeout "$timeout" >/dev/null; }
healthy() { kubectl -n surfstore exec "$1" -- surfstore health --wait "$timeout" ${flag:+"$flag"}; }

await .status.observedGeneration "$(field .metadata.generation)"
revision=$(field .status.updateRevision)
outdated=$(kubectl -n surfstore get pods -l "$servers,controller-revision-hash!=$revision" -o name)
for pod in $outdated; do
  healthy "$pod"
  # The Service and the disruption budget learn of a healthy server only from its next probe.
  kubectl -n surfstore wait pods -l "$servers" --for condition=Ready --timeout "$timeout" >/dev/null
  kubectl -n surfstore delete "$pod"
done
replicas=$(field .spec.replicas)
await .status.updatedReplicas "$replicas"
await .status.readyReplicas "$replicas"
healthy pod/surfstore-0
