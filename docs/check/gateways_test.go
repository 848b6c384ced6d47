package check_test

import (
	"regexp"
	"strings"
	"testing"
)

// Each gateway's page names what users change in that gateway's sample configuration.
func TestGatewayPagesNameWhatTheFilesHave(t *testing.T) {
	const readme = "deploy/gateways/README.md"
	for _, sample := range []struct {
		file, page string
		settings   []string
	}{
		{"nginx.conf", "docs/gateways/nginx.md", []string{"$sluice_fail", "$sluice_origins", "sluice-tls.conf", "/api/runs/"}},
		{"Caddyfile", readme, []string{"import rate_limit", "import only_in_outage", "handle_errors", "token", "meter", "/api/runs/"}},
		{"haproxy.cfg", readme, []string{"SLUICE_FAIL_CLOSED", "backend allowances", "acl decided", "token", "meter"}},
		{"traefik.yaml", readme, []string{"failOpen", "serversTransports", "token", "meter", "/api/runs/"}},
		{"envoy.yaml", "docs/gateways/envoy.md", []string{"failure_mode_allow", "transport_socket", "/api/runs/", "1.36"}},
		{"traefik-static.yaml", readme, []string{"3.7"}},
	} {
		pages := read(t, "docs/gateway.md") + read(t, sample.page)
		file := strings.ReplaceAll(read(t, "deploy/gateways/"+sample.file), "address: 127.0.0.1, port_value: ", "127.0.0.1:")
		for _, setting := range append(sample.settings, "127.0.0.1:") {
			if !strings.Contains(pages, setting) || !strings.Contains(file, setting) {
				t.Errorf("%q is not both in %s and in %s", setting, sample.page, sample.file)
			}
		}
	}
}

func TestSamplesReadmeListsTheTestedVersions(t *testing.T) {
	page := read(t, "deploy/gateways/README.md")
	pins := regexp.MustCompile(`([a-z]+)[a-z-]*==([\d.]+)`).FindAllStringSubmatch(
		read(t, "deploy/gateways/install")+read(t, "deploy/gateways/requirements.txt"), -1)
	if len(pins) == 0 {
		t.Fatal("deploy/gateways pins no versions")
	}
	for _, pin := range pins {
		if !regexp.MustCompile(`(?im)^\| ` + pin[1] + `.* ` + regexp.QuoteMeta(pin[2]) + ` \|`).MatchString(page) {
			t.Errorf("deploy/gateways/README.md doesn't list %s", pin[0])
		}
	}
}

// Two gateways may run on one machine while users move from one to the other. HAProxy and Caddy can listen on the same port without
// an error. HAProxy's requests for a decision then often reach Caddy, and its clients pass uncounted.
func TestGatewaysShareNoPortOfTheirOwn(t *testing.T) {
	address := regexp.MustCompile(`127\.0\.0\.1:(\d{4,5})\b`)
	owner := map[string]string{}
	for _, gateway := range []struct {
		name  string
		files []string
	}{
		{"nginx", []string{"nginx.conf", "sluice-allowance.conf"}},
		{"Caddy", []string{"Caddyfile"}},
		{"HAProxy", []string{"haproxy.cfg", "haproxy.lua"}},
		{"Traefik", []string{"traefik.yaml", "traefik-static.yaml"}},
		{"Envoy", []string{"envoy.yaml"}},
	} {
		for _, file := range gateway.files {
			for _, m := range address.FindAllStringSubmatch(read(t, "deploy/gateways/"+file), -1) {
				switch port := m[1]; port {
				case "7070", "7080", "8080", "9000": // nodes, clients and the API
				default:
					if other := owner[port]; other != "" && other != gateway.name {
						t.Errorf("%s and %s both use port %s", other, gateway.name, port)
					}
					owner[port] = gateway.name
				}
			}
		}
	}
	if len(owner) == 0 {
		t.Error("no gateway has a port of its own")
	}
}
