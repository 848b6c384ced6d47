package yamlfile

import (
	"errors"
	"fmt"
	"math"
	"strings"
)

// sizeUnits has the bytes of each unit, by its name in lower case and in the singular.
var sizeUnits = map[string]int64{
	"": 1, "b": 1, "byte": 1,
	"kb": 1e3, "kilobyte": 1e3, "ki": 1 << 10, "kib": 1 << 10, "kibibyte": 1 << 10,
	"mb": 1e6, "megabyte": 1e6, "mi": 1 << 20, "mib": 1 << 20, "mebibyte": 1 << 20,
	"gb": 1e9, "gigabyte": 1e9, "gi": 1 << 30, "gib": 1 << 30, "gibibyte": 1 << 30,
	"tb": 1e12, "terabyte": 1e12, "ti": 1 << 40, "tib": 1 << 40, "tebibyte": 1 << 40,
}

// sizeChoices has the meanings of a bare prefix, which is decimal in Kubernetes and binary in nginx.
var sizeChoices = map[string][2]string{"k": {"kB", "KiB"}, "m": {"MB", "MiB"}, "g": {"GB", "GiB"}, "t": {"TB", "TiB"}}

func parseSize(text string) (int64, error) {
	if digits, ambiguous := Unpadded(text); ambiguous {
		return 0, errors.New(LeadingZero(digits))
	}
	number, unit, rest := cutQuantity(text)
	name := strings.Replace(strings.ToLower(unit), "bytes", "byte", 1)
	if choices, ok := sizeChoices[name]; ok && number != "" && rest == "" && len(number) <= maxShownDigits {
		return 0, fmt.Errorf("is ambiguous: write %s for powers of 1000, or %s for powers of 1024",
			number+choices[0], number+choices[1])
	}
	factor, known := sizeUnits[name]
	if !known || rest != "" {
		return 0, errSyntax
	}
	if factor == 1 {
		unit = "" // bytes are whole, like a number without a unit
	}
	amount, err := parseAmount(number, unit)
	if err != nil {
		return 0, err
	}
	n, exact := scale(amount, factor)
	if n < 1 || !exact && factor == 1 || n == math.MaxInt64 && amount.RatString() != fmt.Sprint(n) {
		return 0, errSyntax
	}
	return n, nil
}

// Size reads a positive number of bytes, such as 1048576, 10MiB, 25 MB or 1.5 GB. It drops a fraction of a byte.
func (d *Decoder) Size(f Field) (int64, bool) {
	if !f.Given() {
		return 0, false
	}
	n, err := parseSize(normalize(f.Value.Value))
	if errors.Is(err, errSyntax) {
		d.Report(f, "must be a size of at least one byte, such as 10MiB, 500kB or 1048576")
	} else if err != nil {
		d.Report(f, "%v", err)
	}
	return n, err == nil
}
