# A plain proxy, with the connection settings of deploy/gateways.
entryPoints:
  api: {address: 127.0.0.1:8080}
providers:
  file: {filename: traefik.yaml}
