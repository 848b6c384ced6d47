//go:build gateways

package gateways_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

var caddy = &program{
	name:  "caddy",
	files: []string{"Caddyfile"},
	command: func(_ *testing.T, folder string) *exec.Cmd {
		c := exec.Command("caddy", "run", "--adapter", "caddyfile", "--config", filepath.Join(folder, "Caddyfile"))
		c.Env = append(os.Environ(), "HOME="+folder, "XDG_DATA_HOME="+folder, "XDG_CONFIG_HOME="+folder)
		return c
	},
	failClosed: edit{"import api # fail open", "import unavailable # fail open"},
	tls:        edit{"# tls_", "tls_"},
	sixAtOnce:  edit{"request_count 500", "request_count 2"},
	byRoute:    edit{"# vars", "vars"},
	cannot: map[string]string{
		"pages":     "its file lists none: preflights are the API's to answer",
		"allowance": "it has no counter for each key",
	},
}
