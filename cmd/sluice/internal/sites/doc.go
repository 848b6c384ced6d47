// Package sites has the end-to-end tests of the rules that a price page can have. They run on a site,
// which is three nodes behind two gateways.
//
//   - site_test.go starts it.
//   - plans_test.go tests the examples in deploy/plans.
//   - pricepage_test.go loads the snippets of docs/price-page.md, and pricerules_test.go tests each rule.
//   - readme_test.go checks the response that the README shows.
//   - crowds_test.go has concurrent callers, restarts and floods.
//   - anykey_test.go follows any_key through the nodes' own ports.
//   - kinds_test.go follows each kind of window through them.
//   - middleware_test.go puts the Go middleware in the place of the gateways.
//
// A property test sends the same requests through every port of a site, under generated policies:
//
//   - generated_test.go generates the policies, and model_test.go says what they mean.
//   - everyport_test.go compares the ports with that model.
package sites
