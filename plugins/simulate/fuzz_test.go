package simulate

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// FuzzRun checks that no trace crashes a simulation.
func FuzzRun(f *testing.F) {
	const header = `{"trace":{"version":2}}
{"partitions":[{"id":1,"slots":"/w=="},{"id":2,"raft_group":1}]}
`
	const columns = `"columns":[{"name":"a","type":"text","type_oid":25},{"name":"b","type":"bigint","type_oid":20}]`
	for _, lines := range []string{
		`{"table":{"id":1,"oid":1,"name":"p",` + columns + `,"key":["a","b"],"placement":{"policy":"hash","columns":["a"],"group":["a"],"group_name":"p"},` +
			`"indexes":[{"name":"x","columns":["b"],"unique":true,"primary":true}]}}
{"table":{"id":2,"oid":2,"name":"c",` + columns + `,"key":["a","b"],"placement":{"policy":"hash","group":["a"],"follow":"k"},` +
			`"foreign_keys":[{"name":"k","columns":["b"],"parent":1,"parent_columns":["b"]}]}}
{"touches":[{"table":1,"kind":"create","key":["x","1"],"values":["x","1"],"partition":1},{"table":1,"kind":"create","index":"x","slot":3}]}
{"touches":[{"table":2,"kind":"update","key":["x","1"],"set":{"b":"2"}},{"table":1,"kind":"read","range":["x"],"known":{"b":"1"}}]}
{"touches":[{"table":2,"kind":"delete","key":["x","1"]},{"table":1,"kind":"read","all":true}],"at":"2026-03-01T12:00:00Z"}`,
		`{"table":{"id":1,"name":"p",` + columns + `,"key":["a"],"placement":{"policy":"hash","group":["a","b"]}}}`,
		`{"table":{"id":1,"name":"p",` + columns + `,"key":["a"],"placement":{"policy":"hash","columns":["b"]}}}
{"touches":[{"table":1,"kind":"read"}]}`,
		`{"table":{"id":1,"name":"p",` + columns + `,"key":["a"],"placement":{"policy":"hash","group":["a"]}}}
{"touches":[{"table":1,"kind":"read","range":["x","y"]}]}`,
	} {
		f.Add(header + lines)
	}
	file := filepath.Join(f.TempDir(), "trace")
	f.Fuzz(func(t *testing.T, text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, choice := range []PolicyChoice{
			{Policy: "hash"}, {Policy: "least_loaded"},
			{Policy: "colocate", TableOptions: map[string]string{"placement.group": "b"}},
		} {
			if report, err := Run(t.Context(), Config{Traces: []string{file}, Candidate: choice}); err == nil {
				report.Print(io.Discard)
			}
		}
	})
}

func TestCancel(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Run(ctx, Config{Traces: []string{newWorkload(4, orders).write(t)}, Candidate: PolicyChoice{Policy: "hash"}}); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}
