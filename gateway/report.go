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
			callNode(ctx, r, gatewayv1.GatewayServiceClient.ReportProblem, &gatewayv1.ReportProblemRequest{
				Gateway: r.Name, Kind: reportedKinds[p.Kind], Text: strings.ToValidUTF8(p.Text, "?"),
				UseDefaultTier: settings != nil && settings.UseDefaultTier && p.Kind != lookup.UnknownStatus,
			})
		}
	}
}

// callNode calls a method of the node that the client watches. It returns nil if there is no such
// node or the call fails. Every call is repeated soon, and a problem is in the gateway's own log too.
func callNode[Req, Res any](
	ctx context.Context, r *Reporter, method func(gatewayv1.GatewayServiceClient, context.Context, Req, ...grpc.CallOption) (*Res, error), req Req,
) *Res {
	conn := r.conn.Load()
	if conn == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	res, _ := method(gatewayv1.NewGatewayServiceClient(conn), ctx, req)
	return res
}

// RunCredentials reports the faults in the conditions that inspect returns, until ctx ends.
func (r *Reporter) RunCredentials(ctx context.Context, inspect func() []secure.Condition) {
	for range tick.Every(ctx, inspectEvery) {
		texts := map[secure.FaultKind][]string{} // a node keeps one report of each kind
		for _, s := range secure.Summarize(inspect()) {
			texts[s.Kind] = append(texts[s.Kind], s.Text)
		}
		for kind, all := range texts {
			callNode(ctx, r, gatewayv1.GatewayServiceClient.ReportCredentials, &gatewayv1.ReportCredentialsRequest{
				Gateway: r.Name, Fault: reportedFaults[kind], Text: strings.ToValidUTF8(strings.Join(all, "; "), "?"),
			})
		}
	}
}

// LookupFiles returns the state of the token and the CA for key lookups, or nil if the policy has no key_lookup.
func (g *Gateway) LookupFiles() []secure.Condition { return lookup.InspectFiles(g.rules.Load().Policy) }
