package main

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/policy"
)

// A fieldError says that a field of a request is invalid. Its text names the flag that sets the field.
type fieldError struct {
	code    contract.Code
	item    int    // the index in the request's list of checks or runs; -1 if the field is in no list
	field   string // as the API names it, such as run_id
	flag    string // with its dashes
	problem string // such as "is required"
}

func (e *fieldError) Error() string { return e.flag + ": " + e.problem }

// newFieldError returns the error for the field at a JSON pointer, such as /run_id or /checks/1/tier.
func newFieldError(code contract.Code, pointer, problem string) *fieldError {
	e := &fieldError{code: code, item: -1, field: strings.TrimPrefix(pointer, "/"), problem: problem}
	if parts := strings.SplitN(e.field, "/", 3); len(parts) == 3 {
		if item, err := strconv.Atoi(parts[1]); err == nil {
			e.item, e.field = item, parts[2]
		}
	}
	flag := map[string]string{"meters": "meter", "run_id": "run", "task_id": "task", "ttl_ms": "ttl"}[e.field]
	e.flag = "--" + cmp.Or(flag, strings.ReplaceAll(e.field, "_", "-"))
	return e
}

// invalidField returns the fieldError in err if it is about this field of the API, else nil.
func invalidField(err error, field string) *fieldError {
	if e, ok := errors.AsType[*fieldError](err); ok && e.field == field {
		return e
	}
	return nil
}

// explainSubject is explainTier for operators' commands, which need no key to find an organization.
func explainSubject(tier string, err error) error {
	err = explainTier(tier, err)
	if e := invalidField(err, "key"); e != nil && tier == policy.OrganizationTier {
		e.problem = "no such organization in the policy or in the nodes' lookup caches. This flag takes an ID: to search by display name, use --name"
	}
	return err
}

// explainTier rewords the error of a request if its policy lacks the tier or the organization. tier
// is the request's. It changes and returns err.
func explainTier(tier string, err error) error {
	if e := invalidField(err, "key"); e != nil && tier == policy.OrganizationTier {
		// The message leaves out the name, which may be an API key.
		e.flag, e.problem = "--organization", "no such organization: use a name from the policy, or an ID from your application. If no node has cached one of its keys yet, pass such a --key too"
	}
	// Unless the tier is missing or looks like limits, it can only be invalid because the policy lacks it.
	isName := tier != "" && !strings.ContainsAny(tier, "=/;")
	if e := invalidField(err, "tier"); e != nil && e.code == contract.InvalidRequest && isName {
		e.problem = "the node's policy has no such tier. Tier names are case-sensitive. Run sluice status to check that all nodes have the same policy"
	}
	return err
}
