package statusz

import (
	"encoding/hex"
	"fmt"
	"math"
	"regexp"
	"strings"
	"testing"

	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/metrics"
)

func TestTheSearchComesFirst(t *testing.T) {
	page := newRig().get(t)
	if at := strings.Index(page, "<section "); !strings.HasPrefix(page[at:], `<section id="key">`) {
		t.Errorf("the first section is %.30s", page[at:])
	}
}

func TestRowsThatAreNoTierAreExplained(t *testing.T) {
	r := newRig()
	for n := range uint64(2) {
		r.now = r.now.Add(SampleInterval)
		r.rates.Sample(r.now, []metrics.Decisions{{Tier: "", Count: counts{limiter.ReasonKeyUnknown: n}}, {Tier: "(call)", Count: counts{n}}})
	}
	page := r.get(t)
	shows(t, page, "No tier", "Per-request limits")
	if strings.Contains(page, "(none)") || strings.Contains(page, "(call)") {
		t.Error("the page shows a metric label")
	}
}

func TestTheResultBeginsWithTheVerdict(t *testing.T) {
	r := newRig()
	r.admin.inspect = func(*adminv1.InspectRequest) (*adminv1.InspectResponse, error) {
		return &adminv1.InspectResponse{
			Verdict:  &adminv1.Verdict{Outcome: adminv1.Outcome_OUTCOME_DENIED, Sentences: []string{"Denied until <noon>.", "It is a dry run."}},
			Periods:  []*adminv1.PeriodUsage{{Meter: "tokens", Calendar: "calendar_month", Used: 42_000}},
			MemberOf: "acme", CountsUnknown: true,
			MemberOfUsage: &adminv1.InspectResponse{
				Tier: "pro", Quota: map[string]uint32{"requests": 150_000},
				Windows: []*adminv1.Window{{Limit: 150_000, Calendar: "calendar_month"}},
			},
		}, nil
	}
	_, page := r.serve(form("key", key))
	shows(t, page, "<div class=\"answer\">\n<p class=\"amiss\" role=\"status\"><b>Denied until &lt;noon&gt;.", "It is a dry run.",
		"limit not known", "42,000", "Organization acme", "150,000 per calendar_month", "150,000 requests.")
	if strings.Contains(page, "0 tokens per") || strings.Contains(page, "no counted requests") {
		t.Error("the page shows an unknown limit or count as zero")
	}
}

type matrix [3][3]float64

func (m matrix) times(v [3]float64) (out [3]float64) {
	for i, row := range m {
		out[i] = min(max(row[0]*v[0]+row[1]*v[1]+row[2]*v[2], 0), 1)
	}
	return out
}

// visions simulate color blindness in linear RGB.
var visions = map[string]matrix{
	"normal vision": {{1, 0, 0}, {0, 1, 0}, {0, 0, 1}},
	"protanopia":    {{.152, 1.053, -.205}, {.115, .786, .099}, {-.004, -.048, 1.052}},
	"deuteranopia":  {{.367, .861, -.228}, {.280, .673, .047}, {-.012, .043, .969}},
	"tritanopia":    {{1.256, -.077, -.179}, {-.078, .931, .148}, {.005, .691, .304}},
}

// perceived returns the approximate CIELAB coordinates of a color such as "fea819".
func perceived(color string, vision matrix) (l, a, b float64) {
	var rgb [3]float64
	channels, _ := hex.DecodeString(color)
	for i, c := range channels {
		rgb[i] = math.Pow((float64(c)/255+.055)/1.055, 2.4)
	}
	xyz := matrix{{.4339, .3762, .1899}, {.2126, .7152, .0722}, {.0177, .1095, .8728}}.times(vision.times(rgb))
	x, y, z := math.Cbrt(xyz[0]), math.Cbrt(xyz[1]), math.Cbrt(xyz[2])
	return 116*y - 16, 500 * (x - y), 200 * (y - z)
}

func TestDenialReasonsHaveDistinctColors(t *testing.T) {
	for mode, name := range []string{"light", "dark"} {
		colors := map[limiter.Reason]string{}
		for reason := limiter.Reason(1); !strings.HasPrefix(reason.String(), "reason_"); reason++ {
			variable := regexp.MustCompile(fmt.Sprintf(`\.r%d \{ fill: var\((.*?)\)`, reason)).FindStringSubmatch(style)
			if variable == nil {
				t.Fatalf("%v has no color", reason)
			}
			color := regexp.MustCompile(variable[1]+`: #(\w{6})`).FindAllStringSubmatch(style, 2)[mode][1]
			for other, otherColor := range colors {
				for viewer, vision := range visions {
					l1, a1, b1 := perceived(color, vision)
					l2, a2, b2 := perceived(otherColor, vision)
					if distance := math.Hypot(l1-l2, math.Hypot(a1-a2, b1-b2)); distance < 20 {
						t.Errorf("%s mode, %s: %v and %v are only %.0f apart", name, viewer, reason, other, distance)
					}
				}
			}
			colors[reason] = color
		}
	}
}
