package check_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	quoted = regexp.MustCompile("`([^`]+)`")
	// itemHead matches the quotations with which an item of a list begins.
	itemHead = regexp.MustCompile("^- (`[^`]+`(, )?)+")
)

// Operators search troubleshooting.md for the messages that they see, so it must quote them as the program writes them. … stands for any text.
func TestMessagesAreThoseOfTheProgram(t *testing.T) {
	code := sources(t)
	messages := 0
	for line := range strings.Lines(read(t, "docs/troubleshooting.md")) {
		for _, m := range quoted.FindAllStringSubmatch(itemHead.FindString(line), -1) {
			if !strings.Contains(m[1], " ") || strings.HasPrefix(m[1], "kubectl ") {
				continue // a state, an alert, or a command
			}
			messages++
			for part := range strings.SplitSeq(m[1], "…") {
				if !strings.Contains(code, strings.TrimSpace(part)) {
					t.Errorf("troubleshooting.md explains the message %q, which no program has", m[1])
				}
			}
		}
	}
	if messages < 10 {
		t.Errorf("found only %d messages", messages)
	}
}

// sources returns the text of all programs, without tests.
func sources(t *testing.T) string {
	t.Helper()
	var all strings.Builder
	for _, dir := range []string{"client", "cluster", "cmd", "customer", "gateway", "internal", "limiter", "proto", "server"} {
		err := filepath.WalkDir(root+dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			all.Write(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all.String()
}
