//go:build !linux

package admission

import "time"

func (rawSocket) unread() int { return 0 }

func (rawSocket) sinceLastArrival() time.Duration { return 0 }
