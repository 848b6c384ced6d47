// Package demo has the sample setup of `sluice demo`: a policy with six keys, the gateway's
// configuration, and a small API as the upstream. The API does not limit requests; the gateway
// does.
//
// The endpoints of the API:
//
//	GET  /                lists the endpoints; needs no key
//	GET  /verify          says that the key works
//	POST /excel/generate  a run: {"ms": N} takes N milliseconds; with {"async": true} the answer
//	                      is 202 at once, with a task that takes as long
//	GET  /tasks/{id}      the state of that task: running, succeeded or failed
//	POST /files           201, after reading the body
//	POST /templates       201; the gateway lets only the tier enterprise through
//
// With ?fail=CODE any path answers with the contract's error of that code.
package demo
