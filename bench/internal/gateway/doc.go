// Package gateway makes the load of gateways on a cluster, logs every call with its answer, and audits that. A [Load] has all
// of it: steady [Traffic] by several [Gateway]s, [Runs] that hold leases, and [Workers] that reserve units.
// It can also have customers with quotas: see [QuotaPolicy].
package gateway
