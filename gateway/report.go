package gateway

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/internal/process/tick"
	"github.com/overten/sluice/internal/secure"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	reportEvery   = time.Second // a node forgets a report after 10 s
	reportTimeout = 2 * time.Second
	inspectEvery  = 4 * time.Second // credential files, which takes reading and parsing them
)

var reportedKinds = map[lookup.ProblemKind]gatewayv1.ProblemKind{
	lookup.Failing:          gatewayv1.ProblemKind_PROBLEM_KIND_LOOKUPS_FAILING,
	lookup.KeysUnverified:   gatewayv1.ProblemKind_PROBLEM_KIND_KEYS_UNVERIFIED,
	lookup.UnknownStatus:    gatewayv1.ProblemKind_PROBLEM_KIND_KEYS_UNVERIFIED,
	lookup.RefreshesLate:    gatewayv1.ProblemKind_PROBLEM_KIND_REFRESHES_LATE,
	lookup.FeedStopped:      gatewayv1.ProblemKind_PROBLEM_KIND_FEED_STOPPED,
	lookup.RemovedTierInUse: gatewayv1.ProblemKind_PROBLEM_KIND_REMOVED_TIER_IN_USE,
}

var reportedFaults = map[secure.FaultKind]gatewayv1.CredentialFault{
	secure.FileRejected:        gatewayv1.CredentialFault_CREDENTIAL_FAULT_FILE_REJECTED,
	secure.CertificateInvalid:  gatewayv1.CredentialFault_CREDENTIAL_FAULT_CERTIFICATE_INVALID,
	secure.CertificateExpiring: gatewayv1.CredentialFault_CREDENTIAL_FAULT_CERTIFICATE_EXPIRING,
}

// A Reporter tells a node about the problems of a gateway's key lookups and credentials, so that
// sluice status shows them. It sends nothing while there are none. It also compares the gateway's
// policy with the node's.
type Reporter struct {
	Name string // identifies the gateway to operators

	conn atomic.Pointer[grpc.ClientConn]
}

// ClientOption must be passed to the gateway's client. It lets r share the connection on which the
// client watches the topology. That connection has the client's credentials, and the client moves
// to another node when it fails, even to one that the configuration doesn't list.
func (r *Reporter) ClientOption() client.Option {
	return client.WithDialOptions(grpc.WithChainStreamInterceptor(func(
		ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, next grpc.Streamer, options ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		if method == sluicev1.TopologyService_Watch_FullMethodName {
			r.conn.Store(conn)
		}
		return next(ctx, desc, conn, method, options...)
	}))
}

// Run reports the problems of g until ctx ends.
func (r *Reporter) Run(ctx context.Context, g *Gateway) {
	for range tick.Every(ctx, reportEvery) {
		settings := g.rules.Load().Policy.KeyLookup()
		for _, p := range g.LookupStatus().Diagnose() {
			r.send(ctx, &gatewayv1.ReportProblemRequest{
				Gateway: r.Name, Kind: reportedKinds[p.Kind], Text: strings.ToValidUTF8(p.Text, "?"),
				UseDefaultTier: settings != nil && settings.UseDefaultTier && p.Kind != lookup.UnknownStatus,
			})
		}
	}
}

// call calls the node that the client watches, if there is one.
func (r *Reporter) call(ctx context.Context, do func(context.Context, gatewayv1.GatewayServiceClient)) {
	if conn := r.conn.Load(); conn != nil {
		ctx, cancel := context.WithTimeout(ctx, reportTimeout)
		defer cancel()
		do(ctx, gatewayv1.NewGatewayServiceClient(conn))
	}
}

// send ignores errors. The problem is in the gateway's own log and metrics, and the report is repeated soon.
func (r *Reporter) send(ctx context.Context, report *gatewayv1.ReportProblemRequest) {
	r.call(ctx, func(ctx context.Context, node gatewayv1.GatewayServiceClient) { _, _ = node.ReportProblem(ctx, report) })
}

// RunCredentials reports the faults in the conditions that inspect returns, until ctx ends.
func (r *Reporter) RunCredentials(ctx context.Context, inspect func() []secure.Condition) {
	for range tick.Every(ctx, inspectEvery) {
		texts := map[secure.FaultKind][]string{} // a node keeps one report of each kind
		for _, s := range secure.Summarize(inspect()) {
			texts[s.Kind] = append(texts[s.Kind], s.Text)
		}
		for kind, all := range texts {
			r.sendFault(ctx, kind, strings.Join(all, "; "))
		}
	}
}

// sendFault ignores errors, as send does.
func (r *Reporter) sendFault(ctx context.Context, kind secure.FaultKind, text string) {
	report := &gatewayv1.ReportCredentialsRequest{Gateway: r.Name, Fault: reportedFaults[kind], Text: strings.ToValidUTF8(text, "?")}
	r.call(ctx, func(ctx context.Context, node gatewayv1.GatewayServiceClient) {
		_, _ = node.ReportCredentials(ctx, report)
	})
}

// LookupFiles returns the state of the token and the CA for key lookups, or nil if the policy has no key_lookup.
func (g *Gateway) LookupFiles() []secure.Condition { return lookup.InspectFiles(g.rules.Load().Policy) }
