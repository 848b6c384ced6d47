package servecmd

import (
	"io"

	"github.com/overten/sluice/gateway/config"
)

func printSamples(io.Writer, *config.Config) {}
