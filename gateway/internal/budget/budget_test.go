package budget

import (
	"fmt"
	"slices"
	"sync"
	"testing"
)

func TestBudgetEvictsInOrder(t *testing.T) {
	type holder struct {
		name, owner string
		bytes       int64
		spare       bool
	}
	small := func(names ...string) (all []holder) {
		for _, name := range names {
			all = append(all, holder{name, name, 25, false})
		}
		return all
	}
	for name, test := range map[string]struct {
		holders []holder
		want    []string
	}{
		"at the limit":      {small("a", "b", "c", "d"), nil},
		"many small owners": {small("a", "b", "c", "d", "e", "f"), []string{"a", "b"}},
		"a large owner": {
			[]holder{{"a", "a", 30, false}, {"x1", "x", 30, false}, {"x2", "x", 30, false}, {"x3", "x", 30, false}, {"b", "b", 20, false}},
			[]string{"x1", "x2"},
		},
		"a spare claim": {
			[]holder{{"x", "x", 60, false}, {"a", "a", 20, true}, {"b", "b", 30, false}},
			[]string{"a"},
		},
		"too large by itself": {append(small("a"), holder{"x", "x", 101, false}), []string{"x"}},
	} {
		var evicted []string
		b := New(func() {})
		b.SetLimit(100)
		for _, h := range test.holders {
			c := b.NewClaim(h.owner, func() { evicted = append(evicted, h.name) })
			if kept := c.Resize(h.bytes); kept == slices.Contains(evicted, h.name) {
				t.Errorf("%s: resize of %s returned %v", name, h.name, kept)
			}
			if h.spare {
				c.MarkSpare()
			}
		}
		if !slices.Equal(evicted, test.want) {
			t.Errorf("%s: evicted %v, want %v", name, evicted, test.want)
		}
	}
}

func TestBudgetUnderConcurrentUse(t *testing.T) {
	const limit = 100
	b := New(func() {})
	b.SetLimit(limit)
	var holders sync.WaitGroup
	for i := range 8 {
		holders.Go(func() {
			for range 500 {
				closed := false
				c := b.NewClaim(fmt.Sprint(i%3), func() {
					if closed {
						t.Error("a closed claim was evicted")
					}
				})
				for bytes := int64(20); bytes <= 80 && c.Resize(bytes); bytes += 20 {
					if held := b.Used(); held > limit {
						t.Errorf("%d bytes are held", held)
					}
				}
				c.Close()
				closed = true
			}
		})
	}
	holders.Wait()
	if b.used != 0 || b.claims.Len() != 0 || len(b.owners) != 0 || len(b.large) != 0 {
		t.Errorf("left over: %d bytes, %d claims, %d owners, %d large", b.used, b.claims.Len(), len(b.owners), len(b.large))
	}
}
