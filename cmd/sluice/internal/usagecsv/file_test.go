package usagecsv_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/overten/sluice/cmd/sluice/internal/usagecsv"
	"github.com/overten/sluice/limiter"
)

func parse(text string) (*usagecsv.File, error) {
	return usagecsv.Parse([]byte(text), usagecsv.Defaults{})
}

func inUTF16(order binary.AppendByteOrder, text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return string(data)
}

func TestWaysToSaveAFile(t *testing.T) {
	const plain = "organization,used,meter,renews_on\nmüller,42000,,7\n007,5,tokens,31\n"
	tabs := strings.NewReplacer(",", "\t", "\n", "\r\n").Replace(plain)
	want := []usagecsv.Row{{Organization: "müller", Used: 42000, RenewsOn: 7}, {Organization: "007", Used: 5, Meter: "tokens", RenewsOn: 31}}
	for name, text := range map[string]string{
		"plain":         plain,
		"no last break": strings.TrimSpace(plain),
		"BOM":           "\ufeff" + plain,
		"CR":            strings.ReplaceAll(plain, "\n", "\r"),
		"tabs":          tabs,
		"Unicode Text":  inUTF16(binary.LittleEndian, "\ufeff"+tabs),
		"UTF-16BE":      inUTF16(binary.BigEndian, "\ufeff"+plain),
		"semicolons":    "organization;used;meter;renews_on;a, b\nmüller;42000,00;;07;x, y\n007;5,0;tokens;31,0;\n",
		"sep line":      "sep=;\r\n" + strings.ReplaceAll(plain, ",", ";"),
		"title":         "Usage in March,,,\n,,,\n" + plain,
		"typed":         " Organization , USED,Meter, Renews On\nmüller\u00a0, \"42,000\",, 7\n\n007, 5.0, Tokens, 31\n",
		"empty cells":   strings.ReplaceAll(plain, "\n", ",,\n") + ",,,,,\n,,,,,\n",
		"other columns": ",user,renews-on,meter,used,organization\n0,\"a\nb\",7,,42000,müller\n1,caf\xe9,31,tokens,5,007\n",
		"psql":          strings.ReplaceAll(plain, ",,", `,\N,`) + "(2 rows)\n",
		"joined twice":  plain + "\ufeff" + plain,
	} {
		f, err := parse(text)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		for i := range f.Rows {
			f.Rows[i].Line = 0
		}
		if !slices.Equal(f.Rows, want) {
			t.Errorf("%s: %+v", name, f.Rows)
		}
	}
}

func TestCounts(t *testing.T) {
	for _, c := range []struct {
		separator string
		cells     []string
		want      string // the first count, or a part of the error
	}{
		{";", []string{"042000"}, "42000"},
		{";", []string{"42000.000"}, "42000"},
		{";", []string{"42 000"}, "42000"},
		{";", []string{"42\u202f000,00"}, "42000"},
		{";", []string{"42'000"}, "42000"},
		{";", []string{"42.000,00"}, "42000"},
		{";", []string{"42,000.00"}, "42000"},
		{";", []string{"1.234.567"}, "1234567"},
		{";", []string{"12,34,567"}, "1234567"},
		{";", []string{"1000000000"}, "1000000000"},
		{";", []string{"42.000", "1.234.567"}, "42000"},
		{";", []string{"42.000", "5.0"}, "ambiguous"},
		{",", []string{"42,000", "800"}, "42000"},
		{",", []string{"42,000", "5000,000"}, "ambiguous"},
		{",", []string{"42.000"}, "ambiguous"},
		{",", []string{"42,000", "1.500"}, "ambiguous"},
		{";", []string{"42.000", "800"}, "ambiguous"},
		{";", []string{"42,500"}, "ambiguous"},
		{"\t", []string{"42,000"}, "ambiguous"},
		{";", []string{"42.000", "1.234.567", "5.0"}, "ambiguous"},
		{",", []string{"0,500"}, "whole number"},
		{",", []string{"42.5"}, "whole number"},
		{",", []string{"4.2E+04"}, "scientific"},
		{";", []string{"4,2e4"}, "scientific"},
		{",", []string{"-5"}, "negative"},
		{",", []string{"1000000001"}, "too large"},
		{",", []string{"4294967297"}, "too large"},
		{",", []string{"42k"}, "not a number"},
		{",", []string{"4 2"}, "not a number"},
		{",", []string{""}, "is empty"},
	} {
		text := "organization" + c.separator + "used\n"
		for i, cell := range c.cells {
			text += fmt.Sprintf("org_%d%s\"%s\"\n", i, c.separator, cell)
		}
		f, err := parse(text)
		if err == nil && fmt.Sprint(f.Rows[0].Used) != c.want || err != nil && (c.want[0] <= '9' || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%q with %q: %+v, %v; want %s", c.cells, c.separator, f, err, c.want)
		}
	}
}

func TestProblems(t *testing.T) {
	const head = "organization,used\n"
	for text, want := range map[string]string{
		"":                                          "the file is empty",
		head:                                        "no rows",
		"PK\x03\x04\x14\x00":                        ".xlsx",
		"\xff\xfe\x00\x00o\x00\x00\x00":             "not UTF-8 text",
		"a,5\n" + head + "b,6\n":                    "must begin with a header",
		"organization | used\n":                     "use --csv",
		"organization,count\na,5\n":                 "line 1: the header has no column used",
		"id,used\na,5\n":                            "line 1: the header has no column organization",
		"organisation,used\na,5\n":                  "line 1, column 1 (organisation): looks like a misspelling of organization",
		"key,used,metre\na,5,tokens\n":              "line 1, column 3 (metre): looks like a misspelling of meter",
		"key,used,RenewOn\na,5,7\n":                 "misspelling of renews_on",
		"key,used,Used\na,5,6\n":                    "column 3 (used): column 2 has the same name",
		head + "a,42,000\n":                         "line 2: has more cells",
		"key,used,note\na,42,000,\n":                "line 2: has more cells",
		"key,used,,\na,42,000,\n":                   "line 2: has more cells",
		"key,used,meter\na,5,tokens\nb,42":          "line 3: has fewer cells",
		head + "\"a,5\nb,6\n":                       "line 2: has a misplaced or unclosed quote",
		"sep=,\n" + head + "\n,5\n":                 "line 4, column 1 (organization): is empty",
		"organization,key,used\na,b,5\n":            "only one of",
		head + "1.23457E+17,5\n":                    "line 2, column 1 (organization): is in scientific notation",
		head + "123456789012345000,5\n":             "rounded",
		head + "mu\u0308ller,5\n":                   "NFC",
		head + "17.0,5\n":                           "formatted as a number",
		head + "#N/A,5\n":                           "error message",
		head + "a,5\nm\xfcller,5\n":                 "line 3, column 1 (organization): is not UTF-8 text",
		"\ufeff" + head + "a,42\xa0000\n":           "line 2, column 2 (used): is not UTF-8 text",
		"key,used,tier\na,5,b\xe1sico\n":            "line 2, column 3 (tier): is not UTF-8 text",
		"key,used,renews\xa0on\na,5,7\n":            "line 1, column 3 (renews_on): is not UTF-8 text",
		inUTF16(binary.LittleEndian, head+"a,5\n"):  "without a byte-order mark",
		inUTF16(binary.BigEndian, head+"a,5\n"):     "without a byte-order mark",
		head + "a,5\x1a":                            "line 2, column 2 (used): is not a number",
		head + "m\ufffdller,5\n":                    "unreadable character",
		head + strings.Repeat("a", 201) + ",5":      "has 201 bytes",
		"hash,used\nabc,5\n":                        "hex digits",
		"key,used,renews_on\na,5,2026-03-17":        "column 3 (renews_on): looks like a date",
		"key,used,renews_on\na,5,17.03.2026":        "looks like a date",
		"key,used,renews_on\na,5,46098":             "looks like a date",
		"key,used,renews_on\na,5,0":                 "not a day of the month",
		"key,used,renews_on\na,5,32":                "not a day of the month",
		"key,used,period\na,5,2026-03":              "must be month or day",
		"key,used,meter\na,5,\na,6,requests":        "line 3, column 2 (used): line 2 sets the same count",
		"key,used,meter,tier\na,5,,x\na,6,m,y":      "line 3, column 4 (tier): line 2 gives",
		"key,used,meter,renews_on\na,5,,1\na,6,m,2": "line 3, column 4 (renews_on): line 2 gives",
	} {
		_, err := parse(text)
		if problems, ok := errors.AsType[*usagecsv.Problems](err); !ok || problems.Count != 1 || !strings.Contains(err.Error(), want) {
			t.Errorf("%q:\n got %v\nwant %s", text, err, want)
		}
	}
}

func TestIDsThatOnlyResembleDamagedOnes(t *testing.T) {
	for _, text := range []string{
		"organization,used\n123456789012345000,5\n123456789012345001,5\n",
		"organization,used\n1234567890123450,5\n",
		"hash,used\n1e234567,5\n\\x0A0B0C0D,6\n",
		"key,used\n192.168.100.200,5\n",
	} {
		if _, err := parse(text); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestDefaultsFillEmptyCells(t *testing.T) {
	defaults := usagecsv.Defaults{Used: new(uint32(9)), Meter: "tokens", Calendar: "calendar_day", Tier: "pro", RenewsOn: 3}
	f, err := usagecsv.Parse([]byte("key,used,meter,period,tier,renews_on,Zähler\na\nb,0,requests,Month,free,4\n"), defaults)
	want := []usagecsv.Row{
		{Line: 2, Key: "a", Used: 9, Meter: "tokens", Calendar: "calendar_day", Tier: "pro", RenewsOn: 3},
		{Line: 3, Key: "b", Meter: "requests", Calendar: "calendar_month", Tier: "free", RenewsOn: 4},
	}
	if err != nil || !slices.Equal(f.Rows, want) || !slices.Equal(f.Ignored, []string{"zähler"}) {
		t.Errorf("%+v, %v", f, err)
	}
	if _, err := usagecsv.Parse([]byte("key,used\na,5\n"), defaults); !errors.Is(err, usagecsv.ErrUsedIgnored) {
		t.Errorf("a default that no row takes: %v", err)
	}
}

func TestTheFirstProblemsAreListedInOrder(t *testing.T) {
	_, err := parse("key,used\na,x\n" + strings.Repeat(",5\n", 99))
	lines := strings.Split(err.Error(), "\n")
	if len(lines) != 51 || !strings.HasPrefix(lines[0], "  line 2,") || lines[50] != "  and 50 more" {
		t.Error(err)
	}
}

func TestNoMessageRepeatsAKey(t *testing.T) {
	for _, key := range []string{"sk_live_abc", "9f86d081884c7d659a2feaa0c55ad015", "3141592653589793238462"} {
		for _, text := range []string{
			"KEY,5\n", "key,used,KEY\na,5\n", "key,used\n5,KEY\n", "hash,used\nKEY-,5\n", "key,used\nKEY,5\nKEY,6\n", "key,used\nKEY\",5\n",
			"key,used,meter,period,renews_on\na,5,KEY,KEY,KEY\n",
		} {
			f, err := parse(strings.ReplaceAll(text, "KEY", key))
			if err == nil {
				err = errors.New(strings.Join(f.Ignored, " "))
			}
			if strings.Contains(err.Error(), key) {
				t.Errorf("%q: %v", text, err)
			}
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("organization,used,meter,period,tier,renews_on\na,\"42,000\",tokens,day,pro,07\n")
	f.Add("sep=;\nkey;hash;used;;\n;0a0b0c0d;1.000,0;;;\n")
	f.Fuzz(func(t *testing.T, text string) {
		file, err := parse(text)
		if err != nil {
			return
		}
		for _, row := range file.Rows {
			if _, id := row.Subject(); id == "" || row.Used > limiter.MaxLimit || row.RenewsOn > 31 || row.Line < 2 {
				t.Errorf("%+v", row)
			}
		}
	})
}
