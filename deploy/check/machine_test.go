package check_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A machine is a folder into which the real apt and dpkg install, with a real node on its own loopback
// address. Only sudo and systemctl are stand-ins.
type machine struct {
	t              *testing.T
	name, ip, root string
	subnet         int
}

// systemctl follows the node's unit. A start succeeds once the node has opened its ports, and fails if the
// process exits before that. A starting node executes itself again, and may look like a zombie in /proc
// meanwhile, so the start asks for its child process instead.
const systemctl = `#!/bin/bash
is_running() { [ -s "$ROOT/pid" ] && grep -qs '^State:.[^Z]' "/proc/$(cat "$ROOT/pid")/status"; }
if [ "$1" != start ] && is_running; then
  kill "$(cat "$ROOT/pid")"
  while is_running; do sleep 0.05; done
fi
rm -f "$ROOT/pid"
[ "$1" != stop ] || exit 0
env $(grep -v '^#' "$ROOT/etc/sluice/env") "$ROOT/usr/bin/sluice" serve >>"$ROOT/log" 2>&1 </dev/null &
echo $! >"$ROOT/pid"
until (: <>"/dev/tcp/${SLUICE_ADMIN/://}") 2>/dev/null; do
  kill -0 $! 2>/dev/null || { echo "Job for sluice.service failed" >&2; exit 1; }
  sleep 0.05
done
`

// emptySystem lets apt install into the current folder, without the configuration of the computer that runs the test.
const emptySystem = `
mkdir -p path backup etc/apt/{apt.conf.d,preferences.d,sources.list.d} var/{cache/apt/archives/partial,log/apt}
mkdir -p var/lib/{apt/lists/partial,dpkg/{info,updates}}
for name in sluice sluice-gateway; do echo "$name:x:$(id -u):$(id -g):::"; done >etc/passwd
printf '%s\n' 'Package: passwd' 'Status: install ok installed' 'Version: 1' 'Architecture: all' 'Maintainer: nobody' \
  'Description: stand-in' >var/lib/dpkg/status
# The settings name files by their paths in the test, and the package's scripts put DPKG_ROOT in front of those.
mkdir -p ".$(dirname "$PWD")" && ln -s "$PWD" ".$PWD"
cat >apt.conf <<END
Dir "$PWD/";
Dir::State::status "$PWD/var/lib/dpkg/status";
Dir::Bin::dpkg "$(command -v dpkg)";
APT::Sandbox::User "$(id -un)";
DPkg::Options { "--root=$PWD"; "--log=/dev/null"; "--force-script-chrootless,not-root,unsafe-io"; };
END
`

// newMachine returns a machine with the packages of the folder dist in its bin/dist. Its
// address is 127.0.subnet.number, so each test needs its own subnet.
func newMachine(t *testing.T, subnet, number int, dist string) *machine {
	t.Helper()
	m := &machine{t, fmt.Sprint("node-", number), fmt.Sprintf("127.0.%d.%d", subnet, number), t.TempDir(), subnet}
	shell(t, m.root, emptySystem+`mkdir bin; cp -r "$DIST" bin/dist`, "DIST="+dist)
	writeProgram(t, filepath.Join(m.root, "path/systemctl"), systemctl)
	writeProgram(t, filepath.Join(m.root, "path/sudo"), "#!/bin/sh\nexec \"$@\"\n")
	t.Cleanup(func() {
		m.run("systemctl stop sluice")
		if log, _ := os.ReadFile(filepath.Join(m.root, "log")); t.Failed() {
			t.Logf("log of %s:\n%s", m.name, log)
		}
	})
	return m
}

// try runs commands in a shell without a terminal, which goes on after an error as a reader's does.
func (m *machine) try(commands string) (output string, err error) {
	local := strings.NewReplacer("/var/lib/", m.root+"/var/lib/", "/etc/", m.root+"/etc/", "/backup/", m.root+"/backup/")
	cmd := exec.Command("bash", "-c", local.Replace(commands))
	cmd.Dir = m.root
	cmd.Env = append(os.Environ(), "ROOT="+m.root, "DPKG_ROOT="+m.root, "APT_CONFIG="+m.root+"/apt.conf", "SLUICE_ADMIN="+m.ip+":7090",
		"PATH="+m.root+"/path:"+m.root+"/usr/bin:"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (m *machine) run(commands string) string {
	m.t.Helper()
	out, err := m.try(commands)
	if err != nil {
		m.t.Fatalf("%s: %v\n%s\n%s", m.name, err, commands, out)
	}
	return out
}

// wantFailure runs commands that must fail with a message that contains cause.
func (m *machine) wantFailure(commands, cause string) {
	m.t.Helper()
	if out, err := m.try(commands); err == nil || !strings.Contains(out, cause) {
		m.t.Fatalf("%s: want a failure with %q, got %v\n%s\n%s", m.name, cause, err, commands, out)
	}
}

// configure writes the operator's files, for a cluster of three nodes with a monthly quota.
func (m *machine) configure() {
	m.run(fmt.Sprintf(`cat >/etc/sluice/env <<END
SLUICE_NAME=%[1]s
SLUICE_POLICY=/etc/sluice/policy.yaml
SLUICE_KEY_FILE=/etc/sluice/cluster.key
SLUICE_DATA_DIR=/var/lib/sluice
SLUICE_JOIN=127.0.%[3]d.1:7946,127.0.%[3]d.2:7946,127.0.%[3]d.3:7946
SLUICE_BOOTSTRAP_AFTER=5s
SLUICE_GRPC=%[2]s:7070
SLUICE_PEER=%[2]s:7071
SLUICE_HTTP=%[2]s:7080
SLUICE_GOSSIP=%[2]s:7946
END
echo 0123456789abcdef0123456789abcdef >/etc/sluice/cluster.key
echo 'tiers: {free: {windows: [{limit: 1000, per: calendar_month}]}}' >/etc/sluice/policy.yaml
echo 'limiter: [%[2]s:7070]' >/etc/sluice-gateway/gateway.yaml
rm /etc/sluice-gateway/policy.yaml`, m.name, m.ip, m.subnet))
}

// awaitHealthy returns the first status of a healthy cluster with that many nodes.
func (m *machine) awaitHealthy(members int) string {
	m.t.Helper()
	return m.run(fmt.Sprintf(`timeout 2m sh -c 'until sluice status --members %d >status; do sleep 0.2; done'; code=$?
		cat status; exit $code`, members))
}

const customers = 40

// spend has each customer use cost, and returns the sum of their counts afterward.
func (m *machine) spend(cost int) (used int) {
	m.t.Helper()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for customer := range customers {
		body := fmt.Sprintf(`{"key": "sk_live_%d", "cost": %d}`, customer, cost)
		resp := must(client.Post("http://"+m.ip+":7080/v1/check", "application/json", strings.NewReader(body)))(m.t)
		var result struct {
			Decision struct{ Limit, Remaining int }
		}
		err := json.NewDecoder(resp.Body).Decode(&result)
		if _ = resp.Body.Close(); err != nil || result.Decision.Limit == 0 {
			m.t.Fatalf("%s: no decision: %s, %v", m.name, resp.Status, err)
		}
		used += result.Decision.Limit - result.Decision.Remaining
	}
	return used
}

func (m *machine) wantUsed(when string, each int) {
	m.t.Helper()
	if got := m.spend(0); got != each*customers {
		m.t.Fatalf("%s: the customers have used %d, want %d", when, got, each*customers)
	}
}

// machines are the nodes of one cluster.
type machines []*machine

func (all machines) run(commands string) {
	for _, m := range all {
		m.t.Helper()
		m.run(commands)
	}
}

// start starts the nodes, and waits until they are a healthy cluster.
func (all machines) start() {
	all[0].t.Helper()
	all.run("systemctl start sluice")
	all[0].awaitHealthy(len(all))
}
