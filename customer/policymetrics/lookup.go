package policymetrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/internal/exporter"
)

var (
	lookupRequestsDesc = exporter.Desc("sluice_key_lookup_requests_total",
		"Key lookup requests to your application, including retries, by result: `ok` or `failed`. Polls of the feed of "+
			"changes are left out.", "result")
	lookupKeysDesc = exporter.Desc("sluice_key_lookup_keys_total",
		"Keys that were looked up or refreshed, by result: `found`, `unknown`, `invalid`, or `dropped` (too many new keys "+
			"were waiting).", "result")
	lookupPartlyUsableDesc = exporter.Desc("sluice_key_lookup_partly_usable_total", "Entries that were used, although a field was ignored or adjusted.")
	lookupCachedDesc       = exporter.Desc("sluice_key_lookup_cached_keys", "Known keys in the key lookup cache.")
	lookupFailingDesc      = exporter.Desc("sluice_key_lookup_failing_seconds", "How long key lookup requests have been failing. 0 if the last request succeeded.")
	lookupLagDesc          = exporter.Desc("sluice_key_lookup_refresh_lag_seconds", "How long the most overdue cached key has been waiting for a refresh.")
	removedTierDesc        = exporter.Desc("sluice_key_lookup_removed_tier_in_use", "1 if customers have a tier that the policy no longer has, so a restart would lock them out.")
	feedLagDesc            = exporter.Desc("sluice_key_lookup_feed_lag_seconds",
		"Time since the feed of key changes was last read to its end. It is normally below one second. It is exported only "+
			"if the policy has key_lookup.changes_url.")
)

var lookupDescs = []*prometheus.Desc{lookupRequestsDesc, lookupKeysDesc, lookupPartlyUsableDesc, lookupCachedDesc, lookupFailingDesc, lookupLagDesc, removedTierDesc, feedLagDesc}

// CollectLookups sends the metrics of key lookups, or none if s is nil.
func CollectLookups(to chan<- prometheus.Metric, s *lookup.Status) {
	if s == nil {
		return
	}
	to <- exporter.Counter(lookupRequestsDesc, s.Succeeded, "ok")
	to <- exporter.Counter(lookupRequestsDesc, s.Failed, "failed")
	to <- exporter.Counter(lookupKeysDesc, s.Found, "found")
	to <- exporter.Counter(lookupKeysDesc, s.Unknown, "unknown")
	to <- exporter.Counter(lookupKeysDesc, s.Invalid, "invalid")
	to <- exporter.Counter(lookupKeysDesc, s.Dropped, "dropped")
	to <- exporter.Counter(lookupPartlyUsableDesc, s.PartlyUsable)
	to <- exporter.Gauge(lookupCachedDesc, float64(s.Keys))
	to <- exporter.Gauge(lookupFailingDesc, s.FailingFor.Seconds())
	to <- exporter.Gauge(lookupLagDesc, s.RefreshLag.Seconds())
	to <- exporter.Gauge(removedTierDesc, exporter.OneIf(s.RemovedTiersInUse != ""))
	if s.Feed != nil {
		to <- exporter.Gauge(feedLagDesc, s.Feed.Lag.Seconds())
	}
}
