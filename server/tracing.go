package server

import (
	"cmp"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/server/trace"
)

// openTracer returns the tracer that c configures, or nil and no error if c.Trace is nil. c.Log must be set. The caller must shut
// it down.
func openTracer(c *Config, recent *diagnosis.Recent) (*trace.Tracer, error) {
	if c.Trace == nil {
		return nil, nil //nolint:nilnil // no tracer is not an error
	}
	of := *c.Trace
	of.Log, of.Recent = c.Log, recent
	if c.Cluster != nil {
		of.Node, of.Version = c.Cluster.Name, c.Cluster.Version
	}
	t, err := trace.New(of)
	if err == nil {
		to := cmp.Or(of.Endpoint, "set by environment variables")
		c.Log.Info("tracing is on for calls with a sampled traceparent", "collector", to)
	}
	return t, err
}
