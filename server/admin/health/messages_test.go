package health

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func addProblem(m *adminv1.Member, code, text, gateway string) {
	m.Problems = append(m.Problems, text)
	m.ProblemDetails = append(m.ProblemDetails, &adminv1.StatusMessage{Code: code, Text: text, Gateway: gateway})
}

func addNote(m *adminv1.Member, code, text string) {
	m.Notes = append(m.Notes, text)
	m.NoteDetails = append(m.NoteDetails, &adminv1.StatusMessage{Code: code, Text: text})
}

func headlineAfter(change func(*scene)) string {
	s := newScene()
	change(s)
	return Of(s.MembersResponse, 0).Headline
}

// documentedKinds returns the kinds in the reference, which is generated from their declarations.
func documentedKinds(t *testing.T) (all []diagnosis.Kind) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/reference/problems.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\|").FindAllSubmatch(page, -1) {
		all = append(all, diagnosis.Kind(row[1]))
	}
	if len(all) == 0 {
		t.Fatal("the reference lists no codes")
	}
	return all
}

func TestRewordingLeavesTheHeadlineUnchanged(t *testing.T) {
	for _, kind := range append(documentedKinds(t), diagnosis.Unknown) {
		headlines := func(text string) [2]string {
			return [2]string{
				headlineAfter(func(s *scene) { addProblem(s.b, kind.Code(), text, "") }),
				headlineAfter(func(s *scene) { addNote(s.b, kind.Code(), text) }),
			}
		}
		want := headlines("in other words")
		for _, text := range []string{"the policy file was rejected", "the node is overloaded", "so their keys get half of their limits"} {
			if got := headlines(text); got != want || len(got[0]) > maxHeadline || len(got[1]) > maxHeadline {
				t.Errorf("%s worded as %q:\n got %q\nwant %q", kind.Code(), text, got, want)
			}
		}
	}
}

func TestACodeOfALaterReleaseIsNeverHarmless(t *testing.T) {
	const later, harmlessText = "of_a_later_release", "the policy file was rejected"
	for want, change := range map[string]func(*scene){
		"not healthy: customers may be affected. b reports a problem (see below).": func(s *scene) {
			addProblem(s.a, diagnosis.DiskBehind.Code(), "the disk", "")
			addProblem(s.b, later, harmlessText, "")
		},
		"healthy: the nodes work, but customers may be affected. See the notes below.": func(s *scene) { addNote(s.b, later, "news") },
		"not healthy: customers may be affected. See the notes below.":                 func(s *scene) { s.lose(1); addNote(s.b, later, "news") },
		"not healthy: customers may be affected. A gateway reports a problem (see below).": func(s *scene) {
			s.lose(1)
			addProblem(s.b, later, harmlessText, "web:80")
		},
	} {
		if got := headlineAfter(change); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestHeadlinesOfLookupProblems(t *testing.T) {
	const yes, maybe = "not healthy: customers are affected. ", "not healthy: customers may be affected. "
	for kind, want := range map[diagnosis.Kind]struct{ verdict, node, gateway string }{
		diagnosis.LookupsFailing:     {yes, "Key lookups are failing, so new keys can't be verified.", "New keys get 503: lookups fail at gateway web:80."},
		diagnosis.LookupsFailingOpen: {yes, "Key lookups are failing, so new keys get the default tier.", "New keys get the default tier at gateway web:80."},
		diagnosis.KeysUnverified:     {yes, "Some keys can't be verified, so their requests are denied.", "Unverified keys get 503 at gateway web:80."},
		diagnosis.KeysUnverifiedOpen: {yes, "Some keys can't be verified, so they get the default tier.", "Unverified keys get the default tier at gateway web:80."},
		diagnosis.RefreshesLate:      {maybe, "Lookups are behind, so upgrades and revocations are late.", "Key changes are late at gateway web:80."},
		diagnosis.FeedStopped:        {maybe, "The feed is behind, so upgrades and revocations are late.", "The change feed is behind at gateway web:80."},
		diagnosis.LookupProblem:      {maybe, "b reports a problem (see below).", "A gateway reports a problem (see below)."},
	} {
		got := headlineAfter(func(s *scene) {
			addProblem(s.b, kind.Code(), "trouble", "")
		})
		if got != want.verdict+want.node {
			t.Errorf("%s at a node: %q", kind.Code(), got)
		}
		atGateway := func(name string) string {
			return headlineAfter(func(s *scene) { addProblem(s.b, kind.Code(), "trouble", name) })
		}
		if got := atGateway("web:80"); got != want.verdict+want.gateway {
			t.Errorf("%s at a gateway: %q", kind.Code(), got)
		}
		if got := atGateway(strings.Repeat("w", 70)); got != want.verdict+strings.Replace(want.gateway, "gateway web:80", "1 gateway", 1) {
			t.Errorf("%s at a gateway with a long name: %q", kind.Code(), got)
		}
	}
}

func TestAnInvalidEntryIsNotHarmless(t *testing.T) {
	got := headlineAfter(func(s *scene) {
		addNote(s.b, diagnosis.InvalidEntry.Code(), "the application returns an invalid entry for the key with hash 51f2: no tier")
	})
	if want := "healthy: the nodes work, but customers may be affected. The application returns invalid entries."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestEveryProblemOfAReportHasACode(t *testing.T) {
	s := newScene()
	s.lose(1)
	s.a.Uncopied = 1
	addProblem(s.a, diagnosis.DiskBehind.Code(), "the disk", "")
	addProblem(s.b, "of_a_later_release", "news", "")
	var got []string
	r := Of(s.MembersResponse, 3)
	for _, p := range r.ProblemDetails {
		got = append(got, p.Code)
	}
	want := []string{"too_few_nodes", "node_down", "disk_behind", "of_a_later_release", "no_replica"}
	if !slices.Equal(got, want) || !slices.Equal(r.Problems, diagnosis.Texts(r.ProblemDetails)) {
		t.Errorf("got %q for %q, want %q", got, r.Problems, want)
	}
}

// Behind a load balancer, a gateway's reports reach several nodes, with texts of different ages.
func TestAGatewaysProblemIsListedOnce(t *testing.T) {
	s, code := newScene(), diagnosis.FeedStopped.Code()
	addProblem(s.a, code, "web-2 for 7s", "web-2")
	addProblem(s.b, code, "web-2 for 8s", "web-2")
	addProblem(s.b, code, "web-1 for 6s", "web-1")
	s.a.Policy, s.a.PolicyAgeMs = "deadbeef00000000", 1000 // a gateway's problem doesn't stop a rollout
	r := Of(s.MembersResponse, 0)
	if want := []string{"web-1 for 6s", "web-2 for 7s"}; !slices.Equal(r.Problems, want) || !strings.HasSuffix(r.Headline, "at 2 gateways.") {
		t.Errorf("%s %q, want %q", r.Headline, r.Problems, want)
	}
}
