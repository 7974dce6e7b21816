# Three servers on one machine, each with a volume of its own:
#   docker compose -f packaging/compose.yaml up --build --wait
#   docker compose -f packaging/compose.yaml exec server0 surfstore health /etc/surfstore/cluster.txt
#   docker compose -f packaging/compose.yaml exec server0 surfstore backup save /etc/surfstore/cluster.txt /var/backups/surfstore
# Clients on the host use the cluster file with the published ports:
#   surfstore sync packaging/cluster-host.txt FOLDER
# The dashboard is at http://localhost:9001/ui/. The ports are open to this machine only, since there are no tokens.
# Before Docker 28, hosts on the local network can reach them nevertheless: upgrade, or use a firewall.
# --allowed-hosts keeps web pages out that use DNS rebinding; add the host name of your proxy, if you have one.

name: surfstore

x-server: &server
  build:
    context: ..
    dockerfile: packaging/Dockerfile
  init: true
  restart: unless-stopped
  read_only: true
  configs:
    - source: cluster
      target: /etc/surfstore/cluster.txt
  ulimits:
    nofile: 65536

x-healthcheck: &healthcheck
  interval: 15s
  timeout: 15s
  start_period: 60s

services:
  server0:
    <<: *server
    command: server /etc/surfstore/cluster.txt 0 --data-dir /var/lib/surfstore --no-chaos-hooks --allowed-hosts localhost
    ports: ['127.0.0.1:9001:9001']
    volumes: ['data0:/var/lib/surfstore', 'backups:/var/backups/surfstore']
    healthcheck:
      <<: *healthcheck
      test: surfstore health /etc/surfstore/cluster.txt --server 0

  server1:
    <<: *server
    command: server /etc/surfstore/cluster.txt 1 --data-dir /var/lib/surfstore --no-chaos-hooks --allowed-hosts localhost
    ports: ['127.0.0.1:9002:9002']
    volumes: ['data1:/var/lib/surfstore', 'backups:/var/backups/surfstore']
    healthcheck:
      <<: *healthcheck
      test: surfstore health /etc/surfstore/cluster.txt --server 1

  server2:
    <<: *server
    command: server /etc/surfstore/cluster.txt 2 --data-dir /var/lib/surfstore --no-chaos-hooks --allowed-hosts localhost
    ports: ['127.0.0.1:9003:9003']
    volumes: ['data2:/var/lib/surfstore', 'backups:/var/backups/surfstore']
    healthcheck:
      <<: *healthcheck
      test: surfstore health /etc/surfstore/cluster.txt --server 2

configs:
  cluster:
    file: cluster.txt

volumes:
  data0:
  data1:
  data2:
  backups:
