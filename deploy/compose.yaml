# A demo that runs three Sluice nodes, nginx and a small API on one machine. Don't use it in
# production, because the cluster secret and the admin token in compose/ are public.
#
# From the root of the repository, start the demo, send a request, list the busiest keys, and stop a
# node:
#
#   docker compose -f deploy/compose.yaml up
#   curl -i 127.0.0.1:8080/ -H 'Authorization: Bearer sk_live_abc'
#   docker compose -f deploy/compose.yaml exec node-1 sluice top
#   docker compose -f deploy/compose.yaml stop node-2
#
# The status page is at http://127.0.0.1:7090/statusz. Log in with any user name and the password
# sluice-demo-token. The limits are in compose/policy.yaml, and the nodes reload that file when you
# change it. If you change Sluice's source code, add --build to the first command. The counts are
# kept in volumes. To delete them, run `down` with --volumes.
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
    - --data-dir=/var/lib/sluice
    - --grpc=0.0.0.0:7070
    - --http=0.0.0.0:7080
    - --peer=0.0.0.0:7071
    - --gossip=0.0.0.0:7946
    - --admin=0.0.0.0:7090
  # To a node, your browser is on another machine, so it needs a token. The node and the commands in
  # its container both read this variable.
  environment:
    SLUICE_ADMIN_TOKEN_FILE: /etc/sluice/admin.tokens
  # `sluice status` would be the wrong check, because it fails on every node as soon as one is down.
  healthcheck:
    test: [CMD, /sluice, ready]
    interval: 2s
    # A node loads its stored counts before it responds.
    start_period: 10m
  # A node that shuts down needs up to 40 s to hand over its keys to the other nodes.
  stop_grace_period: 45s

services:
  node-1:
    <<: *node
    hostname: node-1
    volumes: [./compose:/etc/sluice:ro, node-1:/var/lib/sluice]
    ports: ["127.0.0.1:7090:7090"]
  node-2:
    <<: *node
    hostname: node-2
    volumes: [./compose:/etc/sluice:ro, node-2:/var/lib/sluice]
  node-3:
    <<: *node
    hostname: node-3
    volumes: [./compose:/etc/sluice:ro, node-3:/var/lib/sluice]

  nginx:
    image: nginx:1.28-alpine
    volumes:
      - ./compose/nginx.conf:/etc/nginx/nginx.conf:ro
      - ./gateways/sluice-allowance.conf:/etc/nginx/sluice-allowance.conf:ro
      - ./gateways/sluice-http.conf:/etc/nginx/sluice-http.conf:ro
      - ./gateways/sluice-guard.conf:/etc/nginx/sluice-guard.conf:ro
      - ./gateways/sluice-server.conf:/etc/nginx/sluice-server.conf:ro
    ports: ["127.0.0.1:8080:8080"]
    # Start nginx last, and restart it when Compose replaces another container. nginx resolves the
    # host names only at startup, and forwards requests without counting them while no node responds.
    depends_on:
      node-1: {condition: service_healthy, restart: true}
      node-2: {condition: service_healthy, restart: true}
      node-3: {condition: service_healthy, restart: true}
      api: {condition: service_started, restart: true}

  api:
    image: nginx:1.28-alpine
    volumes:
      - ./compose/api.conf:/etc/nginx/nginx.conf:ro

volumes:
  node-1:
  node-2:
  node-3:
