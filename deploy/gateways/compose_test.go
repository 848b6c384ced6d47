//go:build gateways

package gateways_test

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// A service is what the test reads of one in ../compose.yaml.
type service struct {
	Build       struct{ Context, Dockerfile string }
	Image       string
	Hostname    string
	Command     []string
	Environment struct {
		AdminTokenFile string `yaml:"SLUICE_ADMIN_TOKEN_FILE"`
	}
	Volumes     []string // SOURCE:TARGET, optionally with :ro
	Ports       []string // IP:PORT:PORT
	Healthcheck struct{ Test []string }
}

// A composition stands in for Docker: it runs services as processes. Each port of each service is a free one on loopback.
type composition struct {
	t         *testing.T
	services  map[string]service
	sluice    string            // the program's path
	volumes   string            // the directory of the named volumes
	addresses map[string]string // on loopback, by SERVICE:PORT
}

// The services of ../compose.yaml limit a key, and keep its count when a node stops.
func TestCompose(t *testing.T) {
	c := readCompose(t)
	names := []string{"node-1", "node-2", "node-3"}
	var nodes []*process
	for _, name := range names {
		nodes = append(nodes, c.startNode(name))
	}
	for _, name := range names {
		testwait.Until(t, name+" is healthy", func() bool { return c.exec(name, c.services[name].Healthcheck.Test[2:]...) == nil })
	}
	testwait.Until(t, "the nodes are one cluster", func() bool { return c.exec("node-1", "status", "--members", "3") == nil })
	c.startNginx("api", c.address("api", "9000"))
	g := c.startNginx("nginx", c.published("nginx", "8080"))

	key := newKey()
	for _, remaining := range []string{"4", "3", "2"} {
		g.send(t, "GET", "/", key, "").says(t, 200, `{"hello":"world"}`, "X-RateLimit-Remaining", remaining)
	}
	nodes[1].stop(syscall.SIGTERM)
	for _, remaining := range []string{"1", "0"} {
		g.send(t, "GET", "/", key, "").wants(t, 200, "X-RateLimit-Remaining", remaining)
	}
	g.send(t, "GET", "/", key, "").wants(t, 429)
	if err := c.exec("node-1", "top"); err != nil {
		t.Error("sluice top:", err)
	}
	page, err := do(t, "GET", "http://any:sluice-demo-token@"+c.published("node-1", "7090")+"/statusz", "", "")
	if err != nil {
		t.Fatal(err)
	}
	page.wants(t, 200)
}

// readCompose reads ../compose.yaml, and builds the program. It fails the test if the file needs a variable or a Dockerfile that is
// not there, or publishes a port beyond loopback.
func readCompose(t *testing.T) *composition {
	text, err := os.ReadFile("../compose.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(text), "$") {
		t.Error("compose.yaml has a variable")
	}
	var file struct{ Services map[string]service }
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	for name, s := range file.Services {
		if _, err := os.ReadFile(filepath.Join("..", s.Build.Context, s.Build.Dockerfile)); s.Image == "" && err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for _, port := range s.Ports {
			if !strings.HasPrefix(port, "127.0.0.1:") {
				t.Errorf("%s publishes %s beyond loopback", name, port)
			}
		}
	}
	return &composition{t: t, services: file.Services, sluice: sluiceBinary(t), volumes: t.TempDir(), addresses: map[string]string{}}
}

// address returns the address on loopback that stands for a port of the service called name.
func (c *composition) address(name, port string) string {
	at := name + ":" + port
	if c.addresses[at] == "" {
		c.addresses[at] = freeAddress(c.t)
	}
	return c.addresses[at]
}

// published is address for the port that the service publishes as hostPort. It fails the test if there is none.
func (c *composition) published(name, hostPort string) string {
	for _, mapping := range c.services[name].Ports {
		if port, ok := strings.CutPrefix(mapping, "127.0.0.1:"+hostPort+":"); ok {
			return c.address(name, port)
		}
	}
	c.t.Fatalf("%s does not publish %s", name, hostPort)
	return ""
}

// onLoopback returns text, an argument or file of the service called name, with addresses on loopback in place of those of
// services. 0.0.0.0 is that service itself.
func (c *composition) onLoopback(name, text string) string {
	hosts := strings.Join(slices.Collect(maps.Keys(c.services)), "|")
	return regexp.MustCompile(`\b(0\.0\.0\.0|`+hosts+`):\d+`).ReplaceAllStringFunc(text, func(found string) string {
		host, port, _ := strings.Cut(found, ":")
		if host == "0.0.0.0" {
			host = name
		}
		return c.address(host, port)
	})
}

// mounts returns the paths of what is mounted into the service called name, by their paths in its container.
func (c *composition) mounts(name string) map[string]string {
	sources := map[string]string{}
	for _, volume := range c.services[name].Volumes {
		source, target, _ := strings.Cut(strings.TrimSuffix(volume, ":ro"), ":")
		if sources[target] = filepath.Join("..", source); !strings.HasPrefix(source, ".") {
			sources[target] = filepath.Join(c.volumes, source)
		}
	}
	return sources
}

// adminTokenFile returns the file that the service called name has in SLUICE_ADMIN_TOKEN_FILE.
func (c *composition) adminTokenFile(name string) string {
	folder, file := filepath.Split(c.services[name].Environment.AdminTokenFile)
	return filepath.Join(c.mounts(name)[filepath.Clean(folder)], file)
}

// startNode runs the command of the service called name until the test ends. It does not wait until the node is ready.
func (c *composition) startNode(name string) *process {
	log, err := os.Create(filepath.Join(c.t.TempDir(), name+".log"))
	if err != nil {
		c.t.Fatal(err)
	}
	n := &process{t: c.t, log: log, args: []string{c.sluice}}
	for _, arg := range c.services[name].Command {
		for target, source := range c.mounts(name) {
			arg = strings.ReplaceAll(arg, target, source)
		}
		n.args = append(n.args, c.onLoopback(name, arg))
	}
	n.args = append(n.args, "--name", c.services[name].Hostname, "--admin-token-file", c.adminTokenFile(name))
	n.start()
	c.t.Cleanup(n.end)
	return n
}

// exec runs sluice with args, a command for operators, as if in the container of the node called name. It returns an error
// unless the exit code is 0.
func (c *composition) exec(name string, args ...string) error {
	cmd := exec.Command(c.sluice, args...)
	cmd.Env = append(environment(), "SLUICE_ADMIN="+c.address(name, "7090"), "SLUICE_ADMIN_TOKEN_FILE="+c.adminTokenFile(name))
	return cmd.Run()
}

// startNginx runs nginx with the files that are mounted into the service called name, until the test ends. It returns when
// nginx answers at the address listener.
func (c *composition) startNginx(name, listener string) *gateway {
	p := *nginx
	p.path = installed(c.t, "current", nginx.name)
	p.name, p.texts = name, map[string]string{}
	for target, source := range c.mounts(name) {
		text, err := os.ReadFile(source)
		if err != nil {
			c.t.Fatal(err)
		}
		p.texts[strings.TrimPrefix(target, "/etc/nginx/")] = strings.ReplaceAll(c.onLoopback(name, string(text)), "127.0.0.1:7076", c.address(name, "7076"))
	}
	return p.start(c.t, setup{listener: listener, keepAddresses: true})
}
