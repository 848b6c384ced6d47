about: sluice gateway with one node and with three, and httputil.ReverseProxy, before the same empty handler, at 16 connections.
all: {via: http, workers: 16}
contenders:
  - {name: gateway, target: gateway}
  - {name: gateway-of-three, target: gateway, nodes: 3}
  - {name: proxy, target: proxy}
figures:
  - {what: the gateway's CPU against the proxy's, measure: cpu, of: gateway, to: proxy, at_most: 1.4}
  - {what: requests a second against the proxy, measure: rate, of: gateway, to: proxy, at_least: 0.75}
  - {what: the same with three nodes, measure: rate, of: gateway-of-three, to: proxy, at_least: 0.6}
