package stack

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/overten/sluice/bench/internal/fleet"
)

// embedded has a configuration without the limiter for each proxy, and the apps.
//
//go:embed plain apps
var embedded embed.FS

// A Target is something that limits requests to an API: a gateway, or an app with a middleware.
type Target struct {
	Name   string
	simple bool // it runs in the simple setup, and only forwards to `sluice gateway`
	app    bool // it is the API itself

	// prepare writes what the target needs into the launch's folder, and returns its command line.
	prepare func(launch) ([]string, error)
}

// A launch is one start of a target.
type launch struct {
	Config
	dir     string // the working directory; at first it is empty
	address string // to listen on
	nodes   string // the gRPC addresses, separated by commas
	plain   bool   // without the limiter
}

// The targets. All fail open, except SluiceClosed.
var (
	Nginx        = Target{Name: "nginx", prepare: nginx}
	Caddy        = Target{Name: "caddy", simple: true, prepare: caddy}
	HAProxy      = Target{Name: "haproxy", simple: true, prepare: haproxy}
	Traefik      = Target{Name: "traefik", simple: true, prepare: traefik}
	Envoy        = Target{Name: "envoy", prepare: envoy}
	Sluice       = Target{Name: "sluice", prepare: sluiceGateway("fail: open\n")}
	SluiceClosed = Target{Name: "sluice-closed", prepare: sluiceGateway("fail: closed\n")}
	HTTPLimit    = Target{Name: "httplimit", app: true, prepare: goApp(httplimitCommand)}
	Express      = Target{Name: "express", app: true, prepare: expressApp}
	FastAPI      = Target{Name: "fastapi", app: true, prepare: fastAPIApp}

	SluiceAllowance    = Target{Name: "sluice-allowance", prepare: sluiceGateway("fail: open\nallowance: {}\n")}
	HTTPLimitAllowance = Target{Name: "httplimit-allowance", app: true, prepare: goApp(allowanceCommand)}
)

// failOpen changes the line of each shipped file that makes it fail open.
var failOpen = strings.NewReplacer(
	"# set $sluice_fail open;", "set $sluice_fail open;",
	"failure_mode_allow: false", "failure_mode_allow: true",
	"\nfail: closed\n", "\nfail: open\n",
)

// SluiceWith returns the target Sluice with further lines in its configuration.
func SluiceWith(settings string) Target {
	return Target{Name: Sluice.Name, prepare: sluiceGateway("fail: open\n" + settings)}
}

// copyFiles copies the configurations of all proxies, with or without the limiter.
func (l launch) copyFiles() error {
	if l.plain {
		return l.copyEmbedded("plain")
	}
	return os.CopyFS(l.dir, os.DirFS(l.Files))
}

func (l launch) program(name string) string { return filepath.Join(l.Programs, name) }

func (l launch) copyEmbedded(folder string) error {
	files, err := fs.Sub(embedded, folder)
	if err != nil {
		return err
	}
	return os.CopyFS(l.dir, files)
}

func (l launch) write(name, text string) error {
	return os.WriteFile(filepath.Join(l.dir, name), []byte(text), 0o600)
}

func nginx(l launch) ([]string, error) {
	if err := l.copyFiles(); err != nil {
		return nil, err
	}
	file := filepath.Join(l.dir, "nginx.conf")
	shipped, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	adapted, err := adaptNginx(failOpen.Replace(string(shipped)))
	if err != nil {
		return nil, err
	}
	// The workers stay root, which may be the only user in the namespace.
	line := []string{l.program("nginx"), "-p", l.dir, "-c", file, "-e", "stderr", "-g", "daemon off; user root; pid nginx.pid;"}
	return line, l.write("nginx.conf", adapted)
}

var (
	nginxEvents = regexp.MustCompile(`(?m)^events\s*\{[^}]*\}`)
	nginxHTTP   = regexp.MustCompile(`(?m)^http\s*\{`)
)

// adaptNginx makes the only changes to a shipped file, except for failOpen and a moved listener.
// nginx gets as many connections as a production server has, no access log, like the other gateways,
// and no files outside its folder.
func adaptNginx(conf string) (string, error) {
	if !nginxEvents.MatchString(conf) || !nginxHTTP.MatchString(conf) {
		return "", errors.New("nginx.conf needs the blocks events and http, each at the start of a line")
	}
	var settings strings.Builder
	settings.WriteString(" access_log off;")
	for _, module := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		fmt.Fprintf(&settings, " %s_temp_path %[1]s;", module)
	}
	conf = nginxEvents.ReplaceAllString(conf, "events { worker_connections 16384; }")
	return nginxHTTP.ReplaceAllString(conf, "$0"+settings.String()), nil
}

func caddy(l launch) ([]string, error) {
	return []string{l.program("caddy"), "run", "--config", "Caddyfile"}, l.copyFiles()
}

func haproxy(l launch) ([]string, error) {
	return []string{l.program("haproxy"), "-f", "haproxy.cfg"}, l.copyFiles()
}

func traefik(l launch) ([]string, error) {
	return []string{l.program("traefik"), "--configFile=traefik-static.yaml"}, l.copyFiles()
}

func envoy(l launch) ([]string, error) {
	if err := l.copyFiles(); err != nil {
		return nil, err
	}
	shipped, err := os.ReadFile(filepath.Join(l.dir, "envoy.yaml"))
	if err != nil {
		return nil, err
	}
	moved := strings.Replace(failOpen.Replace(string(shipped)), envoyAddress(Address), envoyAddress(l.address), 1)
	return []string{l.program("envoy"), "-c", "envoy.yaml", "--log-level", "warn", "--disable-hot-restart"}, l.write("envoy.yaml", moved)
}

// envoyAddress returns host:port as envoy.yaml has it.
func envoyAddress(address string) string {
	return "address: " + strings.Replace(address, ":", ", port_value: ", 1)
}

// sluiceGateway prepares `sluice gateway` with further lines in its configuration. The gateway gets
// the nodes' policy, as the manual advises.
func sluiceGateway(settings string) func(launch) ([]string, error) {
	return func(l launch) ([]string, error) {
		config := fmt.Sprintf("limiter: [%s]\npolicy: policy.yaml\n%s", l.nodes, settings)
		if l.plain {
			config += "routes: [{pattern: /, public: true, unlimited: true}]\n"
		}
		return l.sluiceGatewayWith(config)
	}
}

// behindProxy prepares the `sluice gateway` of the simple setup. The shipped file gets the nodes'
// policy, as its comments advise.
func behindProxy(l launch) ([]string, error) {
	config, err := os.ReadFile(filepath.Join(l.Files, "gateway.yaml"))
	if err != nil {
		return nil, err
	}
	return l.sluiceGatewayWith(failOpen.Replace(string(config)) + "policy: policy.yaml\n")
}

func (l launch) sluiceGatewayWith(config string) ([]string, error) {
	line := []string{l.Binary, "gateway", "--listen", l.address, "--upstream", "http://" + apiAddress, "--config", "gateway.yaml", "--admin", gatewayAdmin}
	return line, errors.Join(l.write("gateway.yaml", config), l.write("policy.yaml", l.Policy), l.write(fleet.TokenFile, fleet.Token("sluice")))
}

func goApp(command string) func(launch) ([]string, error) {
	return func(l launch) ([]string, error) {
		self, err := os.Executable()
		return []string{self, command, l.nodes}, err
	}
}

func expressApp(l launch) ([]string, error) {
	modules, err := l.installed("typescript", "node_modules")
	if err != nil {
		return nil, err
	}
	return []string{"node", "express.mjs"}, errors.Join(l.copyEmbedded("apps"), os.Symlink(modules, filepath.Join(l.dir, "node_modules")))
}

func fastAPIApp(l launch) ([]string, error) {
	python, err := l.installed("python", "venv", "bin", "python")
	return []string{python, "fastapi_app.py"}, errors.Join(err, l.copyEmbedded("apps"))
}

// installed returns the path of something that the tests of clients/ have installed.
func (l launch) installed(elements ...string) (string, error) {
	path := filepath.Join(l.Clients, filepath.Join(elements...))
	if _, err := os.Stat(path); err != nil {
		return "", fmt.Errorf("the client is not installed, which make test-flood does: %w", err)
	}
	return path, nil
}
