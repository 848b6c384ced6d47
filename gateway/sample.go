package gateway

import (
	"cmp"
	"encoding/json"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// A Sample is a response that an entry of responses or respond applies to, with made-up counts.
type Sample struct {
	Title   string // says which entry and which request that is
	Status  int
	Headers []string // those of templates and Content-Type, as in "Name: value"
	Body    string
}

// Samples returns a sample for each entry in c, as the gateway would send it at now. c must be valid.
func Samples(c *config.Config, now time.Time) (all []Sample) {
	s := sampler{c, now}
	for i := range c.Responses {
		if sample, ok := s.ofResponses(&c.Responses[i]); ok {
			all = append(all, sample)
		}
	}
	for i := range c.Routes {
		for j := range c.Routes[i].Respond {
			all = append(all, s.ofRespond(&c.Routes[i], &c.Routes[i].Respond[j]))
		}
	}
	return all
}

type sampler struct {
	*config.Config
	now time.Time
}

// ofResponses returns a sample for an entry of responses, or false if no response can match it.
func (s sampler) ofResponses(e *template.Entry) (Sample, bool) {
	example, ok := e.When.Example()
	if !e.When.NeedsError() && e.Status == 0 && e.Body == nil && e.Message == nil {
		example = template.Example{}
	}
	facts := s.bestFacts(e, example)
	sample := Sample{Title: e.Field + ", for " + describeSample(&facts), Status: http.StatusOK}
	sample.Headers = renderHeaders(s.Responses.AppendHeaders(nil, &facts), &facts)
	if example.Error != "" {
		content, err := s.Responses.Content(&facts), contract.Error{Code: example.Error}
		contentType, body := errorBody(err, content, &facts)
		sample.Status, sample.Body = cmp.Or(content.Status, err.Status()), string(body)
		sample.Headers = append(sample.Headers, "Content-Type: "+contentType)
	}
	return sample, ok
}

func (s sampler) ofRespond(r *route.Rule, e *template.Entry) Sample {
	facts := s.bestFacts(e, template.Example{})
	content := r.Respond.Content(&facts)
	sample := Sample{Title: r.Pattern + ", for " + describeSample(&facts), Status: cmp.Or(content.Status, http.StatusOK)}
	sample.Headers = renderHeaders(r.Respond.AppendHeaders(s.Responses.AppendHeaders(nil, &facts), &facts), &facts)
	if content.Body != nil {
		sample.Body, _ = content.Body.Render(&facts)
		sample.Headers = append(sample.Headers, "Content-Type: "+content.Body.Type)
	}
	return sample
}

func renderHeaders(headers []*template.Header, facts *template.Facts) (lines []string) {
	for _, h := range headers {
		if value, complete := h.Value.Render(facts); complete {
			lines = append(lines, h.Name+": "+value)
		}
	}
	return lines
}

// describeSample says which request has these facts.
func describeSample(f *template.Facts) string {
	text := cmp.Or(f.Reason, string(f.Error), "an allowed request")
	if f.Meter != "" {
		text += " by " + f.Meter
	}
	if f.Window != 0 {
		text += " per " + limiter.FormatPeriod(f.Window)
	}
	if f.Also != "" {
		text += " of also " + f.Also
	}
	if f.Tier != "" {
		text += " in the tier " + f.Tier
	}
	return text
}

// bestFacts returns facts for e, in the plan that leaves the fewest of its placeholders without a value.
func (s sampler) bestFacts(e *template.Entry, example template.Example) (best template.Facts) {
	best = template.Facts{Cause: template.Cause{Error: example.Error, Reason: example.Reason}, Now: s.now}
	if example.Error == contract.InvalidAPIKey {
		return best
	}
	base, fewest := best, -1
	for _, plan := range s.plans(e.When.Tiers) {
		facts := s.withPlan(base, plan)
		gaps := 0
		if example.Reason == client.KeySuspended.String() {
			facts.Windows = nil
		} else if !denySample(&facts, &e.When, example) {
			gaps = math.MaxInt32
		}
		for _, p := range e.Placeholders() {
			if !facts.HasValue(&p) {
				gaps++
			}
		}
		if fewest < 0 || gaps < fewest {
			best, fewest = facts, gaps
		}
		if fewest == 0 {
			break
		}
	}
	return best
}

// plans returns the tiers with these names. Without names it returns all, with those of keys first.
func (s sampler) plans(names []string) []*limiter.Tier {
	all := slices.Concat(s.Policy.KeyTiers(), s.Policy.Tiers())
	return slices.DeleteFunc(all, func(t *limiter.Tier) bool { return len(names) > 0 && !slices.Contains(names, t.Name()) })
}

// withPlan returns facts with the limits of a key in this plan, which has used one unit of each.
func (s sampler) withPlan(facts template.Facts, plan *limiter.Tier) template.Facts {
	report := usageReport{Exact: true}
	report.add(s.decision(plan), s.now)
	var others []alsoUsage // which the usage document doesn't have
	for _, r := range s.Routes {
		for _, a := range r.Also {
			isListed := func(u alsoUsage) bool { return u.Tier == a.Tier }
			if slices.ContainsFunc(report.Also, isListed) || slices.ContainsFunc(others, isListed) {
				continue
			}
			tier, _ := s.Policy.Tier(a.Tier) // the configuration is valid
			usage := alsoUsage{Tier: a.Tier, By: a.PartNames()}
			if usage.add(s.decision(tier), s.now); a.IsByCustomer() {
				report.Also = append(report.Also, usage)
			} else {
				others = append(others, usage)
			}
		}
	}
	facts.Usage, _ = json.Marshal(report) // can't fail: numbers and strings
	report.Also = append(report.Also, others...)
	facts.Windows = report.windows(s.OnDenial.Meter)
	if !s.Policy.BuiltIn() {
		facts.Tier, facts.RenewsOn = plan.Name(), plan.RenewsOn()
	}
	return facts
}

// decision returns what the nodes would report for a key that has used one unit of each limit of t.
func (s sampler) decision(t *limiter.Tier) *client.Decision {
	d := &client.Decision{Windows: s.windows(t), Meters: map[string]client.MeterState{}}
	for _, m := range t.Meters() {
		d.Meters[m.MeterName()] = client.MeterState{Windows: s.windows(m)}
	}
	return d
}

func (s sampler) windows(t *limiter.Tier) (all []client.WindowState) {
	year, month, date := s.now.UTC().Date()
	for _, w := range t.ShownWindows() {
		kind := t.KindOf(w)
		state := client.WindowState{Limit: w.Limit, Per: w.Per, Used: 1, Remaining: w.Limit - 1, Reset: w.Per, Refill: client.Rate(kind.Refill), Fixed: kind.Fixed}
		switch w.Per {
		case limiter.CalendarDay:
			state.Calendar, state.EndsAt = client.CalendarDay, time.Date(year, month, date+1, 0, 0, 0, 0, time.UTC)
		case limiter.CalendarMonth:
			state.Calendar, state.EndsAt = client.CalendarMonth, time.Date(year, month+1, 1, 0, 0, 0, 0, time.UTC)
		}
		all = append(all, state)
	}
	return all
}

// denySample gives facts a cause that meets when. It returns false if that needs a window that facts lacks.
func denySample(facts *template.Facts, when *template.When, example template.Example) bool {
	if !example.HasWindow {
		facts.Meter, facts.Also = cmp.Or(when.Meters...), cmp.Or(when.Also...)
		return true
	}
	for i := range facts.Windows {
		w, denied := &facts.Windows[i], *facts
		denied.Meter, denied.Window, denied.Also = w.Meter, w.Per, w.Also
		if when.Matches(&denied) {
			if w.Denies, w.OnlyByName = true, false; example.Reason == client.RateLimited.String() {
				w.Used, w.Remaining = w.Limit, 0
			}
			*facts = denied
			return true
		}
	}
	return false
}
