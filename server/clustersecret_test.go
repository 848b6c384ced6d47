package server_test

import (
	"context"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// proveSecret does a node's side of the proof on conn. It shares no code with the nodes, so it also
// fails if the protocol changes.
func proveSecret(ctx context.Context, conn *grpc.ClientConn, address string, secret []byte) error {
	stream, err := peerv1.NewPeerProofServiceClient(conn).Prove(ctx, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	challenge, err := stream.Recv()
	if err != nil {
		return err
	}
	key, err := hkdf.Key(sha256.New, secret, nil, "sluice membership v1", 32)
	if err != nil {
		return err
	}
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("peer dialer\x00"))
	for _, field := range []string{string(challenge.GetNonce()), "nonce", address} {
		mac.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(field))), field...))
	}
	_ = stream.Send(&peerv1.ProveRequest{Nonce: []byte("nonce"), Address: address, Mac: mac.Sum(nil)}) // Recv returns the error
	_, err = stream.Recv()
	return err
}

func TestThePeerPortListsKeysOnlyWithTheSecret(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		all := newNodes(t)
		address := all.start("a").Cluster().PeerAddr()
		for secret, want := range map[string]codes.Code{string(all.secret()): codes.OK, "quite another secret": codes.Unauthenticated} {
			conn := dialGRPC(t, address)
			_ = proveSecret(t.Context(), conn, address, []byte(secret))
			if _, err := peerv1.NewPeerServiceClient(conn).Limited(t.Context(), new(peerv1.LimitedRequest)); status.Code(err) != want {
				t.Errorf("with %q: got %v, want %v", secret, err, want)
			}
		}
	})
}

func admitsOldRelease(m *member) bool {
	return slices.ContainsFunc(m.Cluster().Reporter().Status().NoteDetails, func(note diagnosis.Message) bool { return note.Kind() == diagnosis.OldReleaseAdmitted })
}

func TestAnOperatorAdmitsThePreviousRelease(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		all := newNodes(t)
		a, b := all.start("a", withAdmin), all.start("b")
		admin := adminv1.NewUpgradeAdminServiceClient(dialGRPC(t, a.AdminAddr()))
		for _, step := range []struct {
			req    *adminv1.AdmitReleaseRequest
			code   codes.Code
			admits bool
		}{
			{&adminv1.AdmitReleaseRequest{Release: "0.5.0"}, codes.InvalidArgument, false},
			{&adminv1.AdmitReleaseRequest{Release: "0.6.0", Cancel: true}, codes.OK, false},
			{&adminv1.AdmitReleaseRequest{Release: "0.6.0"}, codes.OK, true},
			{&adminv1.AdmitReleaseRequest{Release: "0.6.0"}, codes.OK, true},
			{&adminv1.AdmitReleaseRequest{Release: "0.6.0", Cancel: true}, codes.OK, false},
		} {
			if _, err := admin.AdmitRelease(t.Context(), step.req); status.Code(err) != step.code || step.admits && !admitsOldRelease(b) {
				t.Fatalf("%v: b admits it: %v, and the error is %v", step.req, admitsOldRelease(b), err)
			}
			if line := a.healthReport(t).Headline; step.admits && !strings.HasPrefix(line, "healthy: customers are not affected") {
				t.Errorf("the status begins with %q", line)
			}
			synctest.Sleep(5 * time.Second)
			if c := all.start("c"); admitsOldRelease(a) != step.admits || admitsOldRelease(b) != step.admits || admitsOldRelease(c) != step.admits {
				t.Fatalf("after %v: a, b and a new node admit it: %v, %v, %v", step.req, admitsOldRelease(a), admitsOldRelease(b), admitsOldRelease(c))
			}
			all.stop("c")
		}
	})
}
