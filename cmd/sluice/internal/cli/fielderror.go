package cli

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter/contract"
)

// A FieldError says that a field of a request is invalid. Its text names the flag that sets the field.
type FieldError struct {
	code    contract.Code
	Item    int    // the index in the request's list of checks or runs; -1 if the field is in no list
	Field   string // as the API names it, such as run_id
	Flag    string // with its dashes
	Problem string // such as "is required"
}

func (e *FieldError) Error() string { return e.Flag + ": " + e.Problem }

// newFieldError returns the error for the field at a JSON pointer, such as /run_id or /checks/1/tier.
func newFieldError(code contract.Code, pointer, problem string) *FieldError {
	e := &FieldError{code: code, Item: -1, Field: strings.TrimPrefix(pointer, "/"), Problem: problem}
	if parts := strings.SplitN(e.Field, "/", 3); len(parts) == 3 {
		if item, err := strconv.Atoi(parts[1]); err == nil {
			e.Item, e.Field = item, parts[2]
		}
	}
	flag := map[string]string{"meters": "meter", "run_id": "run", "task_id": "task", "ttl_ms": "ttl"}[e.Field]
	e.Flag = "--" + cmp.Or(flag, strings.ReplaceAll(e.Field, "_", "-"))
	return e
}

// InvalidField returns the FieldError in err if it is about this field of the API, else nil.
func InvalidField(err error, field string) *FieldError {
	if e, ok := errors.AsType[*FieldError](err); ok && e.Field == field {
		return e
	}
	return nil
}

// ExplainSubject is ExplainTier for operators' commands, which need no key to find an organization.
func ExplainSubject(tier string, err error) error {
	err = ExplainTier(tier, err)
	if e := InvalidField(err, "key"); e != nil && tier == policy.OrganizationTier {
		e.Problem = "no such organization in the policy or in the nodes' lookup caches. This flag takes an ID: to search by display name, use --name"
	}
	return err
}

// ExplainTier rewords the error of a request if its policy lacks the tier or the organization. tier
// is the request's. It changes and returns err.
func ExplainTier(tier string, err error) error {
	if e := InvalidField(err, "key"); e != nil && tier == policy.OrganizationTier {
		// The message leaves out the name, which may be an API key.
		e.Flag, e.Problem = "--organization", "no such organization: use a name from the policy, or an ID from your application. If no node has cached one of its keys yet, pass such a --key too"
	}
	// Unless the tier is missing or looks like limits, it can only be invalid because the policy lacks it.
	isName := tier != "" && !strings.ContainsAny(tier, "=/;")
	if e := InvalidField(err, "tier"); e != nil && e.code == contract.InvalidRequest && isName {
		e.Problem = "the node's policy has no such tier. Tier names are case-sensitive. Run sluice status to check that all nodes have the same policy"
	}
	return err
}
