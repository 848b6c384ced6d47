// Package envoyrules parses the configuration files of envoyproxy/ratelimit, and finds the rule
// that matches a request's descriptor. It has no network and no clock, and counts nothing.
//
//	domain: shop
//	descriptors:
//	  - key: path
//	    value: /cart*
//	    descriptors:
//	      - key: user
//	        rate_limit: {unit: minute, requests_per_unit: 60}
//
// [Load] reads one such file, or all of a folder, and returns an immutable [Config], and an [Error] with all mistakes and their
// lines. A mistake costs only its rule. It accepts what the original accepts, and unit_multiplier. [FromXDS] does the same
// for the resources of an xDS server.
//
// # Words
//
//   - An entry is a key with its value. A descriptor of a request is a list of entries.
//   - A level is a descriptor of the files: a key, perhaps with a value, below others. A request's first entry is looked up on the first
//     level, its second below that, and so on.
//   - A rule is a limit at a level. It counts for requests with as many entries as there are levels above it.
//   - The path of a rule names its levels from the outside in, as path_/cart*.user.
package envoyrules
