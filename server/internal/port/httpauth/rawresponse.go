package httpauth

import (
	mathrand "math/rand/v2"
	"strconv"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/internal/port/answer"
)

var (
	rejectionBody  = contract.Error{Code: contract.ServiceUnavailable}.Body().Encode()
	rejectionStart = "HTTP/1.1 503 Service Unavailable\r\n" + OverloadedHeader + ": 1\r\nCache-Control: no-store\r\n" +
		"Content-Type: application/json\r\nContent-Length: " + strconv.Itoa(len(rejectionBody)) + "\r\n"
)

// appendRejection appends the same response that writeFailure sends for a rejection.
func (s *Server) appendRejection(b []byte, r *rawRequest) []byte {
	if r.id == "" {
		r.id = newRequestID()
	}
	retryAfter := contract.UnavailableRetryAfter(mathrand.Float64())
	headers := [...]answer.Header{
		{Name: contract.HeaderRequestID, Value: r.id},
		{Name: contract.HeaderRetryAfter, Value: strconv.Itoa(int(retryAfter.Seconds()))},
		{Name: "Date", Value: s.date.at(s.Decider.Now())[0]},
	}
	b = append(b, rejectionStart...)
	for _, h := range headers {
		for _, part := range [...]string{h.Name, ": ", h.Value, "\r\n"} {
			b = append(b, part...)
		}
	}
	if b = append(b, "\r\n"...); r.head {
		return b
	}
	return append(b, rejectionBody...)
}
