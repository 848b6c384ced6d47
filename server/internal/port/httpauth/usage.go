package httpauth

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/api"
	"github.com/overten/sluice/server/metrics"
)

// usageTime is how long POST /v1/usage may take. It covers a key lookup and a failover.
const usageTime = 8 * time.Second

// usage serves POST /v1/usage. Its items aren't parsed as protobuf's JSON, because each may have any
// form that a key lookup accepts, and must fail alone.
func (s *Server) usage(w http.ResponseWriter, r *http.Request) {
	body, ok := readJSON(w, r)
	if !ok {
		return
	}
	organizations, err := splitOrganizations(body)
	if err != nil {
		contract.WriteError(w, contract.Error{Code: contract.InvalidRequest, Message: `The body must be {"organizations": [...]}, but ` + err.Error() + "."})
		return
	}
	s.serveCall(w, r, metrics.Usage, usageTime, func(c *decide.Call) (proto.Message, error) { return api.UsageOfJSON(c, organizations) })
}

// splitOrganizations returns the items of a request. The error quotes nothing of the body.
func splitOrganizations(body []byte) (organizations [][]byte, err error) {
	var fields map[string][]json.RawMessage
	err = json.Unmarshal(body, &fields)
	items, ok := fields["organizations"]
	var syntax *json.SyntaxError
	switch {
	case errors.As(err, &syntax):
		return nil, fmt.Errorf("it has a syntax error at byte %d", syntax.Offset)
	case len(fields) > 1 || len(fields) == 1 && !ok:
		return nil, errors.New("it has another field")
	case err != nil:
		return nil, errors.New("it has no such list")
	}
	for _, item := range items {
		organizations = append(organizations, item)
	}
	return organizations, nil
}
