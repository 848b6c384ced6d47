package admin

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"runtime/debug"

	"google.golang.org/grpc"

	"github.com/overten/sluice/customer/policy"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// A guarded is the service as the status page calls it. Panics and errors are handled as in calls over gRPC.
type guarded struct {
	service *service
	guard   guard
}

func (g guarded) Members(ctx context.Context, req *adminv1.MembersRequest) (*adminv1.MembersResponse, error) {
	return callGuarded(ctx, g.guard, adminv1.AdminService_Members_FullMethodName, g.service.Members, req)
}

func (g guarded) Inspect(ctx context.Context, req *adminv1.InspectRequest) (*adminv1.InspectResponse, error) {
	return callGuarded(ctx, g.guard, adminv1.AdminService_Inspect_FullMethodName, g.service.inspectText, req)
}

// inspectText is Inspect for the form, whose one field takes a key, a name or a hash. It takes req.Key as an API key first, and
// as a name or a hash only if nothing is known of such a key.
func (s *service) inspectText(ctx context.Context, req *adminv1.InspectRequest) (*adminv1.InspectResponse, error) {
	inspect := func(req *adminv1.InspectRequest) (*adminv1.InspectResponse, error) {
		req.WithRecentDenials, req.AllowUnknownCounts = true, true
		return s.Inspect(ctx, req)
	}
	resp, err := inspect(req)
	switch {
	case errors.Is(err, errIsName), errors.Is(err, errIsCachedName):
		return inspect(&adminv1.InspectRequest{Name: req.GetKey(), Tier: req.GetTier()})
	case errors.Is(err, errIsOrganization):
		return inspect(&adminv1.InspectRequest{Key: req.GetKey(), Tier: policy.OrganizationTier, OrganizationTier: req.GetTier()})
	case errors.Is(err, errIsHash):
		return inspect(&adminv1.InspectRequest{Hash: req.GetKey(), Tier: req.GetTier()})
	}
	return resp, err
}

func (g guarded) ListLimited(ctx context.Context, req *adminv1.ListLimitedRequest) (*adminv1.ListLimitedResponse, error) {
	return callGuarded(ctx, g.guard, adminv1.AdminService_ListLimited_FullMethodName, g.service.ListLimited, req)
}

// callGuarded runs call inside the guard, as a gRPC request for method would be.
func callGuarded[Req, Resp any](ctx context.Context, g guard, method string, call func(context.Context, *Req) (*Resp, error), req *Req) (resp *Resp, err error) {
	_, err = g.unary(ctx, req, &grpc.UnaryServerInfo{FullMethod: method}, func(ctx context.Context, _ any) (any, error) {
		resp, err = call(ctx, req)
		return nil, err
	})
	return resp, err
}

// page wraps the handler of a page. After a panic the client gets a request id, and the log has the cause under this
// id.
func (g guard) page(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if p := recover(); p != nil {
				id, _ := requestID(r.Context())
				g.log.LogAttrs(r.Context(), slog.LevelError, "panic", slog.String("page", r.URL.Path), slog.String("request_id", id),
					slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
				http.Error(w, "internal error. Search the node's log for request "+id, http.StatusInternalServerError)
			}
		}()
		next.ServeHTTP(w, r)
	})
}
