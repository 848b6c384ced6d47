package statusz

import (
	"context"
	"time"

	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// limited is the list of the keys that were denied most often, as `sluice top` shows it.
type limited struct {
	Error      string   // if it is not "", all other fields are empty
	Over       string   // time that the denials cover
	Unanswered []string // members whose denials are missing, and why
	Keys       []limitedKey
	WouldDeny  []limitedKey // those that dry runs would have denied

	UnansweredDryRun []string // further members that are missing from WouldDeny, and why
}

// A limitedKey is one key. Since and Ago are the same time: by the clock in UTC, and as an age.
type limitedKey struct {
	*adminv1.LimitedKey
	Since, Ago string
}

// limited asks the members for the keys that were denied most, and waits for the answers. now is the wall clock. If the call
// fails, only Error is set.
func (p *page) limited(ctx context.Context, now time.Time) limited {
	resp, err := p.admin.ListLimited(ctx, new(adminv1.ListLimitedRequest))
	if err != nil {
		return limited{Error: errorText(err)}
	}
	l := limited{
		Over: limiter.FormatPeriod(millis(resp.GetOverMs()).Truncate(time.Second)), Unanswered: resp.GetUnanswered(),
		Keys: limitedKeys(resp.GetKeys(), now), WouldDeny: limitedKeys(resp.GetWouldDeny().GetKeys(), now),
	}
	if len(l.WouldDeny) > 0 {
		l.UnansweredDryRun = resp.GetWouldDeny().GetUnanswered()
	}
	return l
}

func limitedKeys(keys []*adminv1.LimitedKey, now time.Time) (all []limitedKey) {
	for _, k := range keys {
		since := now.Add(-time.Duration(k.GetSinceMs()) * time.Millisecond)
		all = append(all, limitedKey{k, since.UTC().Format(time.TimeOnly), health.Ago(k.GetSinceMs())})
	}
	return all
}
