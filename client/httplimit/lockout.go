package httplimit

import (
	"errors"
	"fmt"
	"maps"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/limiter/contract"
)

// newLockout returns the lockout for Config.OnDenial, which is zero without that option.
func newLockout(onDenial client.Meters) (l admit.Lockout, _ error) {
	meters := maps.Collect(onDenial.All())
	for name, units := range meters {
		if err := contract.CheckMeterName(name); err != nil {
			return l, fmt.Errorf("httplimit: Config.OnDenial: %w", err)
		}
		if len(meters) > 1 || units == 0 {
			return l, errors.New(`httplimit: Config.OnDenial must take at least 1 unit of one meter, as in client.Meter("lockout", 1)`)
		}
		l = admit.NewLockout(name, units)
	}
	return l, nil
}
