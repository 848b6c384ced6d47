# Three nodes, nginx and a small API, to try Sluice on one machine. From the repository's root:
#
#   docker compose -f deploy/compose.yaml up
#   curl -i 127.0.0.1:8080/ -H 'Authorization: Bearer sk_live_abc'
#   docker compose -f deploy/compose.yaml exec node-1 sluice top
#   docker compose -f deploy/compose.yaml stop node-2
#
# The limits are in compose/policy.yaml, which the nodes read again when it changes. http://127.0.0.1:7090/statusz shows the
# cluster. After a change of the code, add --build to up.
#
# It is not for production: everybody knows the secret in compose/key.
name: sluice

x-node: &node
  build:
    context: ..
    dockerfile: deploy/image/Dockerfile
  command:
    - serve
    - --join=node-1:7946,node-2:7946,node-3:7946
    - --key-file=/etc/sluice/key
    - --policy=/etc/sluice/policy.yaml
    - --grpc=0.0.0.0:7070
    - --http=0.0.0.0:7080
    - --peer=0.0.0.0:7071
    - --gossip=0.0.0.0:7946
    - --admin=0.0.0.0:7090
  volumes:
    - ./compose:/etc/sluice:ro
  # Whether this node answers. It counts nothing. sluice status would fail on all nodes when one is killed.
  healthcheck:
    test: [CMD, /sluice, inspect, --key, healthcheck]
    interval: 2s
    start_period: 60s
  # A node takes up to 40 s to hand its keys to the others.
  stop_grace_period: 45s

services:
  node-1:
    <<: *node
    hostname: node-1
    ports: ["127.0.0.1:7090:7090"]
  node-2:
    <<: *node
    hostname: node-2
  node-3:
    <<: *node
    hostname: node-3

  nginx:
    image: nginx:1.28-alpine
    volumes:
      - ./compose/nginx.conf:/etc/nginx/nginx.conf:ro
      - ./gateways/sluice-allowance.conf:/etc/nginx/sluice-allowance.conf:ro
      - ./gateways/sluice-http.conf:/etc/nginx/sluice-http.conf:ro
      - ./gateways/sluice-server.conf:/etc/nginx/sluice-server.conf:ro
    ports: ["127.0.0.1:8080:8080"]
    # It looks the names up when it starts, and lets requests pass while no node answers.
    depends_on:
      node-1: {condition: service_healthy}
      node-2: {condition: service_healthy}
      node-3: {condition: service_healthy}
      api: {condition: service_started}

  api:
    image: nginx:1.28-alpine
    volumes:
      - ./compose/api.conf:/etc/nginx/nginx.conf:ro
