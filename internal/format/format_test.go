package format_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/format/formattest"
)

func TestUnmarshalIsStrict(t *testing.T) {
	type inner struct {
		N int `json:"n"`
	}
	for text, want := range map[string]string{
		`{"list": [{"n": 1}]}` + "\n": "",
		`{"other": 1}`:                `unknown field "other"`,
		`{"list": [{"m": 1}]}`:        `unknown field "m"`,
		`{} {}`:                       "2 bytes follow",
		`{}]`:                         "1 bytes follow",
		`{"list": [`:                  "unexpected EOF",
		``:                            "unexpected EOF",
	} {
		var v struct {
			List []inner `json:"list"`
		}
		if err := format.Unmarshal([]byte(text), &v); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestPeekVersion(t *testing.T) {
	for text, want := range map[string]int{`{"x": [], "a": {"v": 7, "y": 1}}`: 7, `{"a": {"v": "7"}}`: 0, `{"a": 7}`: 0, `{}`: 0, `{"a": {"v": 7`: 0} {
		if got := format.PeekVersion([]byte(text), "a", "v"); got != want {
			t.Errorf("%s: got %d, want %d", text, got, want)
		}
	}
}

func FuzzUnmarshal(f *testing.F) {
	f.Add([]byte(`{"version": 1} `))
	f.Fuzz(func(t *testing.T, data []byte) {
		var v any
		if format.Unmarshal(data, &v) == nil && !json.Valid(data) {
			t.Errorf("accepted %q", data)
		}
		format.PeekVersion(data, "version")
	})
}

// "make formats" runs this test last, when the golden files have been written.
func TestVersionMatchesGoldenFiles(t *testing.T) {
	if err := formattest.CheckLedger(formattest.Dir(t), format.Supported(), formattest.Updating()); err != nil {
		t.Fatal(err)
	}
}
