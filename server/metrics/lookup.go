package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/customer/lookup"
)

var (
	lookupRequestsDesc = desc("sluice_key_lookup_requests_total",
		"Key lookup requests to your application, including retries, by result: `ok` or `failed`. Polls of the feed of "+
			"changes are left out.", "result")
	lookupKeysDesc = desc("sluice_key_lookup_keys_total",
		"Keys that were looked up or refreshed, by result: `found`, `unknown`, `invalid`, or `dropped` (too many new keys "+
			"were waiting).", "result")
	lookupPartlyUsableDesc = desc("sluice_key_lookup_partly_usable_total", "Entries that were used, although a field was ignored or adjusted.")
	lookupCachedDesc       = desc("sluice_key_lookup_cached_keys", "Known keys in the key lookup cache.")
	lookupFailingDesc      = desc("sluice_key_lookup_failing_seconds", "How long key lookup requests have been failing. 0 if the last request succeeded.")
	lookupLagDesc          = desc("sluice_key_lookup_refresh_lag_seconds", "How long the most overdue cached key has been waiting for a refresh.")
	removedTierDesc        = desc("sluice_key_lookup_removed_tier_in_use", "1 if customers have a tier that the policy no longer has, so a restart would lock them out.")
	feedLagDesc            = desc("sluice_key_lookup_feed_lag_seconds",
		"Time since the feed of key changes was last read to its end. It is normally below one second. It is exported only "+
			"if the policy has key_lookup.changes_url.")
)

var lookupDescs = []*prometheus.Desc{lookupRequestsDesc, lookupKeysDesc, lookupPartlyUsableDesc, lookupCachedDesc, lookupFailingDesc, lookupLagDesc, removedTierDesc, feedLagDesc}

// collectLookups sends the metrics of key lookups, or none if s is nil.
func collectLookups(to chan<- prometheus.Metric, s *lookup.Status) {
	if s == nil {
		return
	}
	to <- counter(lookupRequestsDesc, s.Succeeded, "ok")
	to <- counter(lookupRequestsDesc, s.Failed, "failed")
	to <- counter(lookupKeysDesc, s.Found, "found")
	to <- counter(lookupKeysDesc, s.Unknown, "unknown")
	to <- counter(lookupKeysDesc, s.Invalid, "invalid")
	to <- counter(lookupKeysDesc, s.Dropped, "dropped")
	to <- counter(lookupPartlyUsableDesc, s.PartlyUsable)
	to <- prometheus.MustNewConstMetric(lookupCachedDesc, prometheus.GaugeValue, float64(s.Keys))
	to <- prometheus.MustNewConstMetric(lookupFailingDesc, prometheus.GaugeValue, s.FailingFor.Seconds())
	to <- prometheus.MustNewConstMetric(lookupLagDesc, prometheus.GaugeValue, s.RefreshLag.Seconds())
	to <- prometheus.MustNewConstMetric(removedTierDesc, prometheus.GaugeValue, oneIf(s.RemovedTiersInUse != ""))
	if s.Feed != nil {
		to <- prometheus.MustNewConstMetric(feedLagDesc, prometheus.GaugeValue, s.Feed.Lag.Seconds())
	}
}
