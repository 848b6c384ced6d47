package server

import (
	"context"
	"time"
)

// Shutdown stops the node. First the node hands its partitions to the others, and still answers calls. Then it accepts
// no more calls, answers those under way, leaves the cluster and closes its ports.
//
// Shutdown blocks until all this is done. If ctx ends first, it closes the remaining connections and returns the error
// of ctx.
func (n *Node) Shutdown(ctx context.Context) error {
	n.log.Info("shutting down")
	n.rpc.EndServing()
	n.phase.Store(draining)
	if n.cluster != nil {
		members, _ := n.cluster.Topology()
		switch left := n.cluster.Drain(ctx); {
		case left > 0 && n.cluster.DataDir != "":
			n.log.Info("shutting down with partitions that no other node took over: their counts stay on disk", "partitions", left, "data_dir", n.cluster.DataDir)
		case left > 0 && len(members.Members) <= 1:
			n.log.Info("the only node is shutting down: all counts will be lost")
		case left > 0:
			n.log.Warn("shutting down before all partitions were handed over to other nodes", "partitions", left)
		}
	}
	var err error
	if n.http != nil {
		err = n.http.Shutdown(ctx)
	}
	if e := n.rpc.Shutdown(ctx); err == nil {
		err = e
	}
	n.stop()
	if n.cluster != nil {
		if n.admin != nil {
			n.endAdmin(ctx)
		}
		if e := n.cluster.Close(ctx); err == nil {
			err = e
		}
	}
	n.workers.Wait()
	n.lookups.Close()
	n.decider.Admission.Close()
	if n.tracer != nil {
		n.tracer.Shutdown(ctx)
	}
	n.log.Info("stopped")
	return err
}

// maxAdminDrain is how long calls of operators may delay the shutdown.
const maxAdminDrain = 3 * time.Second

// endAdmin closes the port for operators. Calls under way are still answered, as the cluster is up until later. After
// maxAdminDrain they are cut off, so that a slow client cannot keep the node from leaving the cluster in good order.
func (n *Node) endAdmin(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxAdminDrain)
	defer cancel()
	_ = n.admin.Shutdown(ctx)
}
