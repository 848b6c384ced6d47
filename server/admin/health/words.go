package health

import (
	"fmt"
	"strings"

	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// Reason returns the reason of a denial for people, as "rate limited" for rate_limited.
func Reason(name string) string {
	switch name {
	case limiter.ReasonConcurrencyLimited.String():
		return "too many runs"
	case limiter.ReasonLookupPending.String():
		return "key not verified yet"
	}
	return strings.ReplaceAll(name, "_", " ")
}

// XDS returns how a member gets its rules by xDS for people, as `connected for 5m; rules 8f21c0de, version "7"`. It returns "" for nil.
func XDS(x *adminv1.XdsStatus) string {
	if x == nil {
		return ""
	}
	text := "connected for " + Ago(x.GetSinceMs())
	if !x.GetConnected() {
		text = "not " + text
	}
	if x.GetFingerprint() == "" {
		return text + "; no rules"
	}
	text += fmt.Sprintf("; rules %s, version %q", Short(x.GetFingerprint()), x.GetVersion())
	if x.GetFromMember() != "" {
		text += ", from " + x.GetFromMember()
	}
	return text
}
