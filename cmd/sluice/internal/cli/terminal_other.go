//go:build !unix && !windows

package cli

import "os"

func terminalColumns(*os.File) (columns int, isTerminal bool) { return 0, false }
