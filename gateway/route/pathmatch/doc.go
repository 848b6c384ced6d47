// Package pathmatch finds the patterns that an upstream may take a request for.
//
// # The rule
//
// The gateway doesn't know how its upstream compares paths. Many servers overlook some of the
// differences that [Spelling] lists, such as the case of letters, and others overlook none. So a
// request has one candidate for each way of comparing: the most specific pattern that matches if
// those differences are overlooked. The request must obey the rules of all its candidates. It then
// never gets milder rules than the endpoint that serves it, whatever the upstream does.
//
// With the patterns /, /admin/ and /admin/status:
//
//	/admin/status   /admin/status
//	/admin/status/  /admin/ as it is written, and /admin/status without the last slash
//	/Admin/users    / as it is written, and /admin/ in lowercase
//
// Two patterns that differ only in their spelling, such as /a and /A, show that the upstream has
// both endpoints. A request that is written like one of them doesn't get the other as a candidate.
//
// Patterns have the syntax of http.ServeMux, whose match is always one of the candidates. As there,
// /admin/ matches /admin too, but see [Options].
//
// Dot segments, escaped separators and path parameters can change which segments a path has. A [Tree]
// takes them literally, so look up each of the path's [Readings].
package pathmatch
