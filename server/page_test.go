package server_test

import (
	"strings"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// The status page shows all members, and this node's rates after two samples.
func TestPageOfARealNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		a := c.start("a", withAdmin)
		c.start("b", withAdmin)
		testwait.Until(t, "the page shows both nodes", func() bool {
			a.check(t, key(1))
			status, page := a.page("/statusz")
			return status == 200 && strings.Contains(page, "2 nodes are serving") && strings.Contains(page, "none moving") &&
				strings.Contains(page, `<th scope="row">ten</th>`) && !strings.Contains(page, "not ready")
		})
	})
}
