package httplimit

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/limiter/contract"
)

// A Charge says which responses a customer pays for. After any other response, the request gets its
// units of Meters back. It still counts against the tier's windows.
//
// A WebSocket that opens counts as 200. A gRPC error counts as 500, and so does a handler that panics,
// writes less than its Content-Length, or leaves its error to Echo or Gin. A client that leaves before
// the handler returns always pays.
type Charge struct {
	// Meters are the names of the meters to give back. Config.Meters must take them.
	Meters []string
	// Statuses are the statuses that are charged, such as "404", or classes such as "2xx". Empty: all.
	Statuses []string
	// Except are free even if Statuses has them. Set Statuses, Except or both.
	Except []string
}

// rule returns c as a rule, or nil if c is zero.
func (c *Charge) rule() (*admit.ChargeRule, error) {
	switch hasStatuses := len(c.Statuses)+len(c.Except) > 0; {
	case len(c.Meters) == 0 && !hasStatuses:
		return nil, nil //nolint:nilnil // the option is not set
	case len(c.Meters) == 0 || !hasStatuses:
		return nil, errors.New("httplimit: Config.Charge needs Meters, and Statuses or Except")
	}
	for i, name := range c.Meters {
		if err := contract.CheckMeterName(name); err != nil {
			return nil, fmt.Errorf("httplimit: Config.Charge.Meters[%d]: %w", i, err)
		}
	}
	statuses, statusesErr := parseStatuses("Statuses", c.Statuses)
	except, exceptErr := parseStatuses("Except", c.Except)
	return &admit.ChargeRule{Meters: slices.Clone(c.Meters), Statuses: statuses, Except: except}, cmp.Or(statusesErr, exceptErr)
}

func parseStatuses(field string, texts []string) (ranges []admit.StatusRange, _ error) {
	for i, text := range texts {
		r, err := admit.ParseStatusRange(text)
		if err != nil {
			return nil, fmt.Errorf("httplimit: Config.Charge.%s[%d]: %w", field, i, err)
		}
		ranges = append(ranges, r)
	}
	return ranges, nil
}

// applyCharge gives back the meters of a request whose response is free. failed is as for end.
func (s *settlement) applyCharge(failed bool) {
	if s.request.Charge == nil || hasLeft(s.httpRequest) {
		return
	}
	status := s.writer.HandlerStatus()
	brokeOff := failed && !s.writer.Hijacked() && (status == 0 || s.request.Charge.Charges(status)) // a free status stays free
	if brokeOff || grpcreply.IsFailure(s.writer.Header()) {
		status = http.StatusInternalServerError
	}
	s.ticket.Judge(cmp.Or(status, http.StatusOK))
}
