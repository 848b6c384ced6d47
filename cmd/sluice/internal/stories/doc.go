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
package stories
