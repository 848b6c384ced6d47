package check_test

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// standIns writes programs that print their command line to descriptor 3 and then run the given script, and returns their folder.
func standIns(t *testing.T, scripts map[string]string) string {
	t.Helper()
	folder := t.TempDir()
	for name, script := range scripts {
		writeProgram(t, filepath.Join(folder, name), "#!/bin/sh\necho \""+name+" $*\" >&3\n"+script+"\n")
	}
	return folder
}

// A system is a folder into which dpkg --root installs. The programs that need root, or would reach this machine's systemd, are
// stand-ins. deb-systemd-helper is the real one.
type system struct {
	root string
	env  []string
}

// newSystem returns an empty system with the given /etc/passwd and /etc/group.
func newSystem(t *testing.T, deb, passwd, group string) system {
	t.Helper()
	programs := standIns(t, map[string]string{
		"systemctl": "", "deb-systemd-invoke": "", "chgrp": "",
		"useradd": `for name; do :; done; [ $name = sluice ] && id=997 || id=996; echo $name:x:$id:$id::: >>"$DPKG_ROOT/etc/passwd"`,
	})
	s := system{t.TempDir(), []string{"DEB=" + deb, "PATH=" + programs + ":" + os.Getenv("PATH") + ":/usr/sbin:/sbin"}}
	shell(t, s.root, `mkdir -p etc run/systemd/system var/lib/dpkg/{info,updates} && touch var/lib/dpkg/status
		echo "$PASSWD" >etc/passwd && echo "$GROUP" >etc/group`, "PASSWD="+passwd, "GROUP="+group)
	return s
}

// dpkg runs dpkg, and returns its output together with the calls of stand-ins. The system's folder is left out of paths.
func (s system) dpkg(t *testing.T, args string) string {
	t.Helper()
	out := shell(t, s.root, `dpkg --root "$PWD" --log /dev/null --force-script-chrootless,depends,architecture,not-root,unsafe-io `+args+` 3>&1`, s.env...)
	if strings.Contains(out, "systemctl --") || strings.Contains(out, "deb-systemd-invoke") {
		t.Errorf("dpkg --root %s calls the systemd of the machine that runs it:\n%s", args, out)
	}
	return strings.ReplaceAll(out, s.root, "")
}

// checkPackageLife installs, removes and purges the package deb, and follows the enabled state of one of its units.
func checkPackageLife(t *testing.T, deb, unit string) {
	link := "etc/systemd/system/multi-user.target.wants/" + unit + ".service"
	enable := "mkdir -p $(dirname " + link + ") var/lib/sluice var/log/sluice-gateway && ln -s /usr/lib/systemd/system/" + unit + ".service " + link
	s := newSystem(t, deb, "", "")
	for _, step := range []struct {
		name, before, dpkg, prints string
		enabled                    bool
	}{
		{"install", "", `-i "$DEB"`, "systemctl enable --now " + unit + "\n", false},
		{"upgrade of a disabled unit", "diff -r usr/share/sluice/samples/" + unit + " etc/" + unit, `-i "$DEB"`, "systemctl enable --now " + unit + "\n", false},
		{"upgrade from a package that recorded no links", enable + " && rm -r var/lib/systemd", `-i "$DEB"`, "", true},
		{"removal", "", "-r sluice", "", true},
		{"install after a removal", "", `-i "$DEB"`, "systemctl start " + unit + "\n", true},
		{"purge", "touch etc/" + unit + "/key", "-P sluice", "", false},
	} {
		shell(t, s.root, step.before)
		if out := s.dpkg(t, step.dpkg); !strings.Contains(out, step.prints) {
			t.Errorf("%s does not print %q:\n%s", step.name, step.prints, out)
		}
		if _, err := os.Lstat(filepath.Join(s.root, link)); (err == nil) != step.enabled {
			t.Errorf("%s: enabled is %t, want %t", step.name, err == nil, step.enabled)
		}
	}
	if left := shell(t, s.root, `find . -path '*sluice*' | sort`); left != "./etc/"+unit+"\n./etc/"+unit+"/key\n" {
		t.Errorf("a purge must leave only the operator's own file, and leaves:\n%s", left)
	}
}

// checkAccounts installs the package deb where the services' users or groups may exist already.
func checkAccounts(t *testing.T, deb string) {
	for _, c := range []struct{ name, user, passwd, group, useradd, chgrp string }{
		{"neither", "sluice", "", "", " --user-group ", "chgrp 997 /etc/sluice\n"},
		{"group", "sluice", "", "sluice:x:997:", " --gid sluice ", "chgrp 997 /etc/sluice\n"},
		{"user with another group", "sluice", "sluice:x:900:100:::", "users:x:100:", "", "chgrp 100 /etc/sluice\n"},
		{"only the node's user", "sluice-gateway", "sluice:x:997:997:::", "sluice:x:997:", " --user-group ", "chgrp 996 /etc/sluice-gateway\n"},
		{"gateway's group", "sluice-gateway", "", "sluice-gateway:x:996:", " --gid sluice-gateway ", "chgrp 996 /etc/sluice-gateway\n"},
		{"gateway's user", "sluice-gateway", "sluice-gateway:x:900:100:::", "users:x:100:", "", "chgrp 100 /etc/sluice-gateway\n"},
	} {
		out := newSystem(t, deb, c.passwd, c.group).dpkg(t, `-i "$DEB"`)
		useradd := regexp.MustCompile(`(?m)^useradd .* ` + c.user + `$`).FindString(out)
		if (useradd != "") != (c.useradd != "") || !strings.Contains(useradd, c.useradd) || !strings.Contains(out, c.chgrp) {
			t.Errorf("%s: want useradd with %q, and %q:\n%s", c.name, c.useradd, c.chgrp, out)
		}
	}
	out := newSystem(t, deb, "", "").dpkg(t, `--path-exclude '/etc/sluice-gateway*' -i "$DEB"`)
	if strings.Contains(out, "chgrp 996") {
		t.Errorf("the package changes the group of a folder that dpkg has left out:\n%s", out)
	}
}

// checkScriptsWithSystemd calls the scripts in root/DEBIAN as dpkg does without --root, and checks what they ask of systemd. They
// can find no program but stand-ins, so they change nothing on this machine.
func checkScriptsWithSystemd(t *testing.T, root string) {
	const reload = "systemctl --system daemon-reload\n"
	programs := standIns(t, map[string]string{
		"systemctl": "", "deb-systemd-invoke": "", "deb-systemd-helper": "", "getent": "", "stat": "echo 997", "rm": "", "check-files": "",
	})
	scripts := t.TempDir()
	shell(t, root, `for name in postinst prerm postrm; do sed 's|/run/systemd/system|"$SYSTEMD"|; s|"[^"]*/check-files"|check-files|' DEBIAN/$name >"$TO/$name"; done`, "TO="+scripts)
	for _, step := range []struct{ name, scripts, want string }{
		{"upgrade", "run prerm upgrade 2; run postrm upgrade 2; run postinst configure 1", reload + "systemctl --quiet is-active sluice.service\nsystemctl --quiet is-active sluice-gateway.service\n"},
		{"failed upgrade", "run postinst abort-upgrade 2", reload},
		// Unlike systemctl, deb-systemd-invoke obeys policy-rc.d.
		{"removal", "run prerm remove; run postrm remove", "deb-systemd-invoke stop sluice-gateway.service\ndeb-systemd-invoke stop sluice.service\n" + reload},
		{"purge", "run postrm purge", reload},
	} {
		for systemd, want := range map[string]string{scripts: step.want, filepath.Join(scripts, "absent"): ""} {
			got := shell(t, scripts, `run() { PATH=$PROGRAMS /bin/sh "$@" 3>>calls >/dev/null; }; : >calls; `+step.scripts+
				`; sed -nE '/^(systemctl|deb-systemd-invoke) /p' calls`, "DPKG_ROOT=", "PROGRAMS="+programs, "SYSTEMD="+systemd)
			if got != want {
				t.Errorf("%s, systemd runs: %t: %q, want %q", step.name, systemd == scripts, got, want)
			}
		}
	}
}

// The gateway's unit has the same sandbox as the node's, except for what only one of them needs.
func TestUnitsAreHardenedAlike(t *testing.T) {
	const differences = `sandbox() { sed -n '/^UMask=/,$p' $1.service | grep '^[A-Z]' | sort; }; comm -3 <(sandbox sluice) <(sandbox sluice-gateway)`
	const want = `	AmbientCapabilities=CAP_NET_BIND_SERVICE
CapabilityBoundingSet=
	CapabilityBoundingSet=CAP_NET_BIND_SERVICE
RestrictAddressFamilies=AF_INET AF_INET6 AF_NETLINK AF_UNIX
	RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX
	UMask=0027
UMask=0077
`
	if got := shell(t, "../debian", differences, "LC_ALL=C"); got != want {
		t.Errorf("the units differ in:\n%s", got)
	}
}

// make deb runs Go only to build one binary, and keeps the packages of other releases.
func TestMakeDeb(t *testing.T) {
	tmp := t.TempDir()
	writeProgram(t, filepath.Join(tmp, "go"), strings.Replace(quickGo, `exec go "$@"`, `{ [ "$1" = env ] && exec go "$@"; exit 1; }`, 1))
	shell(t, "../..", `git clone --quiet --shared . "$TO/clone"`, "TO="+tmp)
	got := shell(t, filepath.Join(tmp, "clone"), `mkdir -p bin/dist && touch bin/dist/sluice_0.6.0_$ARCH.deb && make deb >&2
		ls bin/dist; dpkg-deb --fsys-tarfile bin/dist/sluice_$(cat cmd/sluice/VERSION)_*.deb | tar -xO ./usr/bin/sluice | cut -d' ' -f1`, "GO="+filepath.Join(tmp, "go"), "ARCH="+runtime.GOARCH)
	version := strings.TrimSpace(shell(t, "../..", "cat cmd/sluice/VERSION"))
	if want := "sluice_0.6.0_" + runtime.GOARCH + ".deb\nsluice_" + version + "_" + runtime.GOARCH + ".deb\nlinux/" + runtime.GOARCH + "\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
