package gateway

import (
	"net/http"
	"sync"
	"time"
)

// A ceiling ends an exchange that takes too long. It cancels the call of the upstream, and sets deadlines on the
// client's connection. Canceling alone would not end an exchange whose client has stopped sending its upload or
// reading the response, and the run would keep its slot.
type ceiling struct {
	mu     sync.Mutex // guards what follows
	timer  *time.Timer
	lifted bool      // lift was called
	hit    bool      // the time was up before that
	at     time.Time // when the time is up
	client *http.ResponseController
}

// answerPatience is how long the client may take, once the ceiling is reached, to receive the error. The error is
// small.
const answerPatience = time.Second

// set starts the ceiling. After d it calls end and sets the deadlines of client, unless lift was called before. It locks c.mu,
// does not wait, and must be called at most once. end runs in another goroutine with c.mu held, so it must not call a method of
// c. The caller must call lift before its handler returns.
func (c *ceiling) set(d time.Duration, client *http.ResponseController, end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.at, c.client = time.Now().Add(d), client
	c.timer = time.AfterFunc(d, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.lifted {
			return // the connection may be another request's already
		}
		c.hit = true
		end()
		now := time.Now()
		_ = client.SetReadDeadline(now)
		_ = client.SetWriteDeadline(now.Add(answerPatience))
	})
}

// untilRestart is the duration for a ceiling that begins to count only when it is restarted.
const untilRestart = 100 * 365 * 24 * time.Hour

// restart gives the exchange d from now on, unless the ceiling was reached or lifted. set must have been called. It locks c.mu.
func (c *ceiling) restart(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.lifted && !c.hit {
		c.at = time.Now().Add(d)
		c.timer.Reset(d)
	}
}

// lift stops the ceiling. Once it has returned, the ceiling does not touch the connection any more. It may be called
// without set, and more than once. It locks c.mu, and does not take back deadlines that the ceiling has set.
func (c *ceiling) lift() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lifted = true
	if c.timer != nil {
		c.timer.Stop()
	}
}

// boundLastBytes sets the write deadline for the end of the response, after the ceiling was lifted. It is the time at
// which the ceiling would have been reached, but at least answerPatience from now. It changes nothing if the ceiling
// was reached, since the connection has a deadline then. set must have been called. It locks c.mu.
func (c *ceiling) boundLastBytes(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hit {
		return // it has its deadline
	}
	deadline := now.Add(answerPatience)
	if c.at.After(deadline) {
		deadline = c.at
	}
	_ = c.client.SetWriteDeadline(deadline) // net/http lifts it for the next request
}

// reached reports whether the ceiling has ended the exchange.
func (c *ceiling) reached() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hit
}
