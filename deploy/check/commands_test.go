package check_test

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	"helm.sh/helm/v4/pkg/strvals"
)

// recorder stands in for the programs of the manual: it appends its name and arguments to $CALLS, reads what is
// piped to it, and answers the questions that commands of the manual ask.
const recorder = `#!/bin/sh
printf '%s\037' "$(basename "$0")" "$@" | sed "s|my-values.yaml|$PWD/&|" >> "$CALLS"
printf '\036' >> "$CALLS"
case "$*" in
*"wc -c"*) echo 6 ;;
*"apply -f -"* | *--stdin* | tee*) cat > /dev/null ;;
*jsonpath=*spec.replicas*) echo 5 ;;
*rev-parse*) echo 0123456789ab ;;
"inspect --format"*) echo serve ;;
esac
`

// calls runs the commands of a page in one shell, one after the other, and returns the calls that they make. The shell runs in a
// folder like the repository's root, which also has the nodes' CA, the values and the backups that a reader has.
func calls(t *testing.T, page string) (commands [][]string) {
	t.Helper()
	dir, root := t.TempDir(), t.TempDir()
	deploy, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(deploy, filepath.Join(root, "deploy")); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"backup/sluice-0/1.counts", "backup/sluice-1/1.counts", "backup/sluice-2/1.counts"} {
		writeFile(t, filepath.Join(root, name), "counts")
	}
	writeFile(t, filepath.Join(root, "cmd/sluice/VERSION"), "1.2.3")
	writeFile(t, filepath.Join(root, "my-values.yaml"), "tls: {peer: {secret: nodes-tls}}")
	createCA := exec.Command("bash", "-ec", ". deploy/certificates.sh; authority nodes")
	createCA.Dir = root
	if out, err := createCA.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, name := range []string{"kubectl", "helm", "sudo", "sluice", "make", "go", "git", "ssh", "scp", "curl", "docker"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(recorder), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	record := filepath.Join(dir, "calls")
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", page)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "CALLS="+record, "HOME="+root)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s\n%s", err, out, page)
	}
	recorded, err := os.ReadFile(record)
	if err != nil {
		t.Fatalf("%v\n%s", err, page)
	}
	for call := range strings.SplitSeq(strings.TrimSuffix(string(recorded), "\x1e"), "\x1e") {
		commands = append(commands, strings.Split(strings.TrimSuffix(call, "\x1f"), "\x1f"))
	}
	return commands
}

// Commands of the manual work as they are: each names its namespace, and the chart accepts the values.
func TestCommandsOfTheManual(t *testing.T) {
	for _, file := range pagesOfOperators {
		for _, command := range calls(t, strings.Join(codeBlocks(t, file, "sh"), "\n")) {
			switch command[0] {
			case "helm":
				checkNamespace(t, command)
				checkValues(t, command)
			case "kubectl":
				checkNamespace(t, command)
			}
		}
	}
}

// checkNamespace fails if a command would go to whatever namespace is the default one.
func checkNamespace(t *testing.T, command []string) {
	t.Helper()
	if typed := strings.Join(command, " "); strings.HasPrefix(typed, "kubectl create namespace ") || strings.HasPrefix(typed, "kubectl apply -f ") {
		return // the objects name it
	}
	i := slices.Index(command, "--namespace")
	if i < 0 || i+1 == len(command) || !slices.Contains([]string{"limits", "sluice"}, command[i+1]) {
		t.Errorf("no namespace: %s", strings.Join(command, " "))
	}
}

// checkValues returns the values of a helm command, and fails if the chart rejects them.
func checkValues(t *testing.T, command []string) common.Values {
	t.Helper()
	set := common.Values{}
	for i, arg := range command {
		var err error
		switch arg {
		case "--values":
			if _, missing := os.Stat(command[i+1]); missing == nil { // otherwise it is the reader's own file
				maps.Copy(set, values(t, command[i+1]))
			}
		case "--reuse-values", "--reset-then-reuse-values":
			t.Errorf("%s keeps values that the file no longer has", strings.Join(command, " "))
		case "--set":
			err = strvals.ParseInto(command[i+1], set)
		case "--set-string":
			err = strvals.ParseIntoString(command[i+1], set)
		}
		if err != nil {
			t.Fatalf("%s: %v", command[i+1], err)
		}
	}
	if _, err := render(set); err != nil {
		t.Errorf("%s: %v", strings.Join(command, " "), err)
	}
	return set
}

// Whole commands within a sentence or a table name their namespace too.
func TestCommandsInSentencesNameTheirNamespace(t *testing.T) {
	for _, file := range pagesOfOperators {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile("`((?:kubectl|helm) [^`]+)`").FindAllStringSubmatch(string(text), -1) {
			command := strings.Fields(m[1])
			ofOnePod := slices.ContainsFunc(command, func(arg string) bool { return strings.HasPrefix(arg, "sluice") || arg == "pods" })
			if ofOnePod && !slices.Contains(command, "--namespace") {
				t.Errorf("%s: no namespace: %s", file, m[1])
			}
		}
	}
}
