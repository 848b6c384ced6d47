package kubernetes

import "context"

// An encryption is one that is turned on and off in a running cluster, mode by mode.
type encryption struct {
	group, value string // the chart's value, tls.peer say
	field        string // of the value, which names the Secret
	secret       string
}

var (
	peerTLS    = encryption{group: "tls", value: "peer", field: "secret", secret: nodesTLS}
	gatewayTLS = encryption{group: "tls", value: "gateways", field: "secret", secret: nodesTLS}
	gossipKey  = encryption{group: "secrets", value: "gossipKey", field: "name", secret: gossipSecret}
)

// change returns a step that sets one mode after the other. With the mode "" nodes get no Secret.
func (e encryption) change(modes ...string) func(context.Context, *trial) error {
	return func(ctx context.Context, t *trial) error {
		group, ok := t.values[e.group].(object)
		if !ok {
			group = object{}
			t.values[e.group] = group
		}
		for _, mode := range modes {
			secret := e.secret
			if mode == "" {
				secret = ""
			}
			group[e.value] = object{"mode": mode, e.field: secret}
			if err := t.apply(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}
