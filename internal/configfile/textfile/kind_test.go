package textfile

import (
	"os"
	"strings"
	"testing"
)

// The files that Sluice comes with are recognized, as are those that people mistake for them.
func TestKind(t *testing.T) {
	for path, want := range map[string]string{
		"docs/policy.yaml": Policy, "docs/gateway.yaml": GatewayConfig, "deploy/gateways/ratelimit.yaml": RateLimit,
		"deploy/gateways/envoy.yaml": "an Envoy configuration", "deploy/gateways/nginx.conf": "nginx", "deploy/gateways/simple/Caddyfile": "Caddy",
		"deploy/gateways/simple/haproxy.cfg": "HAProxy", "deploy/gateways/simple/traefik.yaml": "Traefik", "deploy/gateways/simple/traefik-static.yaml": "Traefik",
		"deploy/chart/values.yaml": "Helm", "go.mod": "",
	} {
		data, err := os.ReadFile("../../../" + path)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := Kind(data); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q, want %q", path, got, want)
		}
	}
	for text, want := range map[string]string{
		"apiVersion: v1\nkind: ConfigMap\n":            "Kubernetes",
		"-----BEGIN CERTIFICATE-----\n":                "PEM",
		"{\"domain\": \"shop\"}":                       RateLimit,
		"domain: shop\ntiers: {}\n":                    Policy,
		"# ours\r# really\rdescriptors: []\r":          RateLimit,
		"default_tier: free\nenvoy:\n  domain: shop\n": "",
		"foo: {\n  bar: 1}\n":                          "",
	} {
		got, line := Kind([]byte(text))
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
		if strings.HasPrefix(text, "# ours") && line != 3 {
			t.Errorf("%q: line %d, want 3", text, line)
		}
	}
}

// A file of Sluice with a mistake is not called another program's, which would hide the mistake.
func TestKindOfAFileWithAMistake(t *testing.T) {
	for text, want := range map[string]string{
		"# our limits\n{\n  \"tiers\": {\"free\": {\"windws\": []}}\n}\n": "",
		"# our limits\r\n\r\n{\r\n  tiers: {}\r\n}\r\n":                   "",
		"// our limits\n{\n  \"tiers\": {}\n}\n":                          "",
		"# once {\nteirs\n":                                               "",
		"---\n{\n  \"timeout\": 5\n}\n":                                   "",
		"--- {\n  timeout: 5\n}\n":                                        "",
		"keys: [{\n  sha256: x\n}, {\n  sha256 : y}]\n":                   "",
		"tiers {\n  free: {}\n}\n":                                        "",
		"global-limit 5\n":                                                "",
		"http: 127.0.0.1:8080\nroutes: []\n":                              GatewayConfig,
		"domain: api.example\nlimiter: sluice:7070\n":                     GatewayConfig,
		"server{\n\n  # ours\n  listen 80;\n}\n":                          "an nginx or Caddy configuration",
		":8080 {\n\treverse_proxy api:9000\n}\n":                          "an nginx or Caddy configuration",
	} {
		if got, _ := Kind([]byte(text)); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
