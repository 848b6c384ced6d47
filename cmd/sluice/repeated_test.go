package main

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

func TestRepeatedFlags(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"gateway --upstream http://a --upstream http://b": "--upstream: is given more than once, but a gateway has one upstream",
		"gateway --upstream http://a --upstream http://a": "",
		"gateway --upstream= --upstream http://a":         "",
		"gateway --listen :1 --listen :2":                 "flag=--listen",
		"gateway --log-level info --log-level debug":      "",
		"serve --policy a --policy b":                     "flag=--policy",
		"reset --key hush1 --key hush2":                   "warning: --key is given more than once",
		"release --lease-id a --lease-id b":               "warning: --lease-id is given more than once",
		"check --key a --key b":                           "",
	} {
		cmd, args, err := newRoot().Find(strings.Fields(line))
		if err != nil || cmd.ParseFlags(args) != nil {
			t.Fatalf("%s is invalid", line)
		}
		var out bytes.Buffer
		cli.WarnOfRepeated(cmd.Flags(), slog.New(slog.NewTextHandler(&out, nil)))
		cli.WarnOfRepeatedSubjects(cmd.Flags(), &out)
		if err := cli.CompleteFlags(cmd.Flags()); err != nil {
			out.WriteString(err.Error())
		}
		if got := out.String(); !strings.Contains(got, want) || want == "" && got != "" || strings.Contains(got, "hush") {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
