package client

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// DefaultUsageTimeout is how long [Client.Usage] waits for each 1,000 organizations, unless
// [WithCallTimeout] says otherwise.
const DefaultUsageTimeout = 10 * time.Second

// maxUsageItems is how many organizations a node accepts in one request.
const maxUsageItems = 1000

// A UsageResult is the usage of one organization, or the reason why it is missing.
type UsageResult struct {
	ID    string             // as the caller passed it
	Usage *OrganizationUsage // nil if Err is set
	Err   error              // an *Error, or nil; a retry may help if it is ErrUndecided (errors.Is)
}

// Usage reads how much of their limits organizations have used, for a dashboard or a quota warning.
// It needs no API key and counts nothing. The list may have any length, and the results are in the
// same order, one for each organization. An organization that is invalid, or whose usage can't be
// read, fails alone: check the Err of each result.
//
// Usage sends one request for each 1,000 organizations. It tries the next node if one is unavailable
// or overloaded, or hasn't responded in half of the remaining time. It tries each node once.
// Each request has [DefaultUsageTimeout] for all its tries. Use [WithCallTimeout] to change that, and
// a deadline on ctx to limit the whole call.
//
// If no node serves one of the requests, Usage returns an *[Error] and no results. It never fails
// open. The client's timeout and [Policy] don't apply, and failures of Usage have no effect on checks.
func (c *Client) Usage(ctx context.Context, organizations ...Organization) ([]UsageResult, error) {
	results := make([]UsageResult, len(organizations))
	var valid []int
	for i := range organizations {
		results[i].ID = organizations[i].ID
		if e := organizations[i].validate(); e != nil {
			results[i].Err = inList("organizations", i, e)
		} else {
			valid = append(valid, i)
		}
	}
	reader := usageReader{client: c, timeout: cmp.Or(settingsOf(ctx).timeout, DefaultUsageTimeout)}
	for part := range slices.Chunk(valid, maxUsageItems) {
		req := &sluicev1.UsageRequest{Organizations: make([]*sluicev1.Organization, len(part))}
		for j, i := range part {
			req.Organizations[j] = organizations[i].proto()
		}
		res, e := reader.read(ctx, req)
		if e != nil {
			return nil, e
		}
		for j, i := range part {
			results[i].Usage, results[i].Err = readUsageResult(ctx, res.GetResults()[j], i)
		}
	}
	return results, nil
}

// readUsageResult converts the result for the organization at index in the caller's list.
func readUsageResult(ctx context.Context, result *sluicev1.UsageResult, index int) (*OrganizationUsage, error) {
	switch {
	case result.GetUsage().GetExactness() != 0:
		return readOrganizationUsage(result.GetUsage()), nil
	case result.GetError().GetCode() == 0:
		return nil, errIncomplete("Usage")
	}
	e := readStatus(result.GetError())
	e.RequestID = RequestID(ctx)
	e.moveItem("organizations", "/organizations/"+strconv.Itoa(index))
	return nil, e
}
