package gateway

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/overten/sluice/customer/policymetrics"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/configfile/filewatch"
)

// policyGrace is how long a node and a gateway may take to read the same new policy.
const policyGrace = 4 * filewatch.Interval

// Follow reads the configuration again, and applies it, whenever file or one that it names has changed, and at each
// signal from hangups. It blocks until ctx ends. Run only one at a time. file is the one that the gateway was started with, or
// nil if there is none; then Follow only logs the signals.
//
// If anything in the new configuration is wrong, the gateway keeps the old one, except that it
// still switches limiting off if asked to. Limiter, Fail, Allowance, Timeout and UpstreamProxy cannot change.
// In-flight requests keep the configuration that they began with, and counts are kept.
func (g *Gateway) Follow(ctx context.Context, file *config.File, hangups <-chan os.Signal) {
	ticker := time.NewTicker(filewatch.Interval)
	defer ticker.Stop()
	reminder := time.NewTicker(remindEvery)
	defer reminder.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-hangups:
			g.reloadOnHangup(file)
		case <-reminder.C:
			g.warnWhileOff()
		case <-ticker.C:
			if file != nil {
				g.reloadChanged(file)
			}
		}
	}
}

func (g *Gateway) reloadOnHangup(file *config.File) {
	if file == nil {
		g.log.Info("SIGHUP: nothing to reload, because the gateway was started without --config")
	}
	_ = g.Reload(file) // the errors are logged
}

// Reload reads the configuration and the files that it names now, and logs and returns why any were rejected. file is
// the one that Follow has.
func (g *Gateway) Reload(file *config.File) error {
	return errors.Join(g.reloadConfig(file), g.reloadLookupFiles())
}

func (g *Gateway) reloadConfig(file *config.File) error {
	if file == nil {
		return nil
	}
	g.reloading.Lock()
	defer g.reloading.Unlock()
	if file.IsPipe() {
		g.log.Warn("cannot reload the configuration, because it was read from a pipe")
		return nil
	}
	if err := g.apply(file.Load()); err != nil {
		return fmt.Errorf("the gateway rejected its configuration and is keeping the previous one: %w", err)
	}
	return nil
}

// reloadChanged reads and applies the file if it has changed. If the file cannot be read several times in a row for the
// same reason, only the first time is logged and counted.
func (g *Gateway) reloadChanged(file *config.File) {
	g.reloading.Lock()
	defer g.reloading.Unlock()
	if !file.Changed() {
		return
	}
	before := file.ReadFailure()
	cfg, err := file.Load()
	if err == nil || before == "" || file.ReadFailure() != before {
		_ = g.apply(cfg, err) // the error is logged
	}
}

// apply makes cfg the configuration for new requests. If err is not nil or cfg is invalid, the old configuration stays. apply
// logs and counts what it did, and returns why it rejected cfg. cfg and err are the results of config.File.Load. The fields of KeepFixed keep their old
// values, with a warning if they differ. Calls must not overlap.
func (g *Gateway) apply(cfg config.Config, err error) error {
	old := g.rules.Load()
	var kept []string
	if err == nil {
		kept = cfg.KeepFixed(&old.Config)
		if cfg.Same(&old.Config) {
			g.metrics.Reloaded(policymetrics.Unchanged)
			g.log.Info("configuration unchanged", "policy", cfg.Policy.Fingerprint())
			g.warnKept(kept)
			return nil
		}
		var next *rules
		if next, err = g.newRules(cfg, old); err == nil {
			next.settled = time.Now().Add(policyGrace)
			g.setRules(next)
			g.metrics.Reloaded(policymetrics.Applied)
			g.log.Info("configuration reloaded", "routes", len(cfg.Routes),
				"policy", cfg.Policy.Fingerprint(), "before", old.Policy.Fingerprint(), "known_keys", cfg.Policy.Keys())
			if !old.Policy.BuiltIn() { // without a policy file, the gateway had no tiers to lose
				g.metrics.ReportLosses(g.log, cfg.Policy.Lost(old.Policy))
			}
			if old.LimitingOff && !cfg.LimitingOff {
				g.log.Info("limiting is on again")
			}
			g.warnOfMistakes(&next.Config)
			g.warnKept(kept)
			return nil
		}
	}
	g.metrics.Reloaded(policymetrics.Refused)
	g.log.Error("rejected the new configuration, keeping the previous configuration", "policy", old.Policy.Fingerprint(), "error", err.Error())
	if cfg.LimitingOff && !old.LimitingOff {
		// The switch must work when a broken policy file is the cause of the emergency.
		next := *old
		next.LimitingOff = true
		g.setRules(&next)
		g.warnWhileOff()
	}
	return err
}

// remindEvery is how often the log repeats that limiting is off.
const remindEvery = time.Minute

func (g *Gateway) warnWhileOff() {
	if g.rules.Load().LimitingOff {
		g.log.Warn(config.LimitingOffWarning)
	}
}

func (g *Gateway) warnKept(fields []string) {
	if len(fields) > 0 {
		g.log.Warn("some changed settings keep their previous values until you restart the gateway", "fields", strings.Join(fields, ", "))
	}
}
