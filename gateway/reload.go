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

// Follow reads the configuration again, and applies it, whenever file or one that it names has changed, and at each
// signal from hangups. It blocks until ctx ends. Run only one at a time. file is the one that the gateway was started with, or
// nil if there is none; then Follow only logs the signals.
//
// If anything in the new configuration is wrong, the gateway keeps the old one, except that it
// still switches limiting off if asked to. Limiter, Fail, Allowance, Timeout and UpstreamProxy cannot change.
// In-flight requests keep the configuration that they began with, and counts are kept.
func (g *Gateway) Follow(ctx context.Context, file *config.File, hangups <-chan os.Signal) {
	r := reloader{g, file}
	ticker := time.NewTicker(filewatch.Interval)
	defer ticker.Stop()
	reminder := time.NewTicker(remindEvery)
	defer reminder.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-hangups:
			if file == nil {
				g.log.Info("SIGHUP: nothing to reload, because the gateway was started without --config")
			}
			_ = g.Reload(file) // the errors are logged
		case <-reminder.C:
			r.warnWhileOff()
		case <-ticker.C:
			if file != nil {
				r.reloadChanged()
			}
		}
	}
}

// Reload reads the configuration and the files that it names now, and logs and returns why any were rejected. file is
// the one that Follow has.
func (g *Gateway) Reload(file *config.File) error {
	r := reloader{g, file}
	return errors.Join(r.reloadConfig(), r.reloadLookupFiles())
}

// A reloader applies a gateway's files while it runs.
type reloader struct {
	gateway *Gateway
	file    *config.File // nil: the gateway has none
}

func (r reloader) reloadConfig() error {
	g, file := r.gateway, r.file
	if file == nil {
		return nil
	}
	g.reloading.Lock()
	defer g.reloading.Unlock()
	if file.IsPipe() {
		g.log.Warn("cannot reload the configuration, because it was read from a pipe")
		return nil
	}
	if err := r.apply(file.Load()); err != nil {
		return fmt.Errorf("the gateway rejected its configuration and is keeping the previous one: %w", err)
	}
	return nil
}

// reloadChanged reads and applies the file if it has changed. If the file cannot be read several times in a row for the
// same reason, only the first time is logged and counted.
func (r reloader) reloadChanged() {
	g, file := r.gateway, r.file
	g.reloading.Lock()
	defer g.reloading.Unlock()
	if !file.Changed() {
		return
	}
	before := file.ReadFailure()
	cfg, err := file.Load()
	if err == nil || before == "" || file.ReadFailure() != before {
		_ = r.apply(cfg, err) // the error is logged
	}
}

// apply makes cfg the configuration for new requests. If err is not nil or cfg is invalid, the old configuration stays. apply
// logs and counts what it did, and returns why it rejected cfg. cfg and err are the results of config.File.Load. The fields of KeepFixed keep their old
// values, with a warning if they differ. Calls must not overlap.
func (r reloader) apply(cfg config.Config, err error) error {
	g := r.gateway
	old := g.rules.Load()
	var kept []string
	if err == nil {
		kept = cfg.KeepFixed(&old.Config)
		if cfg.Same(&old.Config) {
			g.metrics.Reloaded(policymetrics.Unchanged)
			g.log.Info("configuration unchanged", "policy", cfg.Policy.Fingerprint())
			r.warnKept(kept)
			return nil
		}
		var next *rules
		if next, err = newRules(cfg, old); err == nil {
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
			r.warnKept(kept)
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
		r.warnWhileOff()
	}
	return err
}

// remindEvery is how often the log repeats that limiting is off.
const remindEvery = time.Minute

func (r reloader) warnWhileOff() {
	if g := r.gateway; g.rules.Load().LimitingOff {
		g.log.Warn(config.LimitingOffWarning)
	}
}

func (r reloader) warnKept(fields []string) {
	if len(fields) > 0 {
		r.gateway.log.Warn("some changed settings keep their previous values until you restart the gateway", "fields", strings.Join(fields, ", "))
	}
}

// reloadLookupFiles reads the token and the CA for key lookups at once.
func (r reloader) reloadLookupFiles() error {
	g := r.gateway
	err := g.lookups.Reload()
	if err == nil {
		return nil
	}
	g.log.Error("rejected the token file or CA file for key lookups, keeping the previous version", "error", err.Error())
	return fmt.Errorf("the gateway rejected the token file or CA file for key lookups and is keeping the previous version: %w", err)
}
