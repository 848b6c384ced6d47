package envoyrules

import (
	"fmt"
	"strings"
	"testing"
)

func TestLeadingZeros(t *testing.T) {
	withLimit := func(limit string) (*Config, error) {
		return parse(false, "domain: d\ndescriptors: [{key: a, rate_limit: {unit: day, requests_per_unit: "+limit+"}}]")
	}
	if c, err := withLimit("08"); err != nil || len(c.Warnings()) > 0 || c.Find("d", entriesOf("a=1")).Limit != 8 {
		t.Errorf("08 is not read as 8: %v", err)
	}
	if c, err := withLimit("0100"); err != nil || !strings.Contains(fmt.Sprint(c.Warnings()), "octal and means 64: write 64 or 100") {
		t.Errorf("0100 gets no warning: %v", err)
	}
	if _, err := withLimit("090"); err == nil || !strings.Contains(err.Error(), "leading zero") {
		t.Errorf("090: %v", err)
	}
}
