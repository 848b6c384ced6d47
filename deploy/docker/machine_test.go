//go:build docker && linux

package docker_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

const root = "../.."

// A machine is a Docker daemon in namespaces of its own. It has no way out, and ends with the test.
type machine struct {
	t      *testing.T
	dir    string
	daemon *exec.Cmd
}

// startMachine needs root, Debian's docker.io, and the files that make test-docker puts into bin/docker.
func startMachine(t *testing.T) *machine {
	m := &machine{t: t, dir: t.TempDir()}
	log, err := os.Create(filepath.Join(m.dir, "daemon.log"))
	if err != nil {
		t.Fatal(err)
	}
	m.daemon = exec.CommandContext(t.Context(), "unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "testdata/machine", m.dir)
	m.daemon.Stdout, m.daemon.Stderr = log, log
	if err := m.daemon.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = m.daemon.Wait()
		_ = log.Close()
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("the daemon's log ends with:\n%s", text[max(len(text)-2000, 0):])
		}
	})
	testwait.NoError(t, "the daemon listens", func() error {
		_, err := os.Stat(filepath.Join(m.dir, "docker.sock"))
		return err
	})
	m.await("docker info")
	m.run(`mkdir -p ~/.docker/cli-plugins && ln -s "$PWD/bin/docker/compose/bin/docker-compose" ~/.docker/cli-plugins
		deploy/docker/testdata/base-images bin/docker/sluice`)
	return m
}

// try runs a script on the machine, in the root of the repository, and returns its standard output.
func (m *machine) try(script string) (string, error) {
	repository, err := filepath.Abs(root)
	if err != nil {
		return "", err
	}
	cmd := exec.CommandContext(m.t.Context(), "nsenter", "--target", fmt.Sprint(m.daemon.Process.Pid), "--net", "--mount",
		"bash", "-euo", "pipefail", "-c", `cd "$0"; sudo() { "$@"; }; `+script, repository)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" + m.dir, "DOCKER_HOST=unix://" + m.dir + "/docker.sock"}
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", script, err, out, &stderr)
	}
	return string(out), err
}

func (m *machine) run(script string) string {
	m.t.Helper()
	out, err := m.try(script)
	if err != nil {
		m.t.Fatal(err)
	}
	return out
}

// await repeats a script that changes nothing, until it succeeds.
func (m *machine) await(script string) {
	m.t.Helper()
	testwait.NoError(m.t, script, func() error {
		_, err := m.try(script)
		return err
	})
}

func (m *machine) expect(script, want string) {
	m.t.Helper()
	if out := m.run(script); !strings.Contains(out, want) {
		m.t.Errorf("%s printed %q, want %q", script, out, want)
	}
}

var shellBlock = regexp.MustCompile("(?ms)^```sh\n(.*?)^```$")

// step returns the first shell block of a page that contains text.
func step(t *testing.T, page, text string) string {
	t.Helper()
	markdown, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range shellBlock.FindAllStringSubmatch(string(markdown), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("%s has no step with %q", page, text)
	return ""
}

// without returns script without the lines that begin with one of the commands.
func without(script string, commands ...string) string {
	return regexp.MustCompile(`(?m)^(`+strings.Join(commands, "|")+`).*$`).ReplaceAllString(script, "")
}
