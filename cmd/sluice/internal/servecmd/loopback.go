package servecmd

import (
	"log/slog"
	"net"
	"os"
	"strings"

	"github.com/spf13/pflag"
)

// noteLoopback logs which of the named flags are left at their defaults, which are on loopback. In a
// container that is a warning if it is all of them, because even a published port is dead then.
func noteLoopback(log *slog.Logger, flags *pflag.FlagSet, names ...string) {
	var fixes []string
	for _, name := range names {
		if f := flags.Lookup(name); !f.Changed {
			_, port, _ := net.SplitHostPort(f.DefValue)
			fixes = append(fixes, "--"+name+" 0.0.0.0:"+port)
		}
	}
	remedy := "to accept calls from outside, set " + strings.Join(fixes, " or ")
	switch {
	case len(fixes) == len(names) && inContainer():
		log.Warn("listening only on this container's loopback, so a published port won't work", "remedy", remedy)
	case len(fixes) > 0:
		log.Info("some ports listen only on loopback, so other machines and containers can't connect to them", "remedy", remedy)
	}
}

// inContainer reports whether this process is the main one of a container, or runs in one of Docker or Podman.
func inContainer() bool {
	for _, marker := range []string{"/.dockerenv", "/run/.containerenv"} {
		if _, err := os.Stat(marker); err == nil {
			return true
		}
	}
	return os.Getpid() == 1
}
