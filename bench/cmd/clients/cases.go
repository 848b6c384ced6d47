package main

import "github.com/overten/sluice/bench/internal/program"

// A benchCase is one way to use a limiter.
type benchCase struct {
	name    string
	app     string // the program in apps
	work    string // what it does: see that program
	callers int    // or connections

	// The targets are ratios to Redis and its library. 0: there is none.
	maxApp, maxServers float64
}

const (
	pythonApp = "app.py"
	nodeApp   = "app.mjs"

	// serve is the work of a whole HTTP application, which the benchmark calls.
	serve = "serve"
)

var cases = []benchCase{
	{name: "node-64", app: nodeApp, work: "check", callers: 64, maxApp: 2, maxServers: 1.5},
	{name: "node-1", app: nodeApp, work: "check", callers: 1, maxApp: 4.5},
	{name: "node-lease", app: nodeApp, work: "lease", callers: 64},
	{name: "express", app: nodeApp, work: serve, callers: 64},
	{name: "python-64", app: pythonApp, work: "check", callers: 64, maxApp: 0.8, maxServers: 1},
	{name: "python-1", app: pythonApp, work: "check", callers: 1},
	{name: "python-sync", app: pythonApp, work: "sync", callers: 1, maxApp: 2.5},
	{name: "python-threads", app: pythonApp, work: "sync", callers: 16},
	{name: "python-lease", app: pythonApp, work: "lease", callers: 64},
	{name: "fastapi", app: pythonApp, work: serve, callers: 64},
}

func selected(only *program.Selection) (some []benchCase) {
	for _, c := range cases {
		if only.Has(c.name) {
			some = append(some, c)
		}
	}
	return some
}
