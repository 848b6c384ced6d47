package server

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/limiter"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	"github.com/overten/sluice/server/internal/port/rpc"
)

// Any caller of the gRPC port can send reports, so a node limits what it keeps.
const (
	reportLifetime = 10 * time.Second
	maxReports     = 64
	maxGatewayName = 80  // bytes
	maxReportText  = 500 // bytes
)

var reportedKinds = map[gatewayv1.ProblemKind]lookup.ProblemKind{
	gatewayv1.ProblemKind_PROBLEM_KIND_LOOKUPS_FAILING:     lookup.Failing,
	gatewayv1.ProblemKind_PROBLEM_KIND_KEYS_UNVERIFIED:     lookup.KeysUnverified,
	gatewayv1.ProblemKind_PROBLEM_KIND_REFRESHES_LATE:      lookup.RefreshesLate,
	gatewayv1.ProblemKind_PROBLEM_KIND_FEED_STOPPED:        lookup.FeedStopped,
	gatewayv1.ProblemKind_PROBLEM_KIND_REMOVED_TIER_IN_USE: lookup.RemovedTierInUse,
}

var reportedFaults = map[gatewayv1.CredentialFault]diagnosis.Kind{
	gatewayv1.CredentialFault_CREDENTIAL_FAULT_FILE_REJECTED:        diagnosis.CredentialsRejected,
	gatewayv1.CredentialFault_CREDENTIAL_FAULT_CERTIFICATE_INVALID:  diagnosis.CertificateInvalid,
	gatewayv1.CredentialFault_CREDENTIAL_FAULT_CERTIFICATE_EXPIRING: diagnosis.CertificateExpiring,
}

// notInName matches what doesn't belong in a gateway's name, which appears in the first line of sluice status.
var notInName = regexp.MustCompile(`[^\w.:-]`)

// gatewayService implements gatewayv1.GatewayServiceServer.
type gatewayService struct {
	gatewayv1.UnimplementedGatewayServiceServer
	node *Node
}

// GetPolicy implements gatewayv1.GatewayServiceServer.
func (s gatewayService) GetPolicy(context.Context, *gatewayv1.GetPolicyRequest) (*gatewayv1.GetPolicyResponse, error) {
	return &gatewayv1.GetPolicyResponse{Fingerprint: s.node.currentPolicy().Fingerprint()}, nil
}

// ReportProblem implements gatewayv1.GatewayServiceServer.
func (s gatewayService) ReportProblem(_ context.Context, req *gatewayv1.ReportProblemRequest) (*gatewayv1.ReportProblemResponse, error) {
	kind := lookupKind(reportedKinds[req.GetKind()], req.GetUseDefaultTier())
	if err := s.node.gateways.report(req.GetGateway(), kind, req.GetText()); err != nil {
		return nil, err
	}
	return new(gatewayv1.ReportProblemResponse), nil
}

// ReportCredentials implements gatewayv1.GatewayServiceServer.
func (s gatewayService) ReportCredentials(_ context.Context, req *gatewayv1.ReportCredentialsRequest) (*gatewayv1.ReportCredentialsResponse, error) {
	if kind, known := reportedFaults[req.GetFault()]; known {
		if err := s.node.gateways.report(req.GetGateway(), kind, req.GetText()); err != nil {
			return nil, err
		}
	}
	return new(gatewayv1.ReportCredentialsResponse), nil
}

// gatewayReports keeps the problems that instances of sluice gateway have reported recently. A
// gateway rejects unverified keys without calling a node, so the status would not show them otherwise.
type gatewayReports struct {
	clock rpc.Clock

	mu      sync.Mutex // guards reports
	reports []gatewayReport
}

type gatewayReport struct {
	diagnosis.Message
	at limiter.Instant
}

func (g *gatewayReports) report(gateway string, kind diagnosis.Kind, text string) error {
	name := notInName.ReplaceAllString(truncate(gateway, maxGatewayName), "_")
	if name == "" {
		return status.Error(codes.InvalidArgument, "gateway: is empty: send the gateway's host name and port")
	}
	text = "gateway " + name + ": " + oneLine(truncate(text, maxReportText))
	g.add(diagnosis.Message{Code: kind.Code(), Text: text, Gateway: name})
	return nil
}

// truncate returns at most limit bytes of text, without splitting a character.
func truncate(text string, limit int) string {
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}

func (g *gatewayReports) add(m diagnosis.Message) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.expireLocked()
	i := slices.IndexFunc(g.reports, func(r gatewayReport) bool { return r.Gateway == m.Gateway && r.Code == m.Code })
	switch {
	case i >= 0:
		g.reports[i] = gatewayReport{m, now}
	case len(g.reports) < maxReports:
		g.reports = append(g.reports, gatewayReport{m, now})
	}
}

func (g *gatewayReports) problems() []diagnosis.Message {
	return slices.DeleteFunc(g.current(), isNote)
}

func (g *gatewayReports) notes() []diagnosis.Message {
	return slices.DeleteFunc(g.current(), func(m diagnosis.Message) bool { return !isNote(m) })
}

// isNote reports whether a message about credentials, or from a gateway, leaves the cluster healthy.
func isNote(m diagnosis.Message) bool { return m.Kind() == diagnosis.CertificateExpiring }

func (g *gatewayReports) current() (all []diagnosis.Message) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.expireLocked()
	for _, r := range g.reports {
		all = append(all, r.Message)
	}
	return all
}

func (g *gatewayReports) expireLocked() (now limiter.Instant) {
	now, _ = g.clock()
	g.reports = slices.DeleteFunc(g.reports, func(r gatewayReport) bool { return now.Sub(r.at) >= reportLifetime })
	return now
}
