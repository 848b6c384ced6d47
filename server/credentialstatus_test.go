package server_test

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

const healthyHeadline = "healthy: customers are not affected. 1 node is serving."

// expectStatus compares the headline of sluice status, and the codes of its problems and notes. It
// returns their texts.
func expectStatus(t *testing.T, m *member, headline string, kinds ...diagnosis.Kind) string {
	t.Helper()
	report := m.healthReport(t)
	all := slices.Concat(report.ProblemDetails, report.NoteDetails)
	sameKind := func(m diagnosis.Message, kind diagnosis.Kind) bool { return m.Kind() == kind }
	if report.Headline != headline || !slices.EqualFunc(all, kinds, sameKind) {
		t.Errorf("got %q with %+v, want %q with the kinds %v", report.Headline, all, headline, kinds)
	}
	return strings.Join(diagnosis.Texts(all), "\n")
}

func expectText(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in: %s", part, text)
		}
	}
}

func TestStatusFollowsTheLifeOfACertificate(t *testing.T) {
	const expired = "not healthy: customers may be affected. a has an expired or invalid certificate."
	for _, expiring := range []string{"certificate", "CA"} {
		inBubble(t, func(t *testing.T) {
			lasting := pkitest.NewUntil(t, "lasting", 365*24*time.Hour)
			own, trusted := lasting.Issue("node.test"), filepath.Join(t.TempDir(), "ca.pem")
			renew := func() {
				lasting.IssueFrom(own, 0, 24*time.Hour, "node.test")
				pkitest.Copy(t, trusted, lasting.File)
			}
			renew()
			file := own.Cert
			if expiring == "CA" {
				file = trusted
				pkitest.Copy(t, trusted, pkitest.NewUntil(t, "short", time.Minute).File)
			} else {
				lasting.IssueFrom(own, -24*time.Hour, time.Minute, "node.test")
			}
			port := secure.Port{Cert: own.Cert, Key: own.Key, CA: trusted}
			node := newNodes(t).start("a", withAdmin, func(c *server.Config) { c.HTTP, c.Ports.GRPC, c.Ports.HTTP = "127.0.0.1:0", port, port })
			expectText(t, expectStatus(t, node, healthyHeadline, diagnosis.CertificateExpiring), "for grpc, http", file)
			time.Sleep(2 * time.Minute)
			expectText(t, expectStatus(t, node, expired, diagnosis.CertificateInvalid), "expired at", file)
			renew()
			time.Sleep(reloadTime)
			expectStatus(t, node, healthyHeadline) // a day is enough for a certificate that is issued for a day
		})
	}
}

func TestStatusReportsEveryRejectedCredentialFile(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		gateways, nodes := pkitest.New(t, "gateways"), pkitest.New(t, "nodes")
		serving, peer := nodes.Issue("node.test"), nodes.Issue("node.test")
		grpcTokens, httpTokens, lookupToken := newSecret(t).known, newSecret(t).known, newSecret(t).known
		lookupCA := pkitest.New(t, "application").File
		p, err := policy.Parse([]byte(clusterPolicy + "key_lookup: {url: 'https://" + closedPort(t) + "/', token_file: " + lookupToken + ", ca_file: " + lookupCA + "}"))
		if err != nil {
			t.Fatal(err)
		}
		node := newNodes(t).start("a", withAdmin, func(c *server.Config) {
			c.Policy, c.HTTP, c.HTTPTokenFile = p, "127.0.0.1:0", httpTokens
			c.Ports.GRPC = secure.Port{Cert: serving.Cert, Key: serving.Key, CA: gateways.File, TokenFile: grpcTokens}
			c.Ports.Peer = secure.Port{Cert: peer.Cert, Key: peer.Key, CA: nodes.File}
		})
		for file, port := range map[string]string{
			serving.Cert: "grpc", serving.Key: "grpc", gateways.File: "grpc", grpcTokens: "grpc", httpTokens: "http-token-file",
			peer.Key: "peer", nodes.File: "peer", lookupToken: "key_lookup", lookupCA: "key_lookup",
		} {
			good, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			metric := `sluice_credential_file_rejected{port="` + port + `"} `
			pkitest.Write(t, file, nil)
			time.Sleep(reloadTime)
			expectText(t, expectStatus(t, node, "not healthy, but customers are not affected: a rejected a credential file.",
				diagnosis.CredentialsRejected), file)
			if _, page := node.page("/metrics"); !strings.Contains(page, metric+"1") {
				t.Errorf("%s is not 1", metric)
			}
			pkitest.Write(t, file, good)
			time.Sleep(reloadTime)
			expectStatus(t, node, healthyHeadline)
			if _, page := node.page("/metrics"); !strings.Contains(page, metric+"0") {
				t.Errorf("%s is not 0", metric)
			}
		}
	})
}

func TestRejectedCallersAreANoteWhileTheyLast(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		node := newNodes(t).start("a", withAdmin, func(c *server.Config) { c.Ports.GRPC.TokenFile = newSecret(t).known })
		const hostile = "<script>a-wrong-token"
		stranger := sluicev1.NewRateLimiterServiceClient(credential{token: hostile}.dial(t, node.Addr()))
		call := func(times int, pause time.Duration) {
			for range times {
				if _, err := stranger.Check(t.Context(), &sluicev1.CheckRequest{Key: "k"}); err == nil {
					t.Fatal("the stranger got a decision")
				}
				time.Sleep(pause)
			}
		}
		call(20, 0)
		expectText(t, expectStatus(t, node, healthyHeadline, diagnosis.CallersRejected), "--grpc", "127.0.0.1 (wrong_token, 20 times)")
		call(20, time.Second)
		text := expectStatus(t, node, "healthy: the nodes work, but customers may be affected. A caller keeps being rejected.", diagnosis.CallersLockedOut)
		if strings.Contains(text, hostile) {
			t.Errorf("the note has the token: %s", text)
		}
		time.Sleep(time.Minute)
		expectStatus(t, node, healthyHeadline)
	})
}

func TestTheCredentialFaultsOfAGatewayHaveTheirSeverity(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		node := newNodes(t).start("a", withAdmin)
		for fault, want := range map[gatewayv1.CredentialFault]struct {
			headline string
			kinds    []diagnosis.Kind
		}{
			gatewayv1.CredentialFault_CREDENTIAL_FAULT_CERTIFICATE_EXPIRING: {healthyHeadline, []diagnosis.Kind{diagnosis.CertificateExpiring}},
			gatewayv1.CredentialFault_CREDENTIAL_FAULT_CERTIFICATE_INVALID: {
				"not healthy: customers may be affected. A certificate is invalid at gateway web:80.", []diagnosis.Kind{diagnosis.CertificateInvalid},
			},
			gatewayv1.CredentialFault_CREDENTIAL_FAULT_FILE_REJECTED: {
				"not healthy, but customers are not affected: gateway web:80 rejected a credential file.", []diagnosis.Kind{diagnosis.CredentialsRejected},
			},
			99: {healthyHeadline, nil},
		} {
			report := &gatewayv1.ReportCredentialsRequest{Gateway: "web:80", Fault: fault, Text: "the cause"}
			if _, err := gatewayv1.NewGatewayServiceClient(node.conn).ReportCredentials(t.Context(), report); err != nil {
				t.Fatal(err)
			}
			expectStatus(t, node, want.headline, want.kinds...)
			time.Sleep(time.Minute)
		}
	})
}

func TestAPortScannerDoesNotChangeTheHeadline(t *testing.T) {
	const lockedOut = "healthy: the nodes work, but customers may be affected. A caller keeps being rejected."
	const grpcPreface, brokenHello = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "\x16\x03\x01\x00\x04\x02\x00\x00\x00"
	for name, test := range map[string]struct {
		sends    []string
		headline string
		note     diagnosis.Kind
	}{
		"a gateway without TLS": {[]string{grpcPreface}, lockedOut, diagnosis.CallersLockedOut},
		"a web scanner":         {[]string{"GET /wp-login.php HTTP/1.1\r\n\r\n"}, healthyHeadline, diagnosis.CallersRejected},
		"a TLS scanner":         {[]string{brokenHello}, healthyHeadline, diagnosis.CallersRejected},
		"several protocols":     {[]string{grpcPreface, "SSH-2.0-scanner\r\n", brokenHello}, healthyHeadline, diagnosis.CallersRejected},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				own := pkitest.New(t, "ours").Issue("node.test")
				node := newNodes(t).start("a", withAdmin, func(c *server.Config) { c.Ports.GRPC = secure.Port{Cert: own.Cert, Key: own.Key} })
				for range 20 {
					for _, text := range test.sends {
						conn, err := dialer(t)(t.Context(), node.Addr())
						if err != nil {
							t.Fatal(err)
						}
						_, _ = io.WriteString(conn, text)
						time.Sleep(time.Second)
						conn.Close()
					}
				}
				expectStatus(t, node, test.headline, test.note)
			})
		})
	}
}
