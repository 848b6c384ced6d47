package rpc

// checkStack is roughly how many bytes of stack a check uses.
const checkStack = 8 << 10

// growStack gives the goroutine enough stack for a check.
//
// When all of gRPC's workers are busy, each call gets a new goroutine with a small stack. Go would
// double it twice during a check, each time copying more frames, which takes a sixth of the call's
// CPU time. Growing it once, while it has few frames, is much cheaper.
//
// Callers pass false, so the array is never zeroed. The compiler still reserves room for it in
// the frame, and that makes the stack grow.
//
//go:noinline
func growStack(use bool) {
	if use {
		var frame [checkStack]byte
		keep(&frame)
	}
}

//go:noinline
func keep(*[checkStack]byte) {}
