package modelapi

import (
	"math/bits"
	"slices"
	"strings"
)

// A Surcharge is something in a request for which providers charge more than their prices for tokens.
// It has the names under which a price list sets its price.
type Surcharge struct {
	Field string // one of Options, Tools or CacheWrite1h
	Value string // of the option, or one of ToolNames; "" for CacheWrite1h
}

// The fields of a Surcharge that aren't options.
const (
	Tools        = "tools"
	CacheWrite1h = "cache_write_1h"
)

// Options are the fields of a request that multiply the price of all its tokens.
var Options = [...]string{"service_tier", "speed", "inference_geo"}

// ToolNames are the tools that a provider runs itself, and charges for. The type of a tool in a request
// begins with its name, as in web_search_20250305.
var ToolNames = [...]string{webSearch: "web_search", "file_search", "code_interpreter", "code_execution", "image_generation"}

const webSearch = 0

// NeedsPrice reports whether s can cost more than a request without it.
func (s Surcharge) NeedsPrice() bool {
	switch s.Value {
	case "auto", "default", "standard", "standard_only", "on_demand", "flex", "global":
		return false
	}
	return true
}

// String returns the place of s in an entry of a price list, such as service_tier.priority.
func (s Surcharge) String() string { return strings.TrimSuffix(s.Field+"."+s.Value, ".") }

// SurchargesOf returns the surcharges that a request asks for, including those that need no price.
// body must have passed [ModelOf], and req is its estimate.
func SurchargesOf(body []byte, req Request) ([]Surcharge, *ModelError) {
	var found surchargeList
	if req.CachesFor1h {
		found = append(found, Surcharge{Field: CacheWrite1h})
	}
	for name, value := range members(body) {
		field := looseName(unquote(name))
		if e := found.addField(field, value); e != nil {
			return nil, e
		}
		if field != "extrabody" || value[0] != '{' { // LiteLLM merges extra_body into the request
			continue
		}
		for name, value := range members(value) {
			if e := found.addField(looseName(unquote(name)), value); e != nil {
				return nil, e
			}
		}
	}
	return found, nil
}

// A surchargeList has each option and each tool once at most.
type surchargeList []Surcharge

// addField adds the surcharges in a field of a request. field is a result of looseName.
func (l *surchargeList) addField(field string, value []byte) *ModelError {
	switch {
	case isEmptyValue(value):
	case field == "websearchoptions":
		l.addTool(ToolNames[webSearch])
	case field == "tools":
		for tool := range objectsIn(value) {
			for name, kind := range members(tool) {
				if kind[0] == '"' && looseName(unquote(name)) == "type" {
					l.addTool(unquote(kind))
				}
			}
		}
	case field == "speed" && value[0] != '"': // of synthesized speech
	default:
		if i := slices.IndexFunc(Options[:], func(option string) bool { return looseName(option) == field }); i >= 0 {
			return l.addOption(Options[i], value)
		}
	}
	return nil
}

func (l *surchargeList) addTool(kind string) {
	for _, name := range ToolNames {
		if s := (Surcharge{Tools, name}); strings.HasPrefix(strings.ToLower(kind), name) && !slices.Contains(*l, s) {
			*l = append(*l, s)
		}
	}
}

func (l *surchargeList) addOption(option string, value []byte) *ModelError {
	if value[0] != '"' {
		return modelError("The field %q is not a string. Please send a string, or remove the field.", option)
	}
	if slices.ContainsFunc(*l, func(s Surcharge) bool { return s.Field == option }) {
		return modelError("The field %q is given more than once. Please send it once.", option)
	}
	if text := unquote(value); text != "" {
		*l = append(*l, Surcharge{option, text})
	}
	return nil
}

// SurchargePrices are a model's prices for surcharges. That of an option is a factor, that of a tool
// is for one call, and that of CacheWrite1h is for one token.
type SurchargePrices map[Surcharge]Weight

// String lists the prices in alphabetical order, as in "speed.fast 6, tools.web_search 10000".
func (prices SurchargePrices) String() string {
	var all []string
	for s, price := range prices {
		all = append(all, s.String()+" "+price.String())
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// Apply returns the price of a request with these surcharges, given the model's base price.
func (prices SurchargePrices) Apply(base Price, surcharges []Surcharge) Price {
	p := base
	p.CacheWrite1h = base.CacheWrite
	if s := (Surcharge{Field: CacheWrite1h}); slices.Contains(surcharges, s) {
		p.CacheWrite1h = prices[s]
	}
	for _, s := range surcharges {
		switch price, ok := prices[s]; {
		case !ok || s.Field == CacheWrite1h:
		case s.Field == Tools:
			p.ToolCall[slices.Index(ToolNames[:], s.Value)] = price
		default:
			for _, w := range [...]*Weight{&p.Input, &p.CachedInput, &p.CacheWrite, &p.CacheWrite1h, &p.Output} {
				*w = w.times(price)
			}
		}
	}
	return p
}

// Served returns the surcharges of a request as its response reports them. A provider may serve a
// priority request in its default tier, and then charges only for that.
func (prices SurchargePrices) Served(asked []Surcharge, response Extras) []Surcharge {
	served := slices.Clone(asked)
	for i, s := range asked {
		if option := slices.Index(Options[:], s.Field); option >= 0 {
			s.Value = response.options[option]
			if _, priced := prices[s]; s.Value != "auto" && (priced || !s.NeedsPrice()) {
				served[i] = s
			}
		}
	}
	return served
}

// times returns w multiplied by factor, rounded up, but MaxWeight at most.
func (w Weight) times(factor Weight) Weight {
	high, low := bits.Mul64(uint64(w), uint64(factor))
	if high >= uint64(UnitWeight) {
		return MaxWeight
	}
	product, rest := bits.Div64(high, low, uint64(UnitWeight))
	return min(min(Weight(product), MaxWeight)+Weight(min(rest, 1)), MaxWeight)
}
