package fleet

import (
	"fmt"
	"os/exec"
	"strings"

	"github.com/overten/sluice/bench/internal/process"
)

// lossRules drop packets in the bridges. A rule in the node's own namespace would report each drop
// to the sender, which a bad link doesn't do.
const lossRules = `table bridge loss_%[1]s {
	chain sent {
		type filter hook prerouting priority 0
		iifname { %[2]q, %[3]q } ether type ip numgen random mod 100 < %[4]d drop
	}
	chain received {
		type filter hook postrouting priority 0
		oifname { %[2]q, %[3]q } ether type ip numgen random mod 100 < %[4]d drop
	}
}
`

// CanLosePackets returns an error if nft is missing, or if the kernel lacks what
// [Node.LosePackets] needs. It changes nothing.
func CanLosePackets() error { return nft(fmt.Sprintf(lossRules, "trial", "a", "b", 1), "--check") }

// LosePackets randomly drops a percentage of the packets to and from the node, and returns when
// done is closed. It needs a fleet with a Network.
func (n *Node) LosePackets(percent int, done <-chan struct{}) error {
	rules := fmt.Sprintf(lossRules, n.Name, n.place.cable("peers"), n.place.cable("gateways"), percent)
	if err := nft(rules); err != nil {
		return err
	}
	<-done
	return nft("delete table bridge loss_" + n.Name + "\n")
}

func nft(script string, flags ...string) error {
	cmd := exec.Command("nft", append(flags, "--file", "-")...)
	cmd.Stdin = strings.NewReader(script)
	_, err := process.Output(cmd)
	return err
}
