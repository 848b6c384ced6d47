package gateway

import (
	"regexp"
	"strconv"
	"testing"
	"time"
)

func TestQuotasDoNotRenewDuringARun(t *testing.T) {
	renewsOn := regexp.MustCompile(`renews_on: (\d+)`)
	for now := time.Date(2027, 1, 1, 23, 59, 59, 0, time.UTC); now.Year() < 2029; now = now.AddDate(0, 0, 1) {
		day, _ := strconv.Atoi(renewsOn.FindStringSubmatch(QuotaPolicy(now))[1])
		for _, near := range []time.Time{now, now.Add(time.Hour)} {
			lastDay := time.Date(near.Year(), near.Month()+1, 0, 0, 0, 0, 0, time.UTC).Day()
			if near.Day() == min(day, lastDay) {
				t.Errorf("at %v, quotas renew on day %d", now, day)
			}
		}
	}
}
