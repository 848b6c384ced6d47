//go:build gateways

package gateways_test

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

var traefikToken = edit{`customRequestHeaders: {X-Sluice-Token: ""}}}`, "customRequestHeaders: {X-Sluice-Token: " + routeToken + "}}}"}

var traefik = &program{
	name:  "traefik",
	files: append([]string{"traefik-static.yaml", "traefik.yaml"}, traefikPlugins()...),
	command: func(path, _ string) *exec.Cmd {
		return exec.Command(path, "--configFile=traefik-static.yaml")
	},
	failClosed:     edit{"failOpen: true", "failOpen: false"},
	smallAllowance: edit{"keyRate: 10, keyBurst: 20, totalRate: 1000, totalBurst: 1000", "keyRate: 2, keyBurst: 5, totalRate: 4, totalBurst: 30"},
	tls: append(uncommented("traefik.yaml", "# For TLS to the nodes, change their URLs above to https:// and uncomment these lines:"),
		"http://127.0.0.1:7080", "https://127.0.0.1:7080", "http://127.0.0.2:7080", "https://127.0.0.2:7080", "http://127.0.0.3:7080", "https://127.0.0.3:7080"),
	sixAtOnce: edit{"amount: 1500", "amount: 6"},
	byRoute:   append(uncommented("traefik.yaml", "# Two example routes:"), traefikToken...),
	token:     traefikToken,
	cannot: map[string]string{
		"pages":           "lists no pages",
		"the API is gone": "its errors middleware cannot tell its own 502 from the API's",
	},
}

// traefikPlugins returns the files of the plugins, without their tests.
func traefikPlugins() []string {
	files, err := filepath.Glob("plugins-local/src/*/*")
	if err != nil {
		panic(err)
	}
	return slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
}
