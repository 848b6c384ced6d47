package main

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

func TestRepeatedFlags(t *testing.T) {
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
		warnOfRepeated(cmd.Flags(), slog.New(slog.NewTextHandler(&out, nil)))
		warnOfRepeatedSubjects(cmd.Flags(), &out)
		if err := completeFlags(cmd.Flags()); err != nil {
			out.WriteString(err.Error())
		}
		if got := out.String(); !strings.Contains(got, want) || want == "" && got != "" || strings.Contains(got, "hush") {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestAListOfUpstreams(t *testing.T) {
	for text, isList := range map[string]bool{
		"http://a:1,http://b:2": true, "http://a/v1, https://b/v1": true, "http://a/ http://b/": true,
		"http://a,b": true, "http://a:1/v1,b:2/v1": true,
		"http://a/x,y": false, "http://a/via/http://b": false,
	} {
		if _, err := parseUpstream(text); (err != nil) != isList || isList && !strings.Contains(err.Error(), oneUpstream) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
