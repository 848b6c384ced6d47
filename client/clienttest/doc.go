// Package clienttest has a limiter for the tests of programs that use package client. It runs in the test's own
// process, so there is no server to start, and does not depend on the time.
//
//	func TestAtTheLimit(t *testing.T) {
//		l := clienttest.New(t)
//		api := newAPI(l.Client()) // the program under test
//		l.Deny("org_17", 17*time.Second)
//
//		w := httptest.NewRecorder()
//		api.ServeHTTP(w, requestOf("org_17"))
//		if w.Code != 429 || w.Header().Get("Retry-After") != "17" {
//			t.Errorf("answered %d, Retry-After %s", w.Code, w.Header().Get("Retry-After"))
//		}
//	}
//
// Everything is allowed until the test says otherwise:
//
//   - [Limiter.Deny] and [Limiter.Refuse] deny everything of a key. [Limiter.Limit], [Limiter.LimitMeter] and
//     [Limiter.LimitRuns] count, and deny what is above the limit. [Limiter.ExcludeMeter] takes a meter out of a
//     key's plan. [Limiter.Allow] takes all of that back.
//   - [Limiter.Lose] ends the lease of a run, and [Limiter.LoseRuns] those of all runs of a key.
//   - [Limiter.SetDown] begins and ends an outage, and [Limiter.SetDelay] makes answers slow.
//   - [Limiter.Requests] returns what clients have asked about, [Limiter.Runs] the runs that have a slot, and
//     [Limiter.MeterUsed] what is counted of a meter.
//
// As long as nothing is limited, each answer has the numbers of a key's first request in its tier: of 10 units a minute
// and 2 runs for free, 60 and 10 for pro, 600 and 50 for enterprise. Other tiers have those of free.
//
// A request that every node refuses, such as one with client.PerMinute(0), fails here too. The limiter has no policy, so it
// takes any name that a tier or a meter can have.
//
// An organization is a key like any other: pass its ID to the methods above. A request counts for it if it has the tier
// @organization, or names it in its Organization field. As on a node, denials say whether the key or its organization
// is the cause, and one lease ID can stand for the leases of both (client.AcquireRequest.PairLease).
//
// client.Client.Usage reports the limits of Limit and LimitMeter, and the units counted since, as monthly windows that renew on
// the 1st. To test a warning at 80 %, call Limit("org_17", 1000) and make a check for org_17 that costs 800.
//
// A denial lasts, with the same RetryAfter, until the test ends it, however slowly the test runs. To test code that
// waits and tries again, use a bubble of testing/synctest: call New in it, and Allow by time.AfterFunc.
package clienttest
