package check_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// These tests take the commands for upgrades, rollbacks, backups and restores from the manual, and run
// them on machines with real packages and nodes.

// buildPackages writes the packages of the last release, of today's source, and of a release 9.9.9 that
// accepts every file but exits when it starts. To keep them small, each has a script in place of the binary.
const buildPackages = `
export DPKG_DEB_COMPRESSOR_LEVEL=0
arch=$(dpkg --print-architecture) base=$(sed -n 's/^BASE ?= //p' Makefile)
pack() { printf '#!/bin/sh\nexec %s "$@"\n' "$2" >"$TMP/sluice"; "$1/deploy/debian/build" "$TMP/sluice" "$arch" "$TMP/dist"; }
mkdir "$TMP/dist"
make bin/tools/sluice-base >&2
git clone --quiet --shared --no-checkout . "$TMP/clone"
git -C "$TMP/clone" checkout --quiet "$base"
pack "$TMP/clone" "$PWD/bin/tools/sluice-base"
pack . "$BINARY"
dpkg-deb --raw-extract "$TMP/dist/sluice_$(cat cmd/sluice/VERSION)_$arch.deb" "$TMP/broken"
sed -i 's/^Version: .*/Version: 1:9.9.9/' "$TMP/broken/DEBIAN/control"
printf '#!/bin/sh\n[ "$2" = check ]\n' >"$TMP/broken/usr/bin/sluice"
dpkg-deb --root-owner-group --build "$TMP/broken" "$TMP/dist/sluice_9.9.9_$arch.deb" >/dev/null
cat "$TMP/clone/cmd/sluice/VERSION" cmd/sluice/VERSION
`

// withVersion returns the commands under a heading of operations.md, for one release.
func withVersion(t *testing.T, heading, version string) string {
	t.Helper()
	return regexp.MustCompile(`(?m)^version=.*`).ReplaceAllString(commandsUnder(t, operationsPage, heading)[0], "version="+version)
}

func TestUpgradeAndRollbackWithSystemd(t *testing.T) {
	t.Parallel()
	const subnet = 60
	tmp := t.TempDir()
	previous, current, _ := strings.Cut(strings.TrimSpace(shell(t, "../..", buildPackages, "TMP="+tmp, "BINARY="+binary)), "\n")
	upgrade := func(version string) string { return withVersion(t, "### Upgrade with systemd", version) }
	rollback := withVersion(t, "### Roll back", previous)
	const settings = "cd /etc/sluice && md5sum * ../sluice-gateway/*"

	var all machines
	for number := 1; number <= 3; number++ {
		m := newMachine(t, subnet, number, filepath.Join(tmp, "dist"))
		m.run("apt install --yes ./bin/dist/sluice_" + previous + "_*.deb")
		m.configure()
		all = append(all, m)
	}
	first, last := all[0], all[2]
	before := last.run(settings)
	wantRelease := func(m *machine, want string) {
		t.Helper()
		if got := m.run("sluice version"); !strings.HasPrefix(got, "sluice "+want+" ") {
			t.Fatalf("%s has %s, want %s", m.name, got, want)
		}
		m.awaitHealthy(3)
		m.wantUsed("with "+want+" on "+m.name, 3)
	}
	all.start()
	first.spend(3)

	first.wantFailure(upgrade("1.2.3"), "sluice_1.2.3_") // there is no such package
	wantRelease(first, previous)

	first.run("echo SLUICE_HTTP_TOKEN_FILE=/etc/sluice/tokens >>/etc/sluice/env")
	first.wantFailure(upgrade(current), "sudo touch /run/sluice-0.7.0-confirmed")
	wantRelease(first, previous)
	first.run("sed -i '/TOKEN_FILE/d' /etc/sluice/env")

	rejectFiles(first, upgrade(current), rollback, previous, current)
	wantRelease(first, previous)

	first.wantFailure(upgrade("9.9.9"), "Job for sluice.service failed")
	all[1].wantFailure("sluice status --members 3", "not healthy")
	first.run(rollback)
	wantRelease(first, previous)

	out := first.run(upgrade(current))
	for _, line := range []string{"Release " + previous + `\S*: node-2, node-3`, "Release " + current + `\S*: node-1`} {
		if !regexp.MustCompile("(?m)^" + line + "$").MatchString(out) {
			t.Errorf("the status lacks the line %q:\n%s", line, out)
		}
	}
	all[1:].run(upgrade(current))
	wantRelease(last, current)
	if after := last.run(settings); after != before {
		t.Errorf("the operator's files were\n%sand are now\n%s", before, after)
	}

	// Without the rollback's first step, the old release is a stranger. It says why, and doesn't count alone.
	first.run(`timeout 2m sh -c 'while sluice status --output json | grep -q old_release_admitted; do sleep 0.2; done'`)
	last.run("apt install --yes --allow-downgrades ./bin/dist/sluice_" + previous + "_*.deb && systemctl restart sluice")
	last.run(`timeout 2m sh -c 'until grep -q "so it is waiting.*sluice admit" log; do sleep 0.2; done'`)
	last.wantFailure("sluice ready", "sluice admit")
	first.wantFailure("sluice status", "no longer admits")
	first.run(withVersion(t, "### Admit the previous release", previous))
	first.awaitHealthy(3)

	all.run(rollback)
	wantRelease(first, previous)
	all.run("systemctl stop sluice")
	all.start()
	first.wantUsed("from the files that both releases wrote", 3)
	// The last release's package adds its sample in place of the file that the operator deleted.
	last.run("cd /etc/sluice && md5sum --check <<END\n" + before + "END")

	// A machine that began with today's package has files that the last release's package doesn't know of.
	fresh := newMachine(t, subnet, 4, filepath.Join(tmp, "dist"))
	fresh.run("apt install --yes ./bin/dist/sluice_" + current + "_*.deb")
	fresh.configure()
	fresh.run(rollback)
	fresh.run("grep -q " + fresh.ip + " /etc/sluice-gateway/gateway.yaml")
}

// rejectFiles tries to upgrade m with files that the new release rejects. It leaves the previous release installed.
func rejectFiles(m *machine, upgrade, rollback, previous, current string) {
	m.t.Helper()
	install := "apt install --yes ./bin/dist/sluice_" + current + "_*.deb"
	m.run(`mkdir -p /etc/systemd/system/multi-user.target.wants && cd "$_" &&
		ln -s /usr/lib/systemd/system/sluice.service /usr/lib/systemd/system/sluice-gateway.service .`)
	for _, file := range []string{"/etc/sluice/policy.yaml", "/etc/sluice-gateway/gateway.yaml"} {
		pid := m.run("cp " + file + " good.yaml; echo 'misspelled: 1' >>" + file + "; cat pid")
		m.wantFailure(upgrade, "misspelled")
		m.run("sluice version | grep -F 'sluice " + previous + " '")

		// Without the manual's check, the package itself fails.
		m.wantFailure(install, "dpkg --configure sluice")
		m.run("kill -0 " + pid)
		m.run("cp good.yaml " + file)
		if strings.Contains(file, "gateway") {
			m.run(install)
		}
		m.run(rollback)
	}
}

// manualsBackup is the backup that the commands of persistence.md name.
const manualsBackup = "/backup/sluice-20260301T020000Z"

// backedUpMachines returns a stopped cluster whose customers had each used 3 at the backup, and 8 at the end.
// The backup was made while the nodes were running.
func backedUpMachines(t *testing.T, subnet int) (all machines) {
	t.Helper()
	for number := 1; number <= 3; number++ {
		m := newMachine(t, subnet, number, t.TempDir())
		m.run("mkdir -p usr/bin etc/sluice etc/sluice-gateway && touch etc/sluice-gateway/policy.yaml")
		m.run("ln -s " + binary + " usr/bin/sluice")
		m.configure()
		all = append(all, m)
	}
	all.start()
	all[0].spend(3)
	// The restart puts the counts on disk, and gives each node a second file.
	all.run("systemctl stop sluice")
	all.start()
	all.awaitWritten()
	backup := commandsUnder(t, persistencePage, "### Make a backup")
	all.run(backup[0] + "mv /backup/sluice-* " + manualsBackup + "\n" + backup[1])
	all[0].spend(5)
	all.run("systemctl stop sluice")
	return all
}

// awaitWritten waits until each node has written the partitions that it has received.
func (all machines) awaitWritten() {
	all.run(`timeout 2m sh -c 'until sluice restore --check /var/lib/sluice &&
		curl --silent --noproxy "*" $SLUICE_ADMIN/metrics | grep -qx "sluice_data_dir_lag_seconds 0"; do sleep 0.1; done'`)
}

func TestRestoreWithSystemd(t *testing.T) {
	t.Parallel()
	all := backedUpMachines(t, 61)
	first, restore := all[0], commandsUnder(t, persistencePage, "### Restore a backup")[0]
	const counts = "cd /var/lib/sluice && md5sum *.counts"
	before := first.run(counts)
	first.run("mv " + manualsBackup + " good")
	for cause, spoil := range map[string]string{
		"no such file":           "rm -r $backup",
		"no *.counts files":      "rm $backup/*",
		"its subdirectory":       "rm $backup/*; cp -a good $backup",
		"truncated":              "truncate -s -3 $(ls $backup/*.counts | tail -n 1); touch -d '1 minute' $backup/*",
		"may have stopped":       "rm $(ls $backup/* | tail -n +2)",
		"missing":                "rm $(ls $backup/*.counts | tail -n 1)",
		`from the node "node-2"`: "rm -r $backup; cp -a $ROOT/../" + filepath.Base(all[1].root) + "/backup*/sluice-* $backup",
	} {
		first.run("backup=" + manualsBackup + "; rm -rf $backup; cp -a good $backup; " + spoil)
		first.wantFailure(restore, cause)
		if first.run(counts) != before {
			t.Fatalf("%s: the counts have changed", cause)
		}
	}
	first.run("rm -r " + manualsBackup + "; mv good " + manualsBackup + "; openssl rand -hex 32 >other.key")
	first.wantFailure("sluice restore --check --key-file other.key "+manualsBackup, "another cluster secret")

	all.start()
	first.wantUsed("after the failed attempts", 8)
	first.wantFailure(restore, "Stop all nodes first")
	all.run("systemctl stop sluice")
	all.run(restore)
	all.start()
	first.wantUsed("after the restore", 3)

	all.run("systemctl stop sluice && sluice restore /var/lib/sluice/aside/before-restore-* --data-dir /var/lib/sluice")
	all.start()
	first.wantUsed("after undoing the restore", 8)
}

func TestRestoreOntoFewerNodes(t *testing.T) {
	t.Parallel()
	all := backedUpMachines(t, 62)
	first, restore := all[0], commandsUnder(t, persistencePage, "### Restore a backup")[0]

	all[:2].run(restore)
	all[:2].start()
	first.run("sluice forget node-3")
	first.run("timeout 2m sh -c 'until sluice usage accept; do sleep 0.2; done'")
	first.wantUsed("without one node", 3)

	all.run("systemctl stop sluice")
	all.run(restore)
	all.start()
	for left := 2; left > 0; left-- {
		all[left].run("systemctl stop sluice")
		first.awaitHealthy(left)
	}
	first.run("systemctl restart sluice")
	first.awaitHealthy(1)
	first.wantUsed("after removing two nodes", 3)
}

// kubectlWithVolumes has no pods but those of the restore, whose volumes are folders in $VOLUMES.
const kubectlWithVolumes = `#!/bin/bash
echo "$*" >>"$VOLUMES/calls"
case $3 in
apply) cat >/dev/null ;;
exec) script=${*: -1}; head -c "${CONNECTION_CARRIES:-1G}" | sh -ec "${script/\/data/$VOLUMES/${5#restore-}}" ;;
esac
`

func TestRestoreVolumes(t *testing.T) {
	t.Parallel()
	all := backedUpMachines(t, 63)
	admin, volumes := all[0], t.TempDir()
	writeProgram(t, filepath.Join(admin.root, "path/kubectl"), kubectlWithVolumes)
	for _, m := range all {
		shell(t, admin.root, `cp -a "$FROM"`+manualsBackup+` backup/$NODE; ln -s "$FROM/var/lib/sluice" "$VOLUMES/$NODE"`,
			"FROM="+m.root, "NODE="+m.name, "VOLUMES="+volumes)
	}
	if err := os.Symlink(must(filepath.Abs(".."))(t), filepath.Join(admin.root, "deploy")); err != nil {
		t.Fatal(err)
	}
	names := strings.NewReplacer("sluice-0", "node-1", "sluice-1", "node-2", "sluice-2", "node-3")
	restore := names.Replace(commandsUnder(t, persistencePage, "### Restore on Kubernetes")[1])
	restore = "export VOLUMES=" + volumes + "\n" + restore
	counts := "md5sum " + volumes + "/*/*.counts"
	before := admin.run(counts)

	admin.run("mv backup/node-3 good")
	admin.wantFailure(restore, "no such file")
	admin.run("cp -a backup/node-2 backup/node-3")
	admin.wantFailure(restore, `from the node "node-2"`)
	admin.run("rm -r backup/node-3; cp -a good backup/node-3; truncate -s 1000 backup/node-3/*.counts")
	admin.wantFailure(restore, "incomplete")
	admin.run("! test -e " + volumes + "/calls && rm -r backup/node-3 && mv good backup/node-3")
	admin.wantFailure("export CONNECTION_CARRIES=10240; "+restore, "No counts were changed")
	if admin.run(counts) != before {
		t.Fatal("the counts have changed")
	}

	admin.run(restore)
	all.start()
	admin.wantUsed("after the restore", 3)
}
