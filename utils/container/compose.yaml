# A ring of three nodes on one machine. In this folder:
#
#   export KULA_PASSWORD=$(head -c 24 /dev/urandom | base64)
#   export KULA_RING_SECRET=$(head -c 24 /dev/urandom | base64)
#   docker compose up --build --wait
#
# Clients use the ports 6379 to 6381. The console is on port 8379, for the user
# "default". Needs Compose 2.23.1 or later.
name: kula

x-node: &node
  build:
    context: ../..
    dockerfile: utils/container/Dockerfile
  configs:
    - source: kula
      target: /etc/kula/kula.conf
  environment:
    REDISCLI_AUTH: ${KULA_PASSWORD:?}
  healthcheck:
    test: [CMD, kula-ctl, -p, "6379", ready]
    interval: 5s
    start_period: 10m # a node loads its log and catches up before it is ready
  mem_limit: 1g # maxmemory is 80 % of this
  restart: unless-stopped
  stop_grace_period: 1m

services:
  kula1:
    <<: *node
    command: /etc/kula/kula.conf --node-name kula1 --announce-address kula1
    hostname: kula1
    ports: ["127.0.0.1:6379:6379", "127.0.0.1:8379:8379"]
    volumes: ["data1:/data"]
  kula2:
    <<: *node
    command: /etc/kula/kula.conf --node-name kula2 --announce-address kula2
    hostname: kula2
    ports: ["127.0.0.1:6380:6379", "127.0.0.1:8380:8379"]
    volumes: ["data2:/data"]
  kula3:
    <<: *node
    command: /etc/kula/kula.conf --node-name kula3 --announce-address kula3
    hostname: kula3
    ports: ["127.0.0.1:6381:6379", "127.0.0.1:8381:8379"]
    volumes: ["data3:/data"]

configs:
  kula:
    content: |
      port 6379
      bind *
      bus-bind *
      admin-bind *
      admin-port 8379
      # For other containers: the Sentinels are kula1:26379 to kula3:26379.
      sentinel-port 26379
      role-port 9379
      # Clients on the host could not follow a move to the name kula2.
      planned-moves no
      requirepass '${KULA_PASSWORD:?}'
      ring-secret '${KULA_RING_SECRET:?}'
      ring-seeds kula1:16379 kula2:16379 kula3:16379
      appendonly yes
      maxmemory-policy allkeys-lru

volumes:
  data1:
  data2:
  data3:
