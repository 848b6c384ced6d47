package rpc

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestTheClockIsExactBetweenReadingsOfTheWallClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, clock := time.Now(), NewClock()
		for range 10 {
			time.Sleep(wallInterval * 3 / 10)
			if now, wall := clock(); !wall.Equal(time.Now()) || now.Sub(origin) != time.Since(start) {
				t.Errorf("after %v the clock says %v and %v", time.Since(start), now.Sub(origin), wall)
			}
		}
	})
}
