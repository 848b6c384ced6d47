package check_test

import (
	"regexp"
	"strings"
	"testing"
)

// Each gateway's page names what users change in that gateway's sample configuration.
func TestGatewayPagesNameWhatTheFilesHave(t *testing.T) {
	for _, sample := range []struct {
		file, page string
		settings   []string
	}{
		{"nginx.conf", "docs/gateways/nginx.md", []string{"$sluice_fail", "$sluice_origins", "sluice-tls.conf", "/api/runs/"}},
		{"envoy.yaml", "docs/gateways/envoy.md", []string{"failure_mode_allow", "transport_socket", "/api/runs/", "1.36"}},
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
