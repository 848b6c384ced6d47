//go:build gateways

package gateways_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// These proxies have no sample configuration. Their files are in simple/ and forward-auth/.
var (
	caddy = program{
		name:  "caddy",
		files: []string{"Caddyfile"},
		command: func(path, folder string) *exec.Cmd {
			c := exec.Command(path, "run", "--adapter", "caddyfile", "--config", "Caddyfile")
			c.Env = append(os.Environ(), "HOME="+folder, "XDG_DATA_HOME="+folder, "XDG_CONFIG_HOME="+folder)
			return c
		},
	}
	haproxy = program{
		name:    "haproxy",
		files:   []string{"haproxy.cfg"},
		command: func(path, _ string) *exec.Cmd { return exec.Command(path, "-f", "haproxy.cfg") },
	}
	traefik = program{
		name:  "traefik",
		files: []string{"traefik-static.yaml", "traefik.yaml"},
		command: func(path, _ string) *exec.Cmd {
			return exec.Command(path, "--configFile=traefik-static.yaml")
		},
	}
)

// withFilesIn returns the proxies, each with its files from a folder.
func withFilesIn(t *testing.T, folder string, proxies ...program) (list []*program) {
	t.Helper()
	for _, p := range proxies {
		p.texts = map[string]string{}
		for _, name := range p.files {
			text, err := os.ReadFile(filepath.Join(folder, name))
			if err != nil {
				t.Fatal(err)
			}
			p.texts[name] = string(text)
		}
		list = append(list, &p)
	}
	return list
}

// isTraefik2 reports whether p is the old version of Traefik, whose rules have another syntax.
func (p *program) isTraefik2() bool {
	return p.name == "traefik" && filepath.Base(filepath.Dir(p.path)) == "old"
}
