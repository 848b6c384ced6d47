package main

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func TestWrongFlagsForXDSAreNamed(t *testing.T) {
	for args, want := range map[string]string{
		"--xds-tls":            "--xds-server: is missing",
		"--xds-node-id limits": "--xds-server: is missing",
		"--xds-server 127.0.0.1:1 --xds-tls-ca missing.pem": "--xds-tls-ca: ",
	} {
		var f xdsFlags
		flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
		f.add(flags)
		if err := flags.Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		if _, err := f.config(); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}

func TestStatusShowsXDS(t *testing.T) {
	s := statusOf(&adminv1.MembersResponse{Members: []*adminv1.Member{
		{Name: "a", Xds: &adminv1.XdsStatus{Connected: true, SinceMs: 300_000, Version: "7", Fingerprint: "0123456789abcdef", Mistake: "no unit"}},
		{Name: "b", Xds: &adminv1.XdsStatus{SinceMs: 4000}},
	}}, 0)
	var text strings.Builder
	s.print(&text)
	if err := (&outputFlag{format: "json"}).print(&text, s, nil); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"\n\nxDS of a: connected for 5m; rules 01234567, version \"7\"\nxDS of b: not connected for 4s; no rules\n",
		`"connected": true`, `"since_ms": 300000`, `"version": "7"`, `"fingerprint": "0123456789abcdef"`, `"mistake": "no unit"`,
	} {
		if !strings.Contains(text.String(), want) {
			t.Errorf("%q is not in:\n%s", want, text.String())
		}
	}
}
