package callcmd

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/limiter/contract"
)

// meterUnits are the units that a command names of each meter. As a flag's value it is that of --meter.
type meterUnits map[string]uint32

// addFlag defines --meter on cmd. Its help begins with usage.
func (m *meterUnits) addFlag(cmd *cobra.Command, usage string) {
	cmd.Flags().Var(m, "meter", usage+", as `name=units`, such as tokens=2000 (repeatable)")
}

// Set adds the meters in text, as "tokens=2000" or "tokens=2000;search=1", to m. It returns a cli.ValueError, and changes nothing, if
// text has another form or names a meter that m has already.
func (m *meterUnits) Set(text string) error {
	first, _, _ := strings.Cut(text, ";")
	_, units, _ := strings.Cut(first, "=")
	if _, ok := contract.ParseUnits(strings.TrimSpace(units)); !ok {
		return cli.ValueError{Err: errors.New("must be a name and a number, as in tokens=2000")}
	}
	_, err := m.addCost(text)
	return err
}

// addCost adds the meters in text, as "5;tokens=2000", to m, and returns the leading number, or 1 if there is none. It returns a
// cli.ValueError, and changes nothing, if text is malformed or names a meter that m has already.
func (m *meterUnits) addCost(text string) (uint32, error) {
	cost, more, err := contract.ParseCost(text)
	if err != nil {
		return 0, cli.ValueError{Err: err}
	}
	if more == nil {
		return cost, nil
	}
	for name, units := range *m {
		if _, twice := more[name]; twice {
			return 0, cli.ValueError{Err: errors.New("names the same meter twice")}
		}
		more[name] = units
	}
	*m = more
	return cost, nil
}

// String returns the meters sorted by name and separated by blanks, as "search=1 tokens=2000", or "" if there are none.
func (m *meterUnits) String() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(*m)) {
		all = append(all, fmt.Sprintf("%s=%d", name, (*m)[name]))
	}
	return strings.Join(all, " ")
}

func (m *meterUnits) Type() string { return "string" }

// A costValue is the value of a flag for units of the tier's windows, which meters may follow: "1;tokens=2000".
type costValue struct {
	units  uint32
	named  bool // the text began with the units; else they are 1 if there was one
	meters *meterUnits
}

// Set reads text, as "5", "5;tokens=2000" or "tokens=2000". It replaces c.units by the leading number, or by 1 if there is none,
// and sets c.named to whether there is one. It adds the meters to c.meters, which must not be nil. It returns an error if text is
// malformed or names a meter that c.meters has already.
func (c *costValue) Set(text string) (err error) {
	first, _, _ := strings.Cut(text, ";")
	c.named = !strings.Contains(first, "=")
	if n, err := strconv.ParseUint(text, 0, 32); err == nil { // as in every flag for a number, such as 1_000
		c.units = uint32(n)
		return nil
	}
	c.units, err = c.meters.addCost(text)
	return err
}

func (c *costValue) String() string { return fmt.Sprint(c.units) }

// Type is that of a flag with one number, which scripts may have known it as.
func (c *costValue) Type() string { return "uint32" }

// meterJSON is one meter of a DecisionJSON.
type meterJSON struct {
	Limit        uint32       `json:"limit"` // 0: the tier does not limit it
	Remaining    uint32       `json:"remaining"`
	ResetAfterMS int64        `json:"reset_after_ms"`
	RetryAfterMS int64        `json:"retry_after_ms,omitempty"`
	Reason       string       `json:"reason,omitempty"`
	Reserved     uint32       `json:"reserved,omitempty"`
	Windows      []windowJSON `json:"windows,omitempty"`
}

// metersToJSON returns the meters of d as -o json prints them. The map is by name, and empty but not nil if there are none.
func metersToJSON(d client.Decision) map[string]meterJSON {
	all := make(map[string]meterJSON)
	for name, m := range d.Meters {
		out := meterJSON{
			Limit: m.Limit, Remaining: m.Remaining, ResetAfterMS: m.Reset.Milliseconds(), RetryAfterMS: m.RetryAfter.Milliseconds(),
			Reserved: m.Reserved, Windows: windowsToJSON(m.Windows),
		}
		if m.Reason != 0 {
			out.Reason = m.Reason.String()
		}
		all[name] = out
	}
	return all
}

// meterNames returns the names of the meters in d, sorted.
func meterNames(d client.Decision) []string { return slices.Sorted(maps.Keys(d.Meters)) }

const notLimited = "not limited"

// meterText returns what is left of a meter.
func meterText(m client.MeterState) string {
	if m.Reason == client.NotInPlan {
		return "not in the plan"
	}
	if m.Limit == 0 {
		return notLimited
	}
	return fmt.Sprintf("%d of %d", m.Remaining, m.Limit) + cli.TextUnless(m.Reserved == 0, fmt.Sprintf(" (%d reserved by leases)", m.Reserved))
}

// deniedBy returns what follows the verdict of d: the limit that denied it, if it has meters.
func deniedBy(d client.Decision) string { return cli.TextUnless(d.DeniedBy == "", " ("+d.DeniedBy+")") }
