//go:build gateways

package gateways_test

import "testing"

// cases run in turn with one gateway before a healthy node. Each has keys of its own.
var cases = []struct {
	name string
	run  func(*testing.T, *gateway)
}{
	{"contract", followsContract},
	{"API's answers are untouched", leavesAnswersAlone},
	{"API's 429", addsNoLimitToTheAPIs429},
	{"API's own limit", keepsTheLimitOfTheAPIs429},
	{"long waits", stopsRetriesOfLongWaits},
	{"private responses", keepsResponsesPrivate},

	{"clients steer nothing", clientsSteerNothing},
	{"an address as the key", rejectsAnAddressAsTheKey},
	{"repeated requests", countsRepeatedRequests},
	{"other spellings", countsOtherSpellings},
	{"two keys", countsTheKeyThatTheAPIGets},
	{"long headers", countsLongHeaders},
	{"long query", countsLongQueries},

	{"one of each header", sendsOneOfEachHeader},
	{"nothing is repeated", repeatsNothing},
	{"host", passesHost},
	{"uploads", passesUploads},
	{"refused upload", refusesUploads},
	{"1xx responses", keepsHeadersAfter1xx},
	{"WebSocket", passesWebSockets},
	{"other upgrades", passesNoOtherUpgrades},
	{"event stream", passesEventsAtOnce},

	{"preflights", passesPreflights},
	{"pages", letsPagesReadDenials},
	{"API's own CORS", exposesHeadersNextToTheAPIs},
	{"runs", startsRuns},
}

func TestGateways(t *testing.T) {
	inBothVersions(t, programs, func(t *testing.T, p *program) { p.runCases(t) })
}

func (p *program) runCases(t *testing.T) {
	node, api := startNode(t), startAPI(t)
	g := p.start(t, before(node.Addr(), node.HTTPAddr(), api.at))
	g.api, g.node = api, node
	for _, c := range cases {
		if p.can(t, c.name) {
			t.Run(c.name, func(t *testing.T) { c.run(t, g) })
		}
	}
}
