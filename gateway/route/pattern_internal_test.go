package route

import (
	"strings"
	"testing"
)

// Patterns in the syntax of other servers are refused, as they would match no request.
func TestPatternsOfOtherServers(t *testing.T) {
	for _, pattern := range []string{
		"/admin/*", "/api/**", "/api*", "/*", "GET /api/*", "/api/*/users", "/files/*.pdf", "/users/:id", "/users/:id/posts/:post",
		"/users/:id?", "/files/:path*", "/files/*path", "/{proxy+}", "/files/{*path}", "/users/{id:[0-9]+}", "/users/<int:id>",
		"/files/<path:name>", "~ ^/api", "~* ^/api/.*$", "~ ^/api$", "location /api", "location = /api", "^/users", "^~ /static/",
		"= /exact", `~* \.php$`, `~ \.(png|jpg)$`, "*.php", "location /api/", "^/api/(.*)$", `/users/\d+`, "/api$", "/api/?$",
		"/api?x=1", "/api?", "/api#top", "https://api.example.com/v1/", "https://api.example.com", "api.example.com/v1",
		"localhost:8080/v1", "GET api.example.com/v1", "admin", "admin/users", "POST x", "GET", "post /x", "GET,POST /x",
		"GET, POST /x", "get|post /x", "GET POST /x", "[GET, POST] /x", "ANY /x", "* /x", "CONNECT /x", " /x", "/x ", "/a b",
		"GET /a b", "/a//b", "/a/../b/", "//", "GET:/x", "/x post", "PathPrefix(`/api`)", "Path(`/x`) && Method(`POST`)",
		"Host(`a.example`) && PathPrefix(`/v1/`)", "Host(`a.example`)", "(Path(`/a`) || PathPrefix(`/b`)) && Method(`GET`)",
		"Path(`/users/{id:[0-9]+}`) && Methods(`GET`, `POST`)", "!PathPrefix(`/api`)", "", " ", "/{", "/{a}b", "/{a}/{a}",
		"/{a...}/b", "/{$}/x",
	} {
		if text := checkPattern(pattern); !strings.Contains(text, "Use a path such as /admin/") {
			t.Errorf("%q: %q, want that it is refused", pattern, text)
		}
	}
}

// Patterns that may be meant literally are accepted.
func TestPlainPatterns(t *testing.T) {
	for _, pattern := range []string{
		"/", "/{$}", "GET /{$}", "POST  /x", "GET\t/x", "/files/{id}", "/files/{path...}", "/a/{b}/c/", "/v1/docs:batch", "/odata/$metadata",
		"/Products(1)", "/@me", "/~home/", "/.well-known/x", "/a+b", "/a,b;c=d", "/%2A", "/a%20b", "/münchen", "PSOT /x", "PURGE /x", "/x.y-z_",
	} {
		if text := checkPattern(pattern); text != "" {
			t.Errorf("%q is refused: %s", pattern, text)
		}
	}
}
