package template

import (
	"errors"
	"net/http"
	"strings"
	"unicode"

	"github.com/overten/sluice/internal/web/httptext"
)

// A Header is a compiled response header.
type Header struct {
	Name  string // as it is written
	Key   string // as in an http.Header
	Value Text
}

// reservedHeaders describe the body or the connection, or belong to CORS or gRPC.
var reservedHeaders = httptext.HeaderSet{
	Names: []string{
		"connection", "proxy-connection", "keep-alive", "proxy-authenticate", "proxy-authorization", "te", "trailer",
		"transfer-encoding", "upgrade",
	},
	Prefixes: []string{"content-", "access-control-", "grpc-"},
}

// ParseHeader compiles a header.
func ParseHeader(name, value string) (Header, error) {
	switch plain := httptext.PlainName(name); {
	case !httptext.IsToken(name):
		return Header{}, errors.New("is not the name of a header: use letters, digits and hyphens, as in Credits-Left")
	case plain == "content-type":
		return Header{}, errors.New("can't be set as a header: write type next to body instead")
	case reservedHeaders.Has(plain):
		return Header{}, errors.New("can't be set, because it describes the body or the connection, or belongs to CORS or gRPC: remove it")
	case strings.ContainsFunc(value, unicode.IsControl):
		return Header{}, errors.New("has a line break or another control character: write the value on one line")
	}
	text, err := Parse(value)
	return Header{name, http.CanonicalHeaderKey(name), text}, err
}
