package diagnosis

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var updateReference = flag.Bool("update-reference", false, "rewrite "+referencePage)

const referencePage = "../../docs/reference/problems.md"

const referenceHead = `<!-- Generated from the comments in cluster/diagnosis/kind.go. To change this page, edit those comments and run make reference. -->

# Problem codes

Each problem and note in sluice status has a code. The wording of a message can change between releases, but its code doesn't. Scripts should read the codes in problem_details and note_details of sluice status -o json. Each field is left out when its list is empty. If a sluice gateway has the problem, the entry also has the gateway's name.

A problem makes the cluster not healthy, and a note doesn't. A note that begins with "in the last 2 minutes" stays for that long after you have fixed the cause. Later releases may add codes, so don't assume that an unknown code is harmless.

| Code | Kind | Meaning |
|---|---|---|
`

var (
	meaning    = regexp.MustCompile(`^(Problem|Note|Problem or note): (.+\.)$`)
	literal    = regexp.MustCompile(`sluice (status( -o json)?|gateway)|--[a-z][a-z-]*|\b[a-z]+_\w+(\.\w+)?`)
	manualPage = regexp.MustCompile(`docs/([\w-]+\.md)(#[\w-]+)?`)
)

func TestProblemReference(t *testing.T) {
	var rows []string
	for _, d := range declaredKinds(t) {
		if d.kind == Unknown {
			continue
		}
		m := meaning.FindStringSubmatch(d.comment)
		if m == nil {
			t.Fatalf("the comment of %s must match %s", d.name, meaning)
		}
		text := manualPage.ReplaceAllString(literal.ReplaceAllString(m[2], "`$0`"), "[$1](../$1$2)")
		rows = append(rows, fmt.Sprintf("| `%s` | %s | %s |\n", d.kind.Code(), m[1], text))
	}
	slices.Sort(rows)
	page := literal.ReplaceAllString(referenceHead, "`$0`") + strings.Join(rows, "")
	if *updateReference {
		if err := os.WriteFile(referencePage, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if saved, err := os.ReadFile(referencePage); err != nil || string(saved) != page {
		t.Errorf("%s is missing or differs from the comments in kind.go: run make reference", referencePage)
	}
}
