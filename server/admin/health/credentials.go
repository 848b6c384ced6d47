package health

import (
	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// credentialFindings returns the findings about the certificates and tokens of nodes and gateways.
// Connections that are open outlive a certificate, so customers may not have noticed yet.
func credentialFindings(answered []*adminv1.Member) (all findings) {
	all.about(answered, hasProblem(diagnosis.CertificateInvalid), maybeAffected, "%s [has|have] an expired or invalid certificate")
	if gateways := gatewaysWith(answered, diagnosis.CertificateInvalid); gateways != nil {
		all = append(all, gatewayFinding(maybeAffected, "A certificate is invalid at %s", gateways))
	}
	all.about(answered, hasProblem(diagnosis.CredentialsRejected), notAffected, "%s rejected a credential file")
	if gateways := gatewaysWith(answered, diagnosis.CredentialsRejected); gateways != nil {
		all = append(all, gatewayFinding(notAffected, "%s rejected a credential file", gateways))
	}
	return all
}

// hasUnclassifiedGatewayProblem reports whether a gateway has a problem that is not known to be harmless.
func hasUnclassifiedGatewayProblem(answered []*adminv1.Member) bool {
	return len(gatewayProblems(answered)) > len(gatewaysWith(answered, diagnosis.CredentialsRejected))
}
