package tokens

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/overten/sluice/client/admit/modelapi"
)

// A Model is an entry of the price list.
type Model struct {
	// Name is that of a model, or a pattern in which each * stands for any text.
	Name  string
	Price modelapi.Price
	// Surcharges that need a price are rejected unless they have one here.
	Surcharges modelapi.SurchargePrices
	// Tiers that may use the model. Empty: all.
	Tiers  []string
	Meters ModelMeters
}

// ModelMeters name the meters that limit one model, in addition to those of the route. Both are
// optional, and several models may share them.
type ModelMeters struct {
	Requests string // counts 1 for each request
	Tokens   string // counts tokens without weights
}

// Names returns the meters that are set.
func (m ModelMeters) Names() []string {
	return slices.DeleteFunc([]string{m.Requests, m.Tokens}, func(name string) bool { return name == "" })
}

func (m *Model) isPattern() bool { return strings.Contains(m.Name, "*") }

// IsFor reports whether keys of this tier may use the model.
func (m *Model) IsFor(tier string) bool { return len(m.Tiers) == 0 || slices.Contains(m.Tiers, tier) }

// CheckName returns an error if m.Name is neither a valid name nor a valid pattern.
func (m *Model) CheckName() error {
	switch {
	case !modelapi.IsModelName(m.Name):
		return fmt.Errorf("a model name must be 1 to %d bytes of printable text, without leading or trailing spaces", modelapi.MaxModelName)
	case m.isPattern() && !isPlainName(strings.ReplaceAll(m.Name, "*", "x")):
		return fmt.Errorf("a pattern may contain only *, letters, digits and %s, and no two dots in a row: write other model names in full", namePunctuation)
	}
	return nil
}

// A PriceList finds the entry for a model. It never changes.
type PriceList struct {
	models       []Model // in the order of the file
	byPrecedence []pricedModel
}

type pricedModel struct {
	*Model
	parts, lowerParts []string // of the name, between its stars
}

// NewPriceList returns the list of models, or nil if there are none. Exact names take precedence,
// then patterns with more characters other than *, and then earlier entries. The list keeps models,
// which must not change afterwards.
func NewPriceList(models []Model) *PriceList {
	if len(models) == 0 {
		return nil
	}
	var list []pricedModel
	for i := range models {
		m := &models[i]
		list = append(list, pricedModel{m, strings.Split(m.Name, "*"), strings.Split(strings.ToLower(m.Name), "*")})
	}
	rank := func(m pricedModel) int {
		if m.isPattern() {
			return len(m.Name) - strings.Count(m.Name, "*")
		}
		return modelapi.MaxModelName + 1
	}
	slices.SortStableFunc(list, func(a, b pricedModel) int { return cmp.Compare(rank(b), rank(a)) })
	return &PriceList{models: models, byPrecedence: list}
}

// find returns the entry for a model, or nil. Some servers ignore case, so a name that matches an
// entry only in another case must not fall through to a pattern with a lower price.
func (l *PriceList) find(name string) *Model {
	lower, plain := strings.ToLower(name), isPlainName(name)
	for _, m := range l.byPrecedence {
		if (plain || !m.isPattern()) && matchesParts(lower, m.lowerParts) {
			if matchesParts(name, m.parts) {
				return m.Model
			}
			break
		}
	}
	return nil
}

// matchesParts reports whether name consists of parts, with any text between them.
func matchesParts(name string, parts []string) bool {
	rest, ok := strings.CutPrefix(name, parts[0])
	if !ok || len(parts) == 1 {
		return ok && rest == ""
	}
	for _, part := range parts[1 : len(parts)-1] {
		if _, rest, ok = strings.Cut(rest, part); !ok {
			return false
		}
	}
	return strings.HasSuffix(rest, parts[len(parts)-1])
}

// namePunctuation may be in a name that a pattern matches. Other characters could add a second
// model: LiteLLM splits a name at commas, and some proxies put it into a URL.
const namePunctuation = "-._:/@+"

func isPlainName(name string) bool {
	return !strings.Contains(name, "..") && !strings.ContainsFunc(name, func(c rune) bool {
		return c > '~' || !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune(namePunctuation, c)
	})
}

// maxAdvisedModels is how many models an error lists.
const maxAdvisedModels = 10

// advice returns a sentence with the models that a tier may use.
func (l *PriceList) advice(tier string) string {
	var names []string
	for i := range l.models {
		switch m := &l.models[i]; {
		case !m.IsFor(tier) || m.Name == "*":
		case len(names) == maxAdvisedModels:
			return "Please use another model, such as " + strings.Join(names, ", ") + "."
		default:
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 {
		return "Please check the model's name, and which models your plan includes."
	}
	return "Please use one of these: " + strings.Join(names, ", ") + "."
}
