// Package statusz serves the status page for operators, /statusz: the state of this node, the members, a picture of
// which node holds which partition, the decisions of the last ten minutes, and a form to inspect one key.
//
// The server renders the page as HTML with SVG; there are no scripts. The page has the same data as the commands
// `sluice status` and `sluice inspect`. The rates are those of this node alone: [Rates] samples its counters every 5
// seconds.
//
// A key is sent in the body of a POST. It appears neither in the page nor in a log; the answer shows its identity,
// which is a keyed hash.
package statusz
