//go:build gateways

// Package gateways_test runs real gateways with the files of this folder, and holds what their clients see to the API's
// contract. `make test-gateways` installs them and runs all of it. For one program:
//
//	make test-gateways ARGS='-run /^envoy$$'
//	make test-gateways ARGS='-run TestBadDay/^envoy$$'
//
// Each gateway with a sample configuration is a [program] with a file of its own, such as nginx_test.go, and a place in programs. All go through the same
// cases: [cases] with one gateway before a healthy node, [TestVariants] with what users change in the files, [TestUndecided] before
// limiters that decide nothing, [TestAllowance] for how many requests pass then, and [TestBadDay]
// before three processes of `sluice serve` that are restarted, killed and frozen.
// To add a program:
//
//  1. Write its files as users need them. They name the nodes as 127.0.0.1 to 127.0.0.3 with the default ports, the API as
//     127.0.0.1:9000 and the listener as 127.0.0.1:8080. The tests replace these, written host:port or as Envoy has them
//     (address: HOST, port_value: PORT). Any other port of 127.0.0.1 is one that the gateway has for itself, and is
//     replaced by a free one.
//  2. Describe it as a program. What users change by hand, such as comments that they uncomment for TLS, is an [edit].
//     Add two versions of it to the script "install", and a site for [TestExistingSite] to testdata/site.
//  3. What it cannot do goes into its field cannot, with the reason.
package gateways_test

import (
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// programs are the gateways that have a sample configuration. proxies_test.go has the others.
var programs = []*program{nginx, envoy}

// A program is a gateway, with the files that this folder has for it.
type program struct {
	name    string
	files   []string
	texts   map[string]string                   // by their names, in place of files
	command func(path, folder string) *exec.Cmd // starts it with the copies of the files that folder has
	path    string                              // of the executable; by default, the current version
	sluice  string                              // in the simple setup, the path of the sluice executable

	// failOpen makes it forward the requests that get no decision.
	failOpen edit
	// tls makes it speak TLS to the nodes. Beside the files lie ca.pem, with the nodes' authority, and the gateway's own
	// gateway.pem and gateway.key. The certificates of all nodes have the name sluice.internal.
	tls edit
	// sixAtOnce has it send the nodes six requests at a time, in place of hundreds.
	sixAtOnce edit
	// token makes it send routeToken with every call to the nodes.
	token edit
	// byRoute gives requests to /api/reports/ a cost of 5, and those to /api/partners/ the tier enterprise. The token that
	// allows it to is routeToken.
	byRoute edit
	// smallAllowance changes the four numbers of the allowance to smallKeyAllowance and
	// smallTotalAllowance.
	smallAllowance edit

	cannot map[string]string // names of cases that are left out, and why it cannot pass them
}

// An edit is what a user changes in the files: old text and new text in turn. All old text must be there.
type edit []string

// A setup says what differs from the files.
type setup struct {
	grpc, http [3]string // addresses of the nodes
	api        string    // its address
	listener   string    // "": a free address
	edits      []edit
	beside     map[string]string // files to copy into the gateway's folder, by their names there

	sluiceGateway string // its address in the simple setup, which start sets
	sluiceEdits   []edit // of its configuration
	keepAddresses bool   // the files already have the addresses of this test
}

// The host and port of an address, as host:port or in Envoy's YAML.
var address = regexp.MustCompile(`(127\.0\.0\.[123])(:|, port_value: )(\d{4,5})\b`)

// A gateway is a program that runs.
type gateway struct {
	*program
	url string
	log *strings.Builder // complete once it has ended

	api  *api
	node *server.Node // where it has a healthy one
}

// start starts the program, which ends with the test.
func (p *program) start(t *testing.T, s setup) *gateway {
	t.Helper()
	if s.listener == "" {
		s.listener = freeAddress(t)
	}
	if p.sluice != "" {
		s.sluiceGateway = startSluiceGateway(t, p.sluice, s)
	}
	path, folder := p.path, t.TempDir()
	if path == "" {
		path = installed(t, "current", p.name)
	}
	p.write(t, folder, s)
	for name, from := range s.beside {
		pkitest.Copy(t, filepath.Join(folder, name), from)
	}
	cmd := p.command(path, folder)
	cmd.Dir = folder
	g := &gateway{program: p, url: "http://" + s.listener, log: new(strings.Builder)}
	cmd.Stdout, cmd.Stderr = g.log, g.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { _ = cmd.Wait(); close(ended) }()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		<-ended
		if t.Failed() {
			t.Logf("%s said: %s", p.name, g.log)
		}
	})
	testwait.Until(t, p.name+" has its routes", func() bool {
		select {
		case <-ended:
			t.Fatal(p.name, " ended")
		default:
		}
		// A pooled connection would count toward the gateway's limits until some other test closes it.
		probe := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
		resp, err := probe.Get(g.url + "/api/")
		if err != nil {
			return false
		}
		resp.Body.Close()
		return resp.StatusCode != http.StatusNotFound // Traefik listens before it has its routes
	})
	return g
}

// read returns the texts of the program's files, by their names.
func (p *program) read(t *testing.T) map[string]string {
	t.Helper()
	if p.texts != nil {
		return maps.Clone(p.texts)
	}
	texts := map[string]string{}
	for _, name := range p.files {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		texts[name] = string(b)
	}
	return texts
}

// write puts the program's files into the folder, first edited, then with other addresses.
func (p *program) write(t *testing.T, folder string, s setup) {
	t.Helper()
	own := map[string]string{}
	texts := p.read(t)
	for _, e := range s.edits {
		e.apply(t, texts)
	}
	for name, text := range texts {
		text = address.ReplaceAllStringFunc(text, func(found string) string {
			m := address.FindStringSubmatch(found)
			host, port, err := net.SplitHostPort(s.replacement(t, m[1], m[3], own))
			if err != nil {
				t.Fatal(err)
			}
			return host + m[2] + port
		})
		file := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// replacement returns what stands for an address of the files.
func (s *setup) replacement(t *testing.T, host, port string, own map[string]string) string {
	at := net.JoinHostPort(host, port)
	if s.keepAddresses {
		return at
	}
	node := host[len(host)-1] - '1'
	switch port {
	case "7070":
		return s.grpc[node]
	case "7080":
		return s.http[node]
	case "9000":
		return s.api
	case "8080":
		return s.listener
	case "8081":
		return s.sluiceGateway
	}
	if own[at] == "" {
		own[at] = freeAddress(t)
	}
	return own[at]
}

// uncommented returns the edit that makes the comment below a heading, a comment too, part of a file.
func uncommented(file, heading string) edit {
	b, err := os.ReadFile(file)
	if err != nil {
		panic(err)
	}
	_, below, found := strings.Cut(string(b), heading+"\n")
	if !found {
		panic(file + " has no heading " + heading)
	}
	var old, plain strings.Builder
	for line := range strings.Lines(below) {
		text := strings.TrimLeft(line, " ")
		if !strings.HasPrefix(text, "# ") {
			break
		}
		old.WriteString(line)
		plain.WriteString(line[:len(line)-len(text)] + text[len("# "):])
	}
	return edit{old.String(), plain.String()}
}

func (e edit) apply(t *testing.T, texts map[string]string) {
	t.Helper()
	for i := 0; i < len(e); i += 2 {
		found := false
		for name, text := range texts {
			if strings.Contains(text, e[i]) {
				found = true
				texts[name] = strings.ReplaceAll(text, e[i], e[i+1])
			}
		}
		if !found {
			t.Fatalf("no file has %q, which users are to change", e[i])
		}
	}
}

// can reports whether the program is to pass a case, and logs why if it is not.
func (p *program) can(t *testing.T, name string) bool {
	why := p.cannot[name]
	if why != "" {
		t.Logf("%s: not %q: %s", p.name, name, why)
	}
	return why == ""
}
