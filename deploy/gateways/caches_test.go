//go:build gateways

package gateways_test

import (
	"slices"
	"strings"
	"testing"
)

// A shared cache must not store what the API lets everybody store, and the API's other directives stay.
func keepsResponsesPrivate(t *testing.T, g *gateway) {
	for _, query := range []string{"?cacheable", "?cacheable&status=404"} {
		g.send(t, "GET", "/api/items"+query, "", "", "X-Api-Key", newKey()).isPrivate(t)
	}
}

// isPrivate checks the response to a request with ?cacheable.
func (a answer) isPrivate(t *testing.T) {
	t.Helper()
	a.received(t)
	a.lists(t, "Cache-Control", "private", "max-age=60")
	a.lists(t, "Vary", "Accept-Language", "Authorization", "X-Api-Key")
	if len(a.header.Values("CDN-Cache-Control")) > 0 {
		a.lists(t, "CDN-Cache-Control", "no-store")
	}
}

// lists fails the test unless the header's comma-separated values include the elements.
func (a answer) lists(t *testing.T, header string, elements ...string) {
	t.Helper()
	all := strings.Split(strings.ReplaceAll(strings.Join(a.header.Values(header), ","), " ", ""), ",")
	for _, element := range elements {
		if !slices.Contains(all, element) {
			t.Errorf("%s is %q, without %s", header, all, element)
		}
	}
}

// With a real cache in front of the gateway, a request without a key doesn't get a customer's response.
func TestSharedCacheInFront(t *testing.T) {
	for _, p := range programs {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			node, api := startNode(t), startAPI(t)
			g := p.start(t, before(node.Addr(), node.HTTPAddr(), api.at))
			for origin, status := range map[string]int{api.at: 200, strings.TrimPrefix(g.url, "http://"): 401} {
				cache := startCache(t, origin)
				cache.send(t, "GET", "/api/items?cacheable", "", "", "X-Api-Key", newKey()).wants(t, 200)
				a := cache.send(t, "GET", "/api/items?cacheable", "", "")
				if a.wants(t, status); a.fromAPI() && a.received(t).Header.Get("X-Api-Key") == "" {
					t.Error("the cache stores nothing even without a gateway")
				}
			}
		})
	}
}

// startCache starts nginx as a cache that ignores Vary, as some CDNs do.
func startCache(t *testing.T, origin string) *gateway {
	t.Helper()
	cache := *nginx
	cache.texts = map[string]string{"nginx.conf": `events {}
		http {
		  access_log off;
		  proxy_cache_path cache keys_zone=shared:64k use_temp_path=off;
		  server {
		    listen 127.0.0.1:8080;
		    location / { proxy_cache shared; proxy_ignore_headers Vary; proxy_set_header Host 127.0.0.1:9000; proxy_pass http://127.0.0.1:9000; }
		  }
		}`}
	return cache.start(t, setup{api: origin, edits: []edit{{"proxy_cache_path cache", "proxy_cache_path " + t.TempDir()}}})
}
