package yamlfile_test

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/internal/configfile/yamlfile"
)

// read returns what reader makes of the field v in text, or its problems.
func read[T any](text string, reader func(*yamlfile.Decoder, yamlfile.Field) (T, bool)) string {
	d := &yamlfile.Decoder{Format: yamlfile.Format{MaxDepth: 4}}
	var value T
	if doc := d.Load([]byte(text)); doc.Root != nil {
		m, _ := d.Mapping(yamlfile.Root(doc.Root), "v")
		value, _ = reader(d, m.Get("v"))
	}
	var problems []string
	for _, p := range d.Problems {
		problems = append(problems, p.Text)
	}
	if problems != nil {
		return strings.Join(problems, "\n")
	}
	return fmt.Sprint(value)
}

// wantValues checks values that are separated by |, by the result or the problem that they must have.
func wantValues[T any](t *testing.T, reader func(*yamlfile.Decoder, yamlfile.Field) (T, bool), cases map[any]string) {
	t.Helper()
	for want, values := range cases {
		for value := range strings.SplitSeq(values, "|") {
			if got := read("v: "+value, reader); got != fmt.Sprint(want) {
				t.Errorf("%s: got %q, want %q", value, got, fmt.Sprint(want))
			}
		}
	}
}

func integer(d *yamlfile.Decoder, f yamlfile.Field) (int64, bool) { return d.Integer(f, 1, 1e9) }

func TestInteger(t *testing.T) {
	wantValues(t, integer, map[any]string{
		1_000_000: "1000000|1_000_000|1,000,000|1.000.000|1 000 000|1\u202f000\u00a0000|1'000'000|1’000’000|10,00,000|" +
			"1M|1 million|1000k|1e6|1e+06|1000000.0|'1000000'|+1000000|01000000",
		1500: "1,500|1.5k|1,5 K|1.5 thousand|1500.00",

		"is ambiguous: write 1000 or 1":                                 "1.000",
		"is a fraction to YAML: write 1500":                             "1.500",
		"is ambiguous: write 1500k or 1.5k":                             "1.500k|1,500k",
		"is ambiguous, because m means minutes: for millions, write 2M": "2m",
		"must be from 1 to 1000000000, is -3000":                        "-3k",
		"must be from 1 to 1000000000, is 2000000000":                   "2 billion",
		"is out of range: must be from 1 to 1000000000":                 "4929123412341234|99999999999999999999|9e99",
		"must be a whole number from 1 to 1000000000": "1.5|1,5|1.0005k|0x10|0o17|10_00|1_000,000|1,000.000|k|10kB|10/s|" +
			"10k 5|''|.inf|1e999|4929123412341234m",
		"must be a whole number, is a list": "[1]",
	})
}

func TestNumberCutOffAtAComma(t *testing.T) {
	const cause = "is cut off, because a comma ends a value inside braces: "
	for text, want := range map[string]string{
		"{v: 1,000}":        cause + `write 1000 or "1,000"`,
		"{v: 25,000,000}":   cause + `write 25000000 or "25,000,000"`,
		"{v: 1,5 GB}":       cause + "put it in quotes",
		`{v: "25,000,000"}`: "25000000",
	} {
		if got := read(text, integer); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestSize(t *testing.T) {
	wantValues(t, (*yamlfile.Decoder).Size, map[any]string{
		25_000_000:           "25MB|25 MB|25mb|25Mb|25\u00a0MB|25 megabytes|25000kB|25000 KB|0.025GB|25_000_000|25,000,000 bytes|2.5e+07",
		25 << 20:             "25MiB|25Mi|25 mib|025MiB|26214400|26214400B",
		1_500_000_000:        "1.5 GB|1,5 GB",
		104_857:              "0.1MiB",
		int64(math.MaxInt64): "9223372036854775807",
		int64(8388607 << 40): "8388607TiB",

		"is ambiguous: write 25MB for powers of 1000, or 25MiB for powers of 1024":    "25M|25m|25 M",
		"is ambiguous: write 1500MB or 1.5MB":                                         "1.500 MB|1,500 MB",
		"has a leading zero, which some YAML tools read as an octal number: write 10": "010",
		"must be a size of at least one byte, such as 10MiB, 500kB or 1048576": "|0|0MiB|-1|-1MiB|MiB|M|1.5|0x10|25Mbit|" +
			"1MB 5kB|8388608TiB|9223372036854775808|[1]",
	})
}

func TestDuration(t *testing.T) {
	wantValues(t, (*yamlfile.Decoder).Duration, map[any]string{
		15 * time.Minute:       "15m|15 minutes|15min|15 Mins|15\u00a0m|900 s|0.25h|0,25 hours",
		time.Hour:              "1h|1H|hour|Hour|hourly|1 hr|60 min|3_600 seconds",
		90 * time.Minute:       "1h30m|1H30M|1h 30m|1 hour 30 minutes|1.5 hours",
		36 * time.Hour:         "1.5d|1d12h",
		7 * 24 * time.Hour:     "7d|07d|7 days|7D|week|weekly|1w",
		500 * time.Millisecond: "500ms|500 MS|.5s|0.500s|500000us",
		-time.Minute:           "-1m",

		"must be a duration with a unit, such as 60ms, 60s or 60m":                           "60",
		"is ambiguous: write 15m for minutes, or a number of days, such as 30d":              "15M",
		"is ambiguous, because months differ in length: write a number of days, such as 30d": "month|2 months|1mo",
		"is ambiguous: write 1500ms or 1.5ms":                                                "1,500 ms",
		"must be a duration with a unit, such as 1m, 500ms or 1d": "|soon|1 30m|1h 30|1M 2d|1 min 1 min|-1d|106752d|" +
			"9999999999 hours|4929123412341234|[1m]",
	})
}

func FuzzQuantities(f *testing.F) {
	for _, value := range []string{"1,000", "1.5 GB", "1h 30 min", "1e+06", "{v: 1,000,5}"} {
		f.Add(value)
	}
	f.Fuzz(func(_ *testing.T, value string) {
		read(value, integer)
		read("v: "+value, integer)
		read("v: "+value, (*yamlfile.Decoder).Size)
		read("v: "+value, (*yamlfile.Decoder).Duration)
	})
}
