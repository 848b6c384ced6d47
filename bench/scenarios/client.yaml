about: The Go client and httplimit, one check at a time from each of 256 goroutines. Checks that are made at the same time share messages.
all: {workers: 256}
contenders:
  - {name: client, via: client}
  - {name: client-timeout, via: client, client_timeout: true}
  - {name: httplimit, via: httplimit}
  - {name: calls}
  - {name: echo, target: echo}
figures:
  - {what: "Go client with a context for each check: decisions against the echo's calls", measure: rate, of: client, to: echo, at_least: 8}
  - {what: the same with the client's own timeout, measure: rate, of: client-timeout, to: echo, at_least: 8}
  - {what: "httplimit: decisions for the same CPU of the node, against one check to a call", measure: cpu, of: calls, to: httplimit, at_least: 6}
