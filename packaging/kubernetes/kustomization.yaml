# See docs/teams/kubernetes.md. The host names in cluster.txt contain the namespace.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: surfstore
resources: [namespace.yaml, servers.yaml, init.yaml, backup.yaml]
images:
  # Set newName to the image that you have built from packaging/Dockerfile.
  - { name: surfstore, newName: surfstore, newTag: 1.1.0 }
replicas:
  # One for each server in cluster.txt.
  - { name: surfstore, count: 3 }
configMapGenerator:
  # Without a hash in the name, a change of the members restarts no pod.
  - { name: surfstore, files: [cluster.txt], options: { disableNameSuffixHash: true } }
