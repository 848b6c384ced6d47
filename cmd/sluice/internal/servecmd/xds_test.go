package servecmd

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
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
