package check_test

import (
	"archive/zip"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"helm.sh/helm/v4/pkg/chart/v2/loader"
)

// quickGo is go, except that in place of a binary it writes a line with the platform and the linker's flags.
const quickGo = `#!/bin/sh
[ "$1" = build ] || exec go "$@"
while [ "$1" != -o ]; do flags=$1; shift; done
mkdir -p "$(dirname "$2")" && echo "$GOOS/$GOARCH $flags" > "$2" && chmod +x "$2"
`

// shell runs a script in the folder dir, with env (NAME=VALUE) added to the environment, and returns its standard output.
func shell(t *testing.T, dir, script string, env ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), env...), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", script, err, out, &stderr)
	}
	return string(out)
}

// writeProgram writes an executable script to path.
func writeProgram(t *testing.T, path, script string) {
	t.Helper()
	// A process that another test starts now would inherit the open file, and the script couldn't run.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(path, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
}

// TestDist runs the script of make dist with stand-ins for the binaries, which would take minutes to build.
func TestDist(t *testing.T) {
	tmp := t.TempDir()
	dist := filepath.Join(tmp, "dist")
	writeProgram(t, filepath.Join(tmp, "go"), quickGo)
	shell(t, "../..", `deploy/dist "$DIST" linux/arm64 darwin/arm64 windows/amd64`, "DIST="+dist, "GO="+filepath.Join(tmp, "go"))
	version := strings.TrimSpace(shell(t, "../..", "cat cmd/sluice/VERSION"))
	name := "sluice_" + version

	t.Run("each file has a checksum", func(t *testing.T) {
		want := []string{
			"sluice-" + version + ".tgz", name + "_arm64.deb", name + "_darwin_arm64.tar.gz", name + "_image_arm64.tar",
			name + "_linux_arm64.tar.gz", name + "_windows_amd64.zip",
		}
		got := strings.Fields(shell(t, dist, "sha256sum --check SHA256SUMS | cut -d: -f1"))
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	})
	t.Run("archives have the binary of their platform", func(t *testing.T) {
		commit := strings.TrimSpace(shell(t, ".", "git rev-parse HEAD"))
		for platform, got := range map[string]string{
			"linux/arm64":   shell(t, dist, `tar -xzf *_linux_arm64.tar.gz -C .. && cd ../*_linux_arm64 && test -x sluice && cat sluice`),
			"darwin/arm64":  shell(t, dist, `tar -xzf *_darwin_arm64.tar.gz -C .. && cd ../*_darwin_arm64 && test -x sluice && cat sluice`),
			"windows/amd64": unzip(t, filepath.Join(dist, name+"_windows_amd64.zip"), name+"_windows_amd64/sluice.exe"),
		} {
			if !strings.HasPrefix(got, platform+" ") || !strings.Contains(got, "main.commit="+commit) {
				t.Errorf("the archive for %s has %q", platform, got)
			}
		}
	})
	t.Run("archive, package and image have the same binary", func(t *testing.T) {
		want := shell(t, dist, `tar -xzOf *_linux_arm64.tar.gz `+name+`_linux_arm64/sluice`)
		inPackage := shell(t, dist, `dpkg-deb --fsys-tarfile *.deb | tar -xO ./usr/bin/sluice`)
		manifest := shell(t, dist, `tar -xOf *_image_arm64.tar manifest.json`)
		layer := regexp.MustCompile(`"Layers":\["([^"]+)"`).FindStringSubmatch(manifest)
		if layer == nil || !strings.Contains(manifest, `sluice:`+version+`"`) {
			t.Fatalf("the image lacks a layer or the tag %s: %s", version, manifest)
		}
		inImage := shell(t, dist, `tar -xOf *_image_arm64.tar `+layer[1]+` | tar -xzO sluice`)
		if inPackage != want || inImage != want {
			t.Errorf("the archive has %q, the package %q, the image %q", want, inPackage, inImage)
		}
	})
	t.Run("the chart runs the image of its version", func(t *testing.T) {
		c, err := loader.Load(filepath.Join(dist, "sluice-"+version+".tgz"))
		if err != nil {
			t.Fatal(err)
		}
		rendered, err := renderChart(c, nil)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(rendered["sluice/templates/statefulset.yaml"], `image: "sluice:`+version+`"`) {
			t.Errorf("no image sluice:%s in %v", version, rendered)
		}
	})

	root := filepath.Join(tmp, "root")
	shell(t, dist, `dpkg-deb --raw-extract *.deb ../root`)
	t.Run("the package has what its units need", func(t *testing.T) { checkPackage(t, root, version) })
	for _, unit := range []string{"sluice", "sluice-gateway"} {
		t.Run("the life of "+unit+" under dpkg", func(t *testing.T) { checkPackageLife(t, filepath.Join(dist, name+"_arm64.deb"), unit) })
	}
	t.Run("the package installs with existing accounts", func(t *testing.T) { checkAccounts(t, filepath.Join(dist, name+"_arm64.deb")) })
	t.Run("only a removal of the package touches a node", func(t *testing.T) { checkScriptsWithSystemd(t, root) })
	t.Run("archives and package have the manual and the gateway files", func(t *testing.T) {
		unpacked := t.TempDir()
		shell(t, dist, `tar -xzf *_linux_arm64.tar.gz -C "$TO"`, "TO="+unpacked)
		checkManual(t, os.DirFS(filepath.Join(unpacked, name+"_linux_arm64")))
		checkManual(t, os.DirFS(filepath.Join(root, "usr/share/doc/sluice")))
		windows, err := zip.OpenReader(filepath.Join(dist, name+"_windows_amd64.zip"))
		if err != nil {
			t.Fatal(err)
		}
		defer windows.Close()
		folder, err := fs.Sub(windows, name+"_windows_amd64")
		if err != nil {
			t.Fatal(err)
		}
		checkManual(t, folder)
	})
}

// unzip returns the content of the file called name in the zip archive at path.
func unzip(t *testing.T, path, name string) string {
	t.Helper()
	archive, err := zip.OpenReader(path)
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	content, err := fs.ReadFile(archive, name)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// checkPackage checks the package for arm64 that is unpacked in the folder root, with its control files in root/DEBIAN.
func checkPackage(t *testing.T, root, version string) {
	for script, want := range map[string]string{
		`grep -E '^(Version|Architecture):' DEBIAN/control`:                                       "Version: 1:" + version + "\nArchitecture: arm64\n",
		`cat DEBIAN/conffiles`:                                                                    "/etc/needrestart/conf.d/sluice.conf\n",
		`stat -c %a etc/sluice etc/sluice-gateway`:                                                "750\n750\n",
		`grep -E '^(ExecStart|EnvironmentFile)=' usr/lib/systemd/*/sluice-gateway.service`:        "EnvironmentFile=/etc/sluice-gateway/env\nExecStart=/usr/bin/sluice gateway\n",
		`grep '^[^#]' usr/share/sluice/samples/sluice-gateway/env`:                                "SLUICE_CONFIG=/etc/sluice-gateway/gateway.yaml\n",
		binary + ` gateway check usr/share/sluice/samples/sluice-gateway/gateway.yaml >/dev/null`: "",
		`grep -E '^(ExecStart|EnvironmentFile)=' usr/lib/systemd/*/sluice.service`:                "EnvironmentFile=/etc/sluice/env\nExecStart=/usr/bin/sluice serve\n",
		// Minimal systems leave out /usr/share/doc.
		`find usr/share/sluice -name sluice-http.conf`: "usr/share/sluice/gateways/sluice-http.conf\n",
		`md5sum --check --quiet DEBIAN/md5sums`:        "",
		// It sets no address, so all are on loopback.
		`grep '^[^#]' usr/share/sluice/samples/sluice/env`: "SLUICE_POLICY=/etc/sluice/policy.yaml\n",
	} {
		if got := shell(t, root, script); got != want {
			t.Errorf("%s: %q, want %q", script, got, want)
		}
	}
}

// relativeLink matches a link in Markdown that is neither a URL nor only an anchor. Its group is the path.
var relativeLink = regexp.MustCompile(`\]\(([^):#]+)[)#]`)

// checkManual checks that shipped has the manual, the units, the protos and the gateway files, but not their tests, and that no page has a dead link.
func checkManual(t *testing.T, shipped fs.FS) {
	t.Helper()
	for file := range strings.FieldsSeq(shell(t, "../..", "git ls-tree -r --name-only HEAD README.md CHANGELOG.md docs deploy/gateways deploy/debian/*.service $(find proto -name '*.proto')")) {
		forTests := strings.HasSuffix(file, "_test.go") || strings.Contains(file, "/testdata/") ||
			slices.Contains([]string{"doc.go", "requirements.txt", "install", "build-server-conf"}, path.Base(file))
		if _, err := fs.Stat(shipped, file); (err != nil) != forTests {
			t.Errorf("%s: shipped is %t, want %t", file, err == nil, !forTests)
		}
	}
	err := fs.WalkDir(shipped, ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(page) != ".md" {
			return err
		}
		text, err := fs.ReadFile(shipped, page)
		for _, link := range relativeLink.FindAllStringSubmatch(string(text), -1) {
			if _, err := fs.Stat(shipped, path.Join(path.Dir(page), link[1])); err != nil {
				t.Errorf("%s: the link to %s is dead", page, link[1])
			}
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
