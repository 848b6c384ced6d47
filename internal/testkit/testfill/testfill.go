// Package testfill fills values for tests that must notice when a new field gets lost.
package testfill

import (
	"reflect"
	"time"
)

// All sets every exported number and flag in what p points to, each to another value. It gives each
// pointer a value, and each list one element.
func All(p any) { fill(reflect.ValueOf(p).Elem(), new(int64)) }

func fill(v reflect.Value, next *int64) {
	*next++
	switch {
	case v.Type() == reflect.TypeFor[time.Duration]():
		v.SetInt(*next * int64(time.Millisecond))
	case v.CanInt():
		v.SetInt(*next)
	case v.CanUint():
		v.SetUint(uint64(*next))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), next)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), next)
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				fill(field, next)
			}
		}
	}
}
