// Package stories has the end-to-end tests of what customers see. They run one table of customer
// stories through every way into Sluice, for every kind of customer, so that all paths must give
// the same result.
//
//   - table_test.go has the stories, and steps_test.go the steps that they consist of.
//   - support_test.go has the steps of the company's own staff and dashboard.
//   - retries_test.go has the steps in which a call or a request is sent twice.
//   - reservations_test.go has what is needed for denials that open reservations cause.
//   - ways_test.go lists the ways in, and what each protocol can't support.
//   - customer_test.go has the kinds of customers.
//   - feed_test.go has what differs with the feed of changes. Stories run with and without it.
//   - world_test.go runs a story. All customers share one cluster and take each step together.
//
// The rules that only sluice gateway has run on a site, which is three nodes behind two gateways:
//
//   - site_test.go starts it.
//   - plans_test.go tests the examples in deploy/plans.
//   - pricepage_test.go loads the snippets of docs/price-page.md, and pricerules_test.go tests each rule.
//   - readme_test.go checks the response that the README shows.
//   - crowds_test.go has concurrent callers, restarts and floods.
//   - anykey_test.go follows any_key through the nodes' own ports.
//   - middleware_test.go puts the Go middleware in the place of the gateways.
//
// A property test sends the same requests through every port of a site, under generated policies:
//
//   - generated_test.go generates the policies, and model_test.go says what they mean.
//   - everyport_test.go compares the ports with that model.
package stories
