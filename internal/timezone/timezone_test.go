package timezone

import (
	"archive/zip"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestNamesAreThoseThatGoBuildsIn(t *testing.T) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zip.OpenReader(filepath.Join(strings.TrimSpace(string(root)), "lib", "time", "zoneinfo.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	var want []string
	for _, file := range archive.File {
		if _, ok := Load(file.Name); !ok && file.Name != "Factory" {
			t.Errorf("add %s to names.txt", file.Name)
		}
		want = append(want, file.Name)
	}
	for _, name := range names() {
		if !slices.Contains(want, name) {
			t.Errorf("remove %s from names.txt", name)
		}
	}
}

func TestLoadRejectsWhatDependsOnTheMachine(t *testing.T) {
	for _, name := range []string{"", "Local", "localtime", "posixrules", "right/UTC", "america/los_angeles", "../UTC"} {
		if _, ok := Load(name); ok {
			t.Errorf("%q is accepted", name)
		}
	}
}

func TestNearest(t *testing.T) {
	for text, want := range map[string]string{
		"America/Los_Angles": "America/Los_Angeles", "america/los angeles": "America/Los_Angeles", "PST": "America/Los_Angeles",
		"Pacific Time": "America/Los_Angeles", "Berlin": "Europe/Berlin", "Europe/Tokyo": "Asia/Tokyo", "utc": "UTC",
		"Europe/Londn": "Europe/London", "Mars/Olympus_Mons": "", "UTC+2": "", "-08:00": "", "Local": "", "": "",
		strings.Repeat("x", 1<<20): "",
	} {
		if got := Nearest(text); got != want {
			t.Errorf("Nearest(%.30q) is %q, want %q", text, got, want)
		}
	}
}
