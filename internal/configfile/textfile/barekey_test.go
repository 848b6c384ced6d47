package textfile_test

import (
	"strings"
	"testing"

	"github.com/overten/sluice/internal/configfile/textfile"
)

func TestKeysOfAllKindsAreBare(t *testing.T) {
	for _, key := range []string{
		"sk_live_4f9c2b7e", "sk-proj-a_B-c", "ip:203.0.113.7", "ip:2001:db8::/64", "QUJDREVGR0hJSg==", "QUJDREU=", "a+b/Key1==",
		"QUJDRA==:secret", "eyJhbGci.eyJzdWIi.c2ln", "id:secret", "key:42", "token:abc", "tenant=acme", "ann@example.com", "O'Brien",
		"Acme Corp", "user 42", "müller", "李明", "sk_live_a/search", "bearer", "1234567:ABC-def", "https://example.com/a", "42",
	} {
		if err := textfile.CheckBareKey(key); err != nil {
			t.Errorf("%q %v", key, err)
		}
	}
}

func TestAPastedKeyIsRejectedWithItsCause(t *testing.T) {
	for cause, forms := range map[string][]string{
		"scheme": {"Bearer @", "bearer\t@", "Basic @", "Token @", "Bearer%20@", "ApiKey @"},
		"header": {"X-Api-Key: @", "x-api-key:@", "Authorization: Bearer @", "api_key: @", "> X-Api-Key: @", "-H X-Api-Key:@"},
		"NAME=":  {"API_KEY=@", "NAME=@", "S3=@", "export API_KEY=@", "my_key = @", "api_key=@", "?key=@", "--key=@", "$env:KEY=@", "prod=sk_@"},
		"quotes": {`"@"`, "'@'", "`@`", "“@”", `@",`, `KEY="@"`, `"key": "@"`},
		"spaces": {" @", "@ ", "@\t"},
		"U+200B": {"@\u200b", "ab\u200b@"},
		"U+00A0": {"@\u00a0"},
		"U+":     {"\ufeff@", "\u200e@", "a\u00ad@", "@\u2060", "@\ufe0f", "@\u3164", "@\x7f", "\x1b[0m@"},
		"URL":    {"https://api.example.com/v1?a=1&api_key=@"},
		"masked": {"sk_****@", "sk_…@", "sk_...@"},
		"text":   {"sk_@ (production)", "sk_@,", "\xff@"},
		"angle":  {"<@>"},
	} {
		for _, form := range forms {
			err := textfile.CheckBareKey(strings.Replace(form, "@", "f4c9e2b7", 1))
			if err == nil || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), "f4c9") {
				t.Errorf("%q: got %v, want an error about %s", form, err, cause)
			}
		}
	}
}
