package decide

import (
	"testing"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

func TestRoundsCancelNoLeaseOfAnotherTry(t *testing.T) {
	for _, tt := range []struct {
		name         string
		answer       peer.Answer
		shares, want bool
	}{
		{"granted", peer.Answer{Grant: limiter.Grant{Nonce: 7}}, true, true},
		{"joined", peer.Answer{Grant: limiter.Grant{Nonce: 8}}, true, false},
		{"unanswered with its own nonce", peer.Answer{Unknown: true}, false, true},
		{"unanswered with a shared nonce", peer.Answer{Unknown: true}, true, false},
	} {
		if got := mayCancel(&peer.Call{Nonce: 7, SharesNonce: tt.shares}, &tt.answer); got != tt.want {
			t.Errorf("%s: mayCancel is %t", tt.name, got)
		}
	}
}
