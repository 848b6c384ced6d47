package admin_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	reflectiongrpc "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/testwait"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// Shutdown waits until a call under way is answered.
func TestShutdownWaitsForCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		asked, answer := make(chan struct{}), make(chan struct{})
		r := serveOn(t, new(memnet.Network), &fakeCluster{members: func(context.Context) []member {
			close(asked)
			<-answer
			return []member{up("a", 1, "p")}
		}}, tiers(t))
		called, down := make(chan error, 1), make(chan error, 1)
		go func() {
			_, err := r.Members(t.Context(), &adminv1.MembersRequest{})
			called <- err
		}()
		<-asked
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), testwait.Deadline)
			defer cancel()
			down <- r.server.Shutdown(ctx)
		}()
		time.Sleep(testwait.Deadline / 2)
		if len(down) > 0 {
			t.Error("Shutdown returned before the call was answered")
		}
		close(answer)
		if err := errors.Join(<-called, <-down); err != nil {
			t.Error(err)
		}
	})
}

// When its context ends, Shutdown ends the calls that are still under way.
func TestShutdownEndsCallsAtItsDeadline(t *testing.T) {
	asked := make(chan struct{})
	r := serve(t, &fakeCluster{members: func(ctx context.Context) []member {
		close(asked)
		<-ctx.Done()
		return nil
	}}, tiers(t))
	called := make(chan error, 1)
	go func() {
		_, err := r.Members(t.Context(), &adminv1.MembersRequest{})
		called <- err
	}()
	<-asked
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := r.server.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Shutdown: %v", err)
	}
	if err := <-called; status.Code(err) != codes.Unavailable {
		t.Errorf("the call: %v", err)
	}
}

// An open reflection stream does not delay the shutdown.
func TestShutdownEndsReflection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := serveOn(t, new(memnet.Network), &fakeCluster{}, tiers(t))
		stream, err := reflectiongrpc.NewServerReflectionClient(r.conn).ServerReflectionInfo(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		list := &reflectiongrpc.ServerReflectionRequest{MessageRequest: &reflectiongrpc.ServerReflectionRequest_ListServices{}}
		if err := stream.Send(list); err != nil {
			t.Fatal(err)
		}
		resp, err := stream.Recv()
		if err != nil || !strings.Contains(resp.String(), "sluice.admin.v1.AdminService") {
			t.Errorf("%v, %v", resp, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
		defer cancel()
		// net/http polls for closed connections, first after about a millisecond and with jitter.
		begun := time.Now()
		if err := r.server.Shutdown(ctx); err != nil || time.Since(begun) > 10*time.Millisecond {
			t.Errorf("Shutdown returned %v after %v, want nil at once", err, time.Since(begun))
		}
		_, err = stream.Recv()
		fails(t, err, codes.Unavailable, "SERVICE_UNAVAILABLE", "")
	})
}
