package check_test

import (
	"archive/zip"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v3/pkg/chart/loader"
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
	t.Run("the package has what its unit needs", func(t *testing.T) { checkPackage(t, root, version) })
	t.Run("only a removal of the package touches a node", func(t *testing.T) { checkMaintainerScripts(t, root) })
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
		`grep -E '^(Version|Architecture):' DEBIAN/control`:           "Version: " + version + "\nArchitecture: arm64\n",
		`cat DEBIAN/conffiles`:                                        "/etc/needrestart/conf.d/sluice.conf\n/etc/sluice/env\n/etc/sluice/policy.yaml\n",
		`grep -E '^(ExecStart|EnvironmentFile)=' usr/lib/systemd/*/*`: "EnvironmentFile=/etc/sluice/env\nExecStart=/usr/bin/sluice serve\n",
		// It sets no address, so all are on loopback.
		`grep '^[^#]' etc/sluice/env`: "SLUICE_POLICY=/etc/sluice/policy.yaml\n",
	} {
		if got := shell(t, root, script); got != want {
			t.Errorf("%s: %q, want %q", script, got, want)
		}
	}
}

// checkMaintainerScripts calls the scripts in root/DEBIAN as dpkg does on a machine where systemd runs, and checks what they ask of
// the system. The programs that would change it are stand-ins.
func checkMaintainerScripts(t *testing.T, root string) {
	programs := t.TempDir()
	writeProgram(t, filepath.Join(programs, "systemctl"), "#!/bin/sh\necho \"systemctl $*\" >&3\n")
	writeProgram(t, filepath.Join(programs, "chgrp"), "#!/bin/sh\necho \"chgrp $1\" >&3\n")
	writeProgram(t, filepath.Join(programs, "useradd"), "#!/bin/sh\necho useradd >&3; echo sluice:x:998:997::: >> \"$DPKG_ROOT/etc/passwd\"\n")
	shell(t, root, "mkdir -p run/systemd/system && touch etc/passwd")
	for _, step := range []struct{ name, scripts, want string }{
		{"install", `./postinst configure ""`, "useradd\nchgrp 997\nsystemctl daemon-reload\n"},
		{"upgrade", `./prerm upgrade 2; ./postrm upgrade 2; ./postinst configure 1`, "systemctl daemon-reload\n"},
		{"removal", `./prerm remove; ./postrm remove`, "systemctl disable --now sluice.service\nsystemctl daemon-reload\n"},
	} {
		got := shell(t, filepath.Join(root, "DEBIAN"), "exec 3>&1 >/dev/null; "+step.scripts, "DPKG_ROOT="+root, "PATH="+programs+":"+os.Getenv("PATH"))
		if got != step.want {
			t.Errorf("%s: %q, want %q", step.name, got, step.want)
		}
	}
}
