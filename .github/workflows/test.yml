# The checks that need only Go, Python, Node.js and Java. .ci/run also has those that need Debian's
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
          - test-python test-clients
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # some checks build earlier releases
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true # go.mod needs a recent patch release
          cache-dependency-path: "**/*.sum"
      - uses: actions/setup-python@v6
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
      - run: make ${{ matrix.targets }}
