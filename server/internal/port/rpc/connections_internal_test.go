package rpc

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestStalledClientsAreClosed(t *testing.T) {
	const never = 0
	for name, test := range map[string]struct {
		unread, writing, shutdown bool
		reads                     int64         // bytes a second
		want                      time.Duration // until it is closed, from the first check
	}{
		"idle":                        {want: never},
		"idle in a shutdown":          {shutdown: true, want: never},
		"window closed":               {unread: true, want: 20 * time.Second},
		"window closed in a shutdown": {unread: true, shutdown: true, want: 6 * time.Second},
		"a byte now and then":         {unread: true, reads: 1, want: 20 * time.Second},
		"slow":                        {unread: true, reads: 1 << 10, want: never},
		"slow in a shutdown":          {unread: true, reads: 4 << 10, shutdown: true, want: never},
		"in a write":                  {unread: true, writing: true, want: never}, // TCP_USER_TIMEOUT judges it
		"in a write in a shutdown":    {writing: true, shutdown: true, want: 6 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &flood{stuck: make(chan struct{})}
				defer close(f.stuck)
				c := accept(t, f)
				if test.unread {
					c.addUnread(longAnswer)
				}
				if test.writing {
					go c.Write([]byte("answer"))
				}
				draining := make(chan struct{})
				if test.shutdown {
					close(draining)
				}
				go c.all.closeStalled(t.Context(), draining, slog.New(slog.DiscardHandler))
				var got time.Duration
				for passed := time.Second; passed < 5*time.Minute && got == never; passed += time.Second {
					c.written.Add(test.reads)
					synctest.Sleep(time.Second)
					if f.closed.Load() {
						got = passed - stallCheckEvery
					}
				}
				if got != test.want {
					t.Errorf("closed after %v, want %v (0: never)", got, test.want)
				}
			})
		})
	}
}
