package main

import (
	"fmt"
	"os"
	"strings"
)

// checkRows returns an error if docs/ratelimit.md lacks a row that a request names as the reason why its answers differ.
func checkRows() error {
	page, err := os.ReadFile("../docs/ratelimit.md")
	if err != nil {
		return err
	}
	for _, row := range []string{refusedRow, severalRow, lookRow, negativeRow, largeRow, domainRow, metadataRow} {
		if !strings.Contains(string(page), "\n| "+row+" |") {
			return fmt.Errorf("docs/ratelimit.md says no more what differs about %s", row)
		}
	}
	return nil
}
