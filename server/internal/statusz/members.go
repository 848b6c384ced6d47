package statusz

import (
	"context"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// members is the table of members with its headline, as `sluice status` shows them.
type members struct {
	Error    string // if it is not "", all other fields are empty
	Healthy  bool
	Headline string
	Details  string
	Problems []string
	Notes    []string
	Rows     []row
	Former   []former
}

// former is a node that was a member.
type former struct {
	*adminv1.FormerMember
	Gone string // how long ago
}

// A row is one member.
type row struct {
	*adminv1.Member
	State, Uptime, Lag     string
	Self                   bool // this node, which serves the page
	Policy, View, XDS      string
	OtherPolicy, OtherView bool // differs from this node's
}

// members asks all members for their status, waits for the answers, and returns the page's table. If the call fails, only Error
// is set.
func (p *page) members(ctx context.Context) members {
	resp, err := p.admin.Members(ctx, &adminv1.MembersRequest{})
	if err != nil {
		return members{Error: errorText(err)}
	}
	r := health.Of(resp, 0)
	m := members{Healthy: r.Healthy(), Headline: r.Headline, Details: r.Details, Problems: r.Problems, Notes: r.Notes}
	var self *adminv1.Member
	for _, of := range resp.GetMembers() {
		if of.GetName() == resp.GetAnsweredBy() {
			self = of
		}
	}
	for _, of := range resp.GetMembers() {
		m.Rows = append(m.Rows, row{
			Member: of, State: health.StateInWords(of), Self: of == self,
			Uptime: health.Brief(millis(of.GetUptimeMs())), Lag: millis(of.GetCopyLagMs()).String(),
			Policy: health.Short(of.GetPolicy()), View: health.Short(health.View(of)), XDS: health.XDS(of.GetXds()),
			OtherPolicy: self != nil && of.GetError() == "" && of.GetPolicy() != self.GetPolicy(),
			OtherView:   self != nil && of.GetError() == "" && of.GetViewId() != self.GetViewId(),
		})
	}
	for _, f := range resp.GetFormer() {
		m.Former = append(m.Former, former{f, health.Ago(f.GetGoneMs())})
	}
	return m
}
