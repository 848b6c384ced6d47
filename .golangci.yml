version: "2"
linters:
  default: standard
  enable:
    - bodyclose
    - copyloopvar
    - depguard
    - errorlint
    - gocritic
    - misspell
    - nilerr
    - revive
    - unconvert
    - unparam
    - usestdlibvars
    - wastedassign
  settings:
    depguard:
      rules:
        current:
          deny:
            - {pkg: gopkg.in/yaml, desc: "go.yaml.in/yaml/v4 is the one that is maintained"}
            - {pkg: github.com/golang/protobuf, desc: "google.golang.org/protobuf replaced it"}
            - {pkg: math/rand$, desc: "math/rand/v2 replaced it"}
    errcheck:
      exclude-functions:
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (*text/tabwriter.Writer).Flush
    staticcheck:
      checks: [all, -QF1001, -ST1000, -ST1020, -ST1021, -ST1022]
    revive:
      rules:
        - {name: package-comments}
        - {name: var-naming}
        - {name: error-strings}
        - {name: receiver-naming}
        - {name: context-as-argument}
  exclusions:
    rules:
      - {path: _test\.go, linters: [errcheck, bodyclose, unparam, revive, usestdlibvars, errorlint]}
      - {linters: [errcheck], text: "Close|Write"}
      - {path: cluster/sim/today_, linters: [unconvert]} # as the release before, these files have other types
      - {path: example_test\.go, linters: [gocritic]}
formatters:
  enable: [gofmt, goimports]
  settings:
    goimports: {local-prefixes: [github.com/overten/sluice]}
