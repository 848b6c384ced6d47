// Package template compiles and renders the gateway's response templates: the setting responses, and
// a route's respond. docs/responses.md explains them to users.
//
// A [List] is compiled when the file is loaded, and rendered with the [Facts] of one response. Facts
// have only numbers and names from the policy, and no text from the request, so nothing is escaped.
//
// The package uses neither the network nor the clock.
package template
