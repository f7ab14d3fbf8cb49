// Package formattest compares encodings with the golden files in internal/format/testdata.
//
// A package that owns a format tests it in formats_test.go, in a function whose name begins with TestFormat:
//
//	func TestFormats(t *testing.T) {
//		g := formattest.Open(t, "example")
//		formattest.JSON[reply](g, "reply")
//		formattest.Binary(g, "request", formattest.Fill[request](g), formattest.Appender(appendRequest), decodeRequest)
//		g.Constants("methods", formattest.Names{"get": methodGet, "put": methodPut})
//	}
//
// A golden file contains no Go name, so renaming or moving code does not change it. "make formats"
// rewrites the files; see docs/formats.md.
package formattest

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/format"
)

var update = flag.Bool("update-formats", false, "rewrite the golden files of stored and sent formats")

// Updating reports whether the test was asked to rewrite golden files.
func Updating() bool { return *update }

// entryMark begins the first line of an entry in a golden file.
const entryMark = "== "

// File collects the entries of one golden file.
type File struct {
	t       testing.TB
	text    strings.Builder
	names   map[string]bool
	samples map[reflect.Type]func(n int) reflect.Value // see Use
	skipped map[field]bool                             // see Skip
	isSet   map[field]bool                             // for each field that Binary has seen: whether it was ever non-zero
}

// Open begins the golden file name.golden. When the test ends, the entries are compared with the
// file, or written to it if the flag -update-formats is set.
func Open(t testing.TB, name string) *File {
	g := newFile(t)
	path := filepath.Join(Dir(t), name+".golden")
	t.Cleanup(func() {
		g.checkCoverage()
		if !t.Failed() {
			g.compare(path)
		}
	})
	return g
}

func newFile(t testing.TB) *File {
	return &File{
		t: t, names: map[string]bool{}, samples: map[reflect.Type]func(int) reflect.Value{},
		skipped: map[field]bool{}, isSet: map[field]bool{},
	}
}

// Root returns the directory of the module.
func Root(t testing.TB) string {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatalf("could not find go.mod above the working directory: %v", err)
	return ""
}

// Dir returns the directory of the golden files.
func Dir(t testing.TB) string { return filepath.Join(Root(t), "internal", "format", "testdata") }

func (g *File) compare(path string) {
	if *update {
		if err := os.WriteFile(path, []byte(g.text.String()), 0o644); err != nil {
			g.t.Error(err)
		}
		return
	}
	text, err := os.ReadFile(path)
	if err != nil {
		g.t.Errorf("%v; run \"make formats\" to create it", err)
		return
	}
	got, want := strings.Split(g.text.String(), "\n"), strings.Split(string(text), "\n")
	got, want = append(got, "(end of file)"), append(want, "(end of file)")
	entry := ""
	for i := range min(len(got), len(want)) {
		if name, ok := strings.CutPrefix(got[i], entryMark); ok {
			entry = name
		}
		if got[i] != want[i] {
			g.t.Errorf("the format %q has changed\n%s:%d\n   now: %s\ngolden: %s\n"+
				"If the change is intended, raise format.Version and run \"make formats\"; see docs/formats.md.", entry, path, i+1, got[i], want[i])
			return
		}
	}
}

// Lines adds an entry that consists of text. The text must not depend on Go names.
func (g *File) Lines(name string, lines ...string) {
	g.t.Helper()
	if g.names[name] {
		g.t.Errorf("there are two entries named %q", name)
	}
	g.names[name] = true
	g.text.WriteString(entryMark + name + "\n")
	for _, line := range lines {
		g.text.WriteString("\t" + line + "\n")
	}
}

// Bytes adds an entry for bytes that have no decoder, such as a key.
func (g *File) Bytes(name string, b []byte) {
	g.t.Helper()
	g.Lines(name, wrap(b)...)
}

// Changes adds an entry that lists the keys that were set or deleted in a store. before and after are results of
// Content. A long value is abbreviated to its beginning, its length and its checksum.
func (g *File) Changes(name string, before, after map[string]string) {
	g.t.Helper()
	const shown = 600
	keys := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(keys)
	var lines []string
	for _, key := range slices.Compact(keys) {
		old, existed := before[key]
		switch value, exists := after[key]; {
		case !exists:
			lines = append(lines, "delete "+Escape([]byte(key)))
		case existed && value == old:
		case len(value) > shown:
			lines = append(lines, fmt.Sprintf("set %s = %s... (%d bytes, checksum %08x)",
				Escape([]byte(key)), Escape([]byte(value[:shown/8])), len(value), crc32.ChecksumIEEE([]byte(value))))
		default:
			lines = append(lines, strings.TrimSpace("set "+Escape([]byte(key))+" = "+Escape([]byte(value))))
		}
	}
	g.Lines(name, lines...)
}

// Iterator is the part of a store's iterator that Content needs.
type Iterator interface {
	First() bool
	Next() bool
	Key() []byte
	Value() []byte
	Close() error
}

// Content returns the keys and values of an iterator, and closes it.
func (g *File) Content(it Iterator, err error) map[string]string {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
	content := map[string]string{}
	for ok := it.First(); ok; ok = it.Next() {
		content[string(it.Key())] = string(it.Value())
	}
	if err := it.Close(); err != nil {
		g.t.Fatal(err)
	}
	return content
}

// Names maps labels to the values of constants. The labels appear in the golden file, so do not change a label when
// its Go constant is renamed.
type Names map[string]any

// Constants adds an entry for constants whose values are stored or sent: integers or strings.
func (g *File) Constants(name string, constants Names) {
	g.t.Helper()
	var lines []string
	for _, label := range slices.Sorted(maps.Keys(constants)) {
		switch v := reflect.ValueOf(constants[label]); {
		case v.CanInt():
			lines = append(lines, fmt.Sprintf("%s = %#x", label, v.Int()))
		case v.CanUint():
			lines = append(lines, fmt.Sprintf("%s = %#x", label, v.Uint()))
		case v.Kind() == reflect.String:
			lines = append(lines, fmt.Sprintf("%s = %q", label, v.String()))
		default:
			g.t.Errorf("%s: %s is neither an integer nor a string", name, label)
		}
	}
	g.Lines(name, lines...)
}

// JSON adds an entry for a type that is encoded by json.Marshal and decoded by format.Unmarshal,
// with every field set by Fill. It fails if a field lacks an explicit key, if the value does not
// survive the round trip, or if the decoder ignores an unknown field at any depth.
func JSON[T any](g *File, name string) {
	g.t.Helper()
	structs := g.checkKeys(reflect.TypeFor[T](), nil)
	value := Fill[T](g)
	text, err := json.Marshal(&value)
	if err != nil {
		g.t.Errorf("%s: %v", name, err)
		return
	}
	decode := func(b []byte) (v T, err error) {
		err = format.Unmarshal(b, &v)
		return v, err
	}
	checkRoundTrip(g, name, value, text, decode)
	for i, c := range text {
		if c != '{' {
			continue
		}
		extended := slices.Concat(text[:i+1], []byte(`"no_such_key":null,`), text[i+1:])
		if got, err := decode(extended); err == nil && difference(got, value) == "" {
			g.t.Errorf("%s: an unknown field is ignored after %s", name, text[max(i-40, 0):i+1])
		}
	}
	var indented bytes.Buffer
	_ = json.Indent(&indented, text, "", " ") // text is valid
	lines := strings.Split(indented.String(), "\n")
	// The zero values show which fields are omitted.
	for _, s := range structs {
		zero, _ := json.Marshal(reflect.New(s).Interface()) // the filled value could be encoded
		lines = append(lines, zeroPrefix+string(zero))
	}
	g.Lines(name, lines...)
}

// zeroPrefix starts a line that holds the encoding of a struct's zero value.
const zeroPrefix = "zero: "

// Binary adds an entry for a value with its own encoder and decoder. It fails if the value does not
// survive the round trip, or if the decoder ignores trailing bytes.
//
// Every field of the structs in value must be non-zero in at least one entry of the file, unless it is
// named by Skip. Fill makes such values.
func Binary[T any](g *File, name string, value T, encode func(T) []byte, decode func([]byte) (T, error)) {
	g.t.Helper()
	b := slices.Clone(encode(value))
	checkRoundTrip(g, name, value, b, decode)
	lines := wrap(b)
	// Two booleans with the same value could swap places in the encoding without changing the bytes. To detect that,
	// also record a checksum of the encoding with each boolean inverted in turn.
	var sums []string
	g.visit(reflect.ValueOf(&value).Elem(), func(flag reflect.Value) {
		flag.SetBool(!flag.Bool())
		sums = append(sums, fmt.Sprintf("%08x", crc32.ChecksumIEEE(encode(value))))
		flag.SetBool(!flag.Bool())
	})
	for some := range slices.Chunk(sums, 8) {
		lines = append(lines, "checksums with one boolean inverted: "+strings.Join(some, " "))
	}
	g.Lines(name, lines...)
}

// Appender adapts an encoder that appends to a buffer, for Binary.
func Appender[T any](encode func([]byte, T) []byte) func(T) []byte {
	return func(v T) []byte { return encode(nil, v) }
}

func checkRoundTrip[T any](g *File, name string, value T, b []byte, decode func([]byte) (T, error)) {
	g.t.Helper()
	if got, err := decode(slices.Clone(b)); err != nil {
		g.t.Errorf("%s: could not decode %s: %v", name, Escape(b), err)
	} else if d := difference(got, value); d != "" {
		g.t.Errorf("%s: the decoded value differs from the encoded value at %s", name, d)
	}
	if got, err := decode(slices.Concat(b, []byte{1})); err == nil && difference(got, value) == "" {
		g.t.Errorf("%s: the decoder ignores a trailing byte", name)
	}
}

// Escape returns b as text: printable ASCII as it is, and other bytes as \xNN.
func Escape(b []byte) string {
	var s strings.Builder
	for _, c := range b {
		if c > ' ' && c < 0x7f && c != '\\' {
			s.WriteByte(c)
		} else {
			fmt.Fprintf(&s, `\x%02x`, c)
		}
	}
	return s.String()
}

func wrap(b []byte) (lines []string) {
	for some := range slices.Chunk(b, 48) {
		lines = append(lines, Escape(some))
	}
	return lines
}
