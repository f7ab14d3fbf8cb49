package formattest

import (
	"encoding"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"
	"time"
	"unsafe"
)

// field identifies a field of a struct type.
type field struct {
	of    reflect.Type
	index int
}

func (f field) String() string { return f.of.String() + "." + f.of.Field(f.index).Name }

// Use makes Fill get every value of type T from sample, passing a different n each time. Use it for interfaces, for
// types whose values must be valid, and for large types that have their own golden entry. The fields of T are not
// checked.
func Use[T any](g *File, sample func(n int) T) {
	g.samples[reflect.TypeFor[T]()] = func(n int) reflect.Value {
		v := sample(n)
		return reflect.ValueOf(&v).Elem()
	}
}

// Skip declares fields of T that a binary format does not encode. Fill leaves them zero.
//
//	formattest.Skip(g, func(r *Read) []any { return []any{&r.Received} })
func Skip[T any](g *File, fields func(*T) []any) {
	g.t.Helper()
	v := new(T)
	s := reflect.ValueOf(v).Elem()
	pointers := fields(v)
	for i := range s.NumField() {
		if at := slices.Index(pointers, writable(s.Field(i)).Addr().Interface()); at >= 0 {
			g.skipped[field{s.Type(), i}] = true
			pointers = slices.Delete(pointers, at, at+1)
		}
	}
	if len(pointers) > 0 {
		g.t.Errorf("Skip: %d of the pointers are not to fields of %s", len(pointers), s.Type())
	}
}

// Fill returns a value in which every field is non-zero, at any depth. A field with a JSON key gets a value that is
// derived from the key. Other fields get ascending values in declaration order. One-byte integers are set to 1,
// because they are usually enumerations.
//
// Fill then applies the functions in edits. Use them to fix the value if the format does not allow all fields to be
// set at once.
func Fill[T any](g *File, edits ...func(*T)) T {
	g.t.Helper()
	var v T
	f := filler{g: g}
	f.fill(reflect.ValueOf(&v).Elem(), "")
	for _, edit := range edits {
		edit(&v)
	}
	return v
}

type filler struct {
	g       *File
	count   int
	structs []reflect.Type // that are being filled, to end recursion
}

// next returns a sample number and a sample string for a field. They are derived from the field's JSON key, or from
// a counter if key is empty.
func (f *filler) next(key string) (int, string) {
	if key != "" {
		return 1 + int(crc32.ChecksumIEEE([]byte(key))%9999), key
	}
	f.count++
	return 200 + f.count, fmt.Sprintf("s%03d", f.count) // a varint of 200 takes two bytes
}

func (f *filler) fill(v reflect.Value, key string) {
	if sample := f.g.samples[v.Type()]; sample != nil {
		n, _ := f.next(key)
		v.Set(sample(n))
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(v.Elem(), key)
	case reflect.Slice, reflect.Array:
		f.fillList(v, key)
	case reflect.Map:
		k, e := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		f.fill(k, "key")
		f.fill(e, key)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(k, e)
	case reflect.Struct:
		f.fillStruct(v, key)
	default:
		f.fillScalar(v, key)
	}
}

func (f *filler) fillScalar(v reflect.Value, key string) {
	n, text := f.next(key)
	if v.Type().Size() == 1 {
		n = 1
	}
	switch {
	case v.CanInt():
		v.SetInt(int64(n))
	case v.CanUint():
		v.SetUint(uint64(n))
	case v.CanFloat():
		v.SetFloat(float64(n) + 0.5)
	case v.Kind() == reflect.String:
		v.SetString(text)
	default:
		f.g.t.Errorf("cannot fill a %s in %v; call Use or Skip", v.Type(), f.structs)
	}
}

func (f *filler) fillList(v reflect.Value, key string) {
	if v.Type().Elem() == reflect.TypeFor[byte]() {
		_, text := f.next(key)
		if v.Kind() == reflect.Slice {
			v.SetBytes([]byte(text))
		} else {
			copy(v.Bytes(), strings.Repeat(text, v.Len()))
		}
		return
	}
	if v.Kind() == reflect.Slice {
		n := 2
		if key != "" || hasKeys(v.Type().Elem()) {
			n = 1 // a second element would be the same
		}
		v.Set(reflect.MakeSlice(v.Type(), n, n))
	}
	for i := range v.Len() {
		f.fill(v.Index(i), key)
	}
}

func (f *filler) fillStruct(v reflect.Value, key string) {
	t := v.Type()
	if t == reflect.TypeFor[time.Time]() {
		n, _ := f.next(key)
		v.Set(reflect.ValueOf(time.Unix(1_700_000_000+int64(n), 123_456_000).UTC()))
		return
	}
	if slices.Contains(f.structs, t) {
		return
	}
	f.structs = append(f.structs, t)
	for i := range t.NumField() {
		key := keyOf(t.Field(i))
		if key != "-" && !f.g.skipped[field{t, i}] {
			f.fill(writable(v.Field(i)), key)
		}
	}
	f.structs = f.structs[:len(f.structs)-1]
}

// writable returns a settable alias of v, even if v is an unexported field. v must be addressable.
func writable(v reflect.Value) reflect.Value {
	return reflect.NewAt(v.Type(), unsafe.Pointer(v.UnsafeAddr())).Elem()
}

func keyOf(f reflect.StructField) string {
	key, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return key
}

// hasKeys reports whether t is a struct with JSON keys, or a pointer to one.
func hasKeys(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && t.NumField() > 0 && keyOf(t.Field(0)) != ""
}

// checkKeys fails the test for each field that is reachable from t and has no explicit JSON key. It appends the
// struct types that it visits to structs, and returns the result.
func (g *File) checkKeys(t reflect.Type, structs []reflect.Type) []reflect.Type {
	g.t.Helper()
	p := reflect.PointerTo(t)
	if g.samples[t] != nil || slices.Contains(structs, t) ||
		p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return structs
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return g.checkKeys(t.Elem(), structs)
	case reflect.Struct:
		structs = append(structs, t)
		for i := range t.NumField() {
			f := t.Field(i)
			key := keyOf(f)
			if key == "-" {
				continue
			}
			// The fields of an embedded struct appear under their own keys.
			if key == "" && (!f.Anonymous || f.Type.Kind() != reflect.Struct) {
				g.t.Errorf(`%s has no explicit JSON key; tag it with json:"lower_snake_case", or with json:"-" if it is not encoded`, field{t, i})
			}
			structs = g.checkKeys(f.Type, structs)
		}
	}
	return structs
}

// visit records which fields of v are non-zero, and calls onBool with each boolean that can be set.
func (g *File) visit(v reflect.Value, onBool func(reflect.Value)) {
	t := v.Type()
	if g.samples[t] != nil || t == reflect.TypeFor[time.Time]() {
		return
	}
	switch v.Kind() {
	case reflect.Bool:
		if v.CanSet() {
			onBool(v)
		}
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			g.visit(v.Elem(), onBool)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			g.visit(v.Index(i), onBool)
		}
	case reflect.Struct:
		for i := range t.NumField() {
			f, value := field{t, i}, v.Field(i)
			if g.skipped[f] || keyOf(t.Field(i)) == "-" {
				continue
			}
			if value.CanAddr() {
				value = writable(value)
			}
			g.isSet[f] = g.isSet[f] || !value.IsZero()
			g.visit(value, onBool)
		}
	}
}

func (g *File) checkCoverage() {
	for f, isSet := range g.isSet {
		if !isSet {
			g.t.Errorf("%s is zero in every entry; set it in one, or call Skip if it is not encoded", f)
		}
	}
}

// difference describes the first place at which two values differ, or returns "" if there is none. Unlike
// reflect.DeepEqual, it treats empty and nil slices as equal, and ignores functions.
func difference[T any](got, want T) string {
	return differenceAt("value", reflect.ValueOf(&got).Elem(), reflect.ValueOf(&want).Elem())
}

func differenceAt(path string, got, want reflect.Value) (d string) {
	if !got.IsValid() || !want.IsValid() || got.Type() != want.Type() {
		if !got.IsValid() && !want.IsValid() {
			return ""
		}
		return fmt.Sprintf("%s: got %v, want %v", path, got, want)
	}
	switch got.Kind() {
	case reflect.Func:
	case reflect.Pointer, reflect.Interface:
		if got.Kind() == reflect.Interface || got.Pointer() != want.Pointer() {
			d = differenceAt(path, got.Elem(), want.Elem())
		}
	case reflect.Struct:
		for i := 0; i < got.NumField() && d == ""; i++ {
			d = differenceAt(path+"."+got.Type().Field(i).Name, got.Field(i), want.Field(i))
		}
	case reflect.Slice, reflect.Array, reflect.Map:
		if got.Len() != want.Len() {
			return fmt.Sprintf("%s: got %d elements, want %d", path, got.Len(), want.Len())
		}
		for key, element := range want.Seq2() {
			if got.Kind() == reflect.Map {
				d = differenceAt(fmt.Sprintf("%s[%v]", path, key), got.MapIndex(key), element)
			} else {
				d = differenceAt(fmt.Sprintf("%s[%v]", path, key), got.Index(int(key.Int())), element)
			}
			if d != "" {
				break
			}
		}
	default:
		if !got.Equal(want) {
			d = fmt.Sprintf("%s: got %v, want %v", path, got, want)
		}
	}
	return d
}
