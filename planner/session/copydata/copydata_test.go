package copydata

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

var (
	text = Options{Delimiter: '\t', Null: `\N`}
	csv  = Options{CSV: true, Delimiter: ',', Quote: '"', Escape: '"'}
)

// read parses data that arrives in pieces of the given size. It returns each row as text with | between the fields,
// followed by the error, if any.
func read(o Options, data string, columns, piece int) []string {
	r := Reader{Options: &o, More: func(context.Context) ([]byte, error) {
		if data == "" {
			return nil, io.EOF
		}
		n := min(piece, len(data))
		b := []byte(data[:n])
		data = data[n:]
		return b, nil
	}}
	for i := range columns {
		r.Columns = append(r.Columns, Column{Name: string(rune('a' + i)), Type: datum.Text})
	}
	var rows []string
	for {
		row, ok, err := r.Next(context.Background())
		if err != nil {
			return append(rows, pgerror.As(err).Message+" / "+r.ErrorContext("t"))
		}
		if !ok {
			return rows
		}
		var fields []string
		for _, v := range row {
			if v.IsNull() {
				fields = append(fields, "NULL")
			} else {
				fields = append(fields, v.Text())
			}
		}
		rows = append(rows, strings.Join(fields, "|"))
	}
}

// TestRead checks that data is parsed as in PostgreSQL, however it is split into pieces.
func TestRead(t *testing.T) {
	escape := csv
	escape.Escape = '\\'
	force := csv
	force.ForceNotNull, force.ForceNull = []bool{true, false}, []bool{false, true}
	for _, c := range []struct {
		name    string
		options Options
		data    string
		columns int
		want    []string
	}{
		{"text", text, "a\tb\n\\N\t\n", 2, []string{"a|b", "NULL|"}},
		{"no end of line", text, "a\tb", 2, []string{"a|b"}},
		{"an empty line", text, "\n", 1, []string{""}},
		{"escapes", text, `\x41\102\q\t\\` + "\\\n" + `\N!` + "\n", 1, []string{"ABq\t\\\nN!"}},
		{"carriage returns", text, "a\r\nb\r\n", 1, []string{"a", "b"}},
		{"old carriage returns", text, "a\rb\r", 1, []string{"a", "b"}},
		{"mixed ends", text, "a\nb\r\n", 1, []string{"a", `literal carriage return found in data / COPY t, line 2: "b"`}},
		{"the end marker", text, "a\n\\.\nb\n", 1, []string{"a"}},
		{"the end marker in a line", text, "a\nb\\.\nc\n", 1, []string{"a", "b"}},
		{"missing", text, "a\n", 2, []string{`missing data for column "b" / COPY t, line 1: "a"`}},
		{"too many", text, "a\tb\n", 1, []string{`extra data after last expected column / COPY t, line 1: "a` + "\t" + `b"`}},
		{"encoding", text, "a\nb\xff\n", 1, []string{"a", `invalid byte sequence for encoding "UTF8": 0xff / COPY t, line 2`}},
		{"csv", csv, "a,\"b\"\"c,\nd\"\n,\"\"\n", 2, []string{"a|b\"c,\nd", "NULL|"}},
		{"csv with a marker", csv, "\\.x\n\\.\nb\n", 1, []string{`\.x`}},
		{"csv with an escape", escape, `"a\"b\c"` + "\n", 1, []string{`a"b\c`}},
		{"csv, forced", force, ",\"\"\n", 2, []string{"|NULL"}},
		{"csv without an end", csv, "\"a\n", 1, []string{"unterminated CSV quoted field / COPY t, line 1: \"\"a\n\""}},
	} {
		for _, piece := range []int{1, 3, 1000} {
			if got := read(c.options, c.data, c.columns, piece); !slices.Equal(got, c.want) {
				t.Errorf("%s, by %d: %q, want %q", c.name, piece, got, c.want)
			}
		}
	}
}

// FuzzRoundTrip checks that written rows are read back unchanged, and that nothing panics.
func FuzzRoundTrip(f *testing.F) {
	f.Add("a", "b,\"\n", byte(0))
	f.Add("", `\.`, byte(1))
	f.Add("\\N\r", "\t", byte(2))
	f.Fuzz(func(t *testing.T, a, b string, kind byte) {
		o := []Options{text, csv, {Binary: true}}[kind%3]
		for piece := range 3 {
			read(o, a+b, 2, piece+1)
		}
		if datum.CheckText(a) != nil || datum.CheckText(b) != nil {
			return
		}
		w := Writer{Options: &o, Columns: []Column{{"a", datum.Text}, {"b", datum.Text}}}
		data := w.AppendRow(w.AppendStart(nil), []datum.Datum{datum.NewText(a), datum.NewText(b)})
		data = w.AppendRow(data, []datum.Datum{datum.Null, datum.NewText(a)})
		data = w.AppendEnd(data)
		if got, want := read(o, string(data), 2, 7), []string{a + "|" + b, "NULL|" + a}; !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q", data, got, want)
		}
	})
}

// A special character is escaped at any position in a value.
func TestEscapes(t *testing.T) {
	w := Writer{Options: &Options{Delimiter: '|'}, Columns: []Column{{Type: datum.Text}}}
	for special, escaped := range map[string]string{"\n": `\n`, "\r": `\r`, "\b": `\b`, `\`: `\\`, "|": `\|`, "\x0e": "\x0e", "ü": "ü", "[": "["} {
		for at := range 20 {
			before, behind := strings.Repeat("x", at), strings.Repeat("y", 19-at)
			got := string(w.AppendRow(nil, []datum.Datum{datum.NewText(before + special + behind)}))
			if want := before + escaped + behind + "\n"; got != want {
				t.Errorf("%q is written as %q", before+special+behind, got)
			}
		}
	}
}

// failingMeter is a meter that fails after a given number of calls.
type failingMeter int

func (m *failingMeter) Spend(int64) error {
	if *m--; *m < 0 {
		return context.Canceled
	}
	return nil
}

// Reading or writing a very long line stops early if the statement is canceled.
func TestLongLinesAreCancelable(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	columns := []Column{{Name: "a", Type: datum.Text}}
	value := strings.Repeat(`\"`, 4*cancelCheckBytes)
	for _, o := range []Options{text, csv} {
		r := Reader{Options: &o, Columns: columns, More: func(context.Context) ([]byte, error) { return []byte(value + "\n"), nil }}
		if _, _, err := r.Next(ended); err != context.Canceled {
			t.Errorf("read with CSV %t: %v", o.CSV, err)
		}
		meter := failingMeter(1)
		w := Writer{Options: &o, Columns: columns, Meter: &meter}
		if n := len(w.AppendRow(nil, []datum.Datum{datum.NewText(value)})); n > len(value)+cancelCheckBytes {
			t.Errorf("%d bytes are written with CSV %t", n, o.CSV)
		}
	}
}
