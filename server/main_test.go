package server_test

import (
	"testing"

	"github.com/overten/sluice/cluster/gossip/gossiptest"
)

func TestMain(m *testing.M) { gossiptest.VerifyTestMain(m) }
