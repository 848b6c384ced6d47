# The checks that need only Go, Python and Node.js. .ci/run also has those that need Debian's
# packages and root, such as the tests with real gateways.
name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule: # vulnerabilities are published also while nobody commits
    - cron: "17 5 * * 1"

permissions:
  contents: read

jobs:
  make:
    name: make ${{ matrix.targets }}
    runs-on: ubuntu-latest
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        targets:
          - test test-bench test-routers
          - race
          - lint platforms stale
          - compatible
          - vuln
          - test-python test-client-python test-client-typescript
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # some checks build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
          check-latest: true # tools.mod needs a recent patch release
          cache-dependency-path: "**/*.sum"
      - run: make ${{ matrix.targets }}
