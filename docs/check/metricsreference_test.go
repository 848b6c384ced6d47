package check_test

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/overten/sluice/internal/exporter"
)

var updateReference = flag.Bool("update-reference", false, "rewrite "+referencePage)

const referencePage = "../reference/metrics.md"

const referenceLayout = `<!-- Generated from the help texts in server/metrics, gateway/metrics, customer/policymetrics and internal/exporter. To change this page, edit those texts and run make reference. -->

# Metrics reference

This page lists all of Sluice's own metrics, with their labels in braces. To scrape them and set up alerts, see [Monitoring](../metrics.md).

## Nodes

%s
## Nodes and sluice gateway

The metrics of key lookups are exported only if the policy has [key_lookup](../customers.md). Each process has its own cache.

The label ''port'' is ''grpc'', ''http'', ''peer'' or ''admin'' on a node, and ''listen'' or ''admin'' in a gateway. It can also name an outgoing connection: key_lookup, ''xds'', or ''limiter'' for a gateway's connection to the nodes.

%s
## sluice gateway

The gateway serves its metrics on its --admin port, which is off by default.

%s`

// literal matches what is set as code: text in backquotes, flags, paths and names with an underscore.
var literal = regexp.MustCompile("`[^`]+`" + `|--[a-z][a-z=-]*|/v1/\w+|\b[a-z]+_\w+(\.\w+)?`)

func markdown(text string) string {
	return literal.ReplaceAllStringFunc(text, func(s string) string { return "`" + strings.Trim(s, "`") + "`" })
}

// TestAllMetricsAreDescribed makes sure that nodeMetrics and gatewayMetrics have every metric.
func TestMetricReference(t *testing.T) {
	node, gateway := referenceItems(t, nodeMetrics()), referenceItems(t, gatewayMetrics())
	var onlyNode, both, onlyGateway string
	for _, item := range node {
		if slices.Contains(gateway, item) {
			both += item
		} else {
			onlyNode += item
		}
	}
	for _, item := range gateway {
		if !slices.Contains(node, item) {
			onlyGateway += item
		}
	}
	page := fmt.Sprintf(markdown(strings.ReplaceAll(referenceLayout, "''", "`")), onlyNode, both, onlyGateway)
	if *updateReference {
		if err := os.WriteFile(referencePage, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if saved, err := os.ReadFile(referencePage); err != nil || string(saved) != page {
		t.Errorf("%s is missing or differs from the metrics' help: run make reference", referencePage)
	}
}

// referenceItems returns a list item for each of Sluice's own metrics, sorted by name.
func referenceItems(t *testing.T, server prometheus.Collector) (items []string) {
	t.Helper()
	families, err := exporter.Registry(server, "v1").Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		name := f.GetName()
		if !strings.HasPrefix(name, "sluice_") {
			continue
		}
		var labels []string
		for _, l := range f.GetMetric()[0].GetLabel() {
			labels = append(labels, l.GetName())
		}
		if labels != nil {
			name += "{" + strings.Join(labels, ",") + "}"
		}
		items = append(items, fmt.Sprintf("- `%s` (%s): %s\n", name, strings.ToLower(f.GetType().String()), markdown(f.GetHelp())))
	}
	return items
}
