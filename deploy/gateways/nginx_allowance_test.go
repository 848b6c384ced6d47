//go:build gateways

package gateways_test

import (
	"net/http"
	"strings"
	"testing"
)

// inHTTP, inServer and inLocation add lines to that block of nginx.conf.
func inHTTP(lines string) edit { return edit{"\nhttp {\n", "\nhttp {\n" + lines + "\n"} }
func inServer(lines string) edit {
	const lastSetting = `set $sluice_origins "https://app.example";`
	return edit{lastSetting, lastSetting + "\n" + lines}
}
func inLocation(lines string) edit {
	return edit{"location /api/ {\n", "location /api/ {\n" + lines + "\n"}
}

// nginx applies limit_req only once to a request, and a block with limit_req inherits none.
func TestNginxAllowanceNextToOtherSettings(t *testing.T) {
	t.Parallel()
	zones := inHTTP(`limit_req_zone $binary_remote_addr zone=own:1m rate=1r/m;
		limit_req_zone $arg_absent zone=exempt:1m rate=1r/m;
		limit_conn_zone $binary_remote_addr zone=connections:1m;`)
	const own = "limit_req zone=own burst=100000 nodelay;"
	for name, settings := range map[string]edit{
		"limit_req in http":        inHTTP(own + "limit_req_status 444; limit_conn connections 1000;"),
		"limit_req in server":      inServer(own + "limit_req_status 403;"),
		"limit_req in location":    inLocation(own),
		"limit_req with no key":    inServer("limit_req zone=exempt;"),
		"dry run that rejects":     inHTTP("limit_req zone=own; limit_req_dry_run on;"),
		"dry run and no limit_req": inHTTP("limit_req_dry_run on; limit_req_status 403;"),
		"settings that are inherited": append(withoutGuard(), inHTTP(own+`auth_request /_limit; proxy_intercept_errors on;
			recursive_error_pages on; error_page 429 503 =200 /; real_ip_header X-Forwarded-For;`)...),
	} {
		t.Run(name, func(t *testing.T) {
			g := nginx.startUndecided(t, settings, zones, nginx.smallAllowance)
			c, key := newTally(g), newKey()
			for range 2 * smallTotalAllowance.burst {
				c.request(t, "POST", "X-Api-Key", key)
			}
			c.wantsAtLeast(t, smallKeyAllowance.burst)
			c.wantsWithin(t, smallKeyAllowance)
			for range 2 * smallTotalAllowance.burst {
				c.request(t, "POST", "X-Api-Key", newKey())
			}
			c.wantsAtLeast(t, smallTotalAllowance.burst-1)
			c.wantsWithin(t, smallTotalAllowance)
		})
	}
}

func TestNginxAllowanceLeavesOwnLimitInForce(t *testing.T) {
	t.Parallel()
	g := nginx.startUndecided(t, inHTTP("limit_req_zone $http_x_api_key zone=own:1m rate=1r/m; limit_req zone=own; limit_req_status 418;"))
	key := newKey()
	g.send(t, "GET", "/api/items", "", "", "X-Api-Key", key).wants(t, 200)
	g.send(t, "GET", "/api/items", "", "", "X-Api-Key", key).wants(t, http.StatusTeapot)
}

func TestNginxAllowanceByRoute(t *testing.T) {
	t.Parallel()
	const limited = " auth_request /_limit; proxy_pass http://app; }\n"
	g := nginx.startUndecided(t, inServer(
		`location /api/login { set $sluice_key "ip:$remote_addr";`+limited+
			`location /api/search { set $sluice_scope search;`+limited+
			`location /api/payments { set $sluice_fail closed;`+limited))

	byAddress := newTally(g)
	byAddress.path = "/api/login"
	for range 3 * keyAllowance.burst {
		byAddress.request(t, "POST", "X-Api-Key", newKey())
	}
	byAddress.wantsAtLeast(t, keyAllowance.burst)
	byAddress.wantsWithin(t, keyAllowance)

	byKey, key := newTally(g), newKey()
	for range 2 * keyAllowance.burst {
		g.send(t, "GET", "/api/payments", key, "").says(t, 503, undecided) // these take none
	}
	for range 2 * keyAllowance.burst {
		for _, byKey.path = range []string{"/api/items", "/api/search"} {
			byKey.request(t, "GET", "X-Api-Key", key)
		}
	}
	byKey.wantsAtLeast(t, keyAllowance.burst)
	byKey.wantsWithin(t, keyAllowance)
}

// Replacing sluice-http.conf and sluice-server.conf does not turn the allowance on.
func TestNginxHasNoAllowanceAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	c, key := newTally(upgradedNginx(t, beforeAllowance).startUndecided(t)), newKey()
	for range 5 * keyAllowance.burst {
		c.request(t, "POST", "X-Api-Key", key)
	}
	c.wantsAtLeast(t, 5*keyAllowance.burst)
}

// If a header takes a regular expression to its limits, nginx logs the header.
func TestNginxReadsKeysFromLongHeaders(t *testing.T) {
	t.Parallel()
	g := nginx.startUndecided(t, inHTTP("large_client_header_buffers 4 64k;"))
	valid, invalid, key := newTally(g), newTally(g), newKey()
	for range 8 {
		for _, blank := range []string{" ", "\t", "\u2003"} {
			blanks := strings.Repeat(blank, 10_000)
			valid.request(t, "GET", "Authorization", "Bearer"+blanks+key+blanks)
			invalid.request(t, "GET", "Authorization", "Bearer "+newKey()+blanks+"x")
			invalid.request(t, "GET", "Authorization", "Bearer "+newKey()+strings.Repeat(blank+"x", 10_000))
			invalid.request(t, "GET", "X-Api-Key", newKey()+blanks+"x")
		}
	}
	valid.wantsAtLeast(t, keyAllowance.burst)
	valid.wantsWithin(t, keyAllowance)
	invalid.wantsWithin(t, keyAllowance)
}
