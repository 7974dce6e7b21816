# Three servers on one machine, with TLS and tokens, each with a volume of its own. In this folder:
#   docker compose up --build --wait
#   docker compose exec server0 surfstore health /etc/surfstore
#   docker compose exec server0 surfstore backup save /etc/surfstore /var/backups/surfstore
# Clients on the host need the certificate of the authority, a token, and the cluster file with the published ports:
#   docker compose cp server0:/etc/surfstore/tls/ca.crt .
#   export SURFSTORE_CA=$PWD/ca.crt SURFSTORE_CLUSTER=$PWD/cluster-host.txt
#   export SURFSTORE_TOKEN=$(docker compose run --rm -T setup surfstore token add /etc/surfstore laptop write)
# The dashboard is at https://localhost:9001/ui/.

name: surfstore

x-image: &image
  build:
    context: ..
    dockerfile: packaging/Dockerfile
  init: true
  read_only: true

x-server: &server
  <<: *image
  restart: unless-stopped
  depends_on:
    setup: { condition: service_completed_successfully }
  ulimits:
    nofile: 65536

x-healthcheck: &healthcheck
  interval: 15s
  timeout: 15s
  start_period: 60s

services:
  # The first run writes the configuration. Every run renews the certificate, which also covers clients on the host, and
  # copies the folder "servers" to the volume of that name. Only this service sees ca.key and admin.env.
  setup:
    <<: *image
    entrypoint: []
    command:
      - sh
      - -ec
      - |
        cd /etc/surfstore
        test -e servers || surfstore setup . server0:9001 server1:9002 server2:9003 >/dev/null
        surfstore certs . --renew --host localhost
        cp -Rp servers/. /etc/surfstore-servers
    volumes: ['config:/etc/surfstore', 'servers:/etc/surfstore-servers']

  server0:
    <<: *server
    command: server /etc/surfstore 0 --data-dir /var/lib/surfstore
    ports: ['127.0.0.1:9001:9001']
    volumes: ['servers:/etc/surfstore:ro', 'data0:/var/lib/surfstore', 'backups:/var/backups/surfstore']
    healthcheck:
      <<: *healthcheck
      test: surfstore health /etc/surfstore --server 0

  server1:
    <<: *server
    command: server /etc/surfstore 1 --data-dir /var/lib/surfstore
    ports: ['127.0.0.1:9002:9002']
    volumes: ['servers:/etc/surfstore:ro', 'data1:/var/lib/surfstore', 'backups:/var/backups/surfstore']
    healthcheck:
      <<: *healthcheck
      test: surfstore health /etc/surfstore --server 1

  server2:
    <<: *server
    command: server /etc/surfstore 2 --data-dir /var/lib/surfstore
    ports: ['127.0.0.1:9003:9003']
    volumes: ['servers:/etc/surfstore:ro', 'data2:/var/lib/surfstore', 'backups:/var/backups/surfstore']
    healthcheck:
      <<: *healthcheck
      test: surfstore health /etc/surfstore --server 2

volumes:
  config:
  servers:
  data0:
  data1:
  data2:
  backups:
