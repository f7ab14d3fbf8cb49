package statistics

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ssmr/ssmr/internal/format/formattest"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

func TestFormats(t *testing.T) {
	g := formattest.Open(t, "statistics")
	formattest.Use(g, func(n int) datum.Datum { return datum.NewInt(int64(n)) })
	formattest.JSON[Table](g, "table statistics")

	const oid = 16384
	dir := statsDirectory(t.TempDir())
	if err := dir.write(oid, &Table{ID: 7, Count: 3}); err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(filepath.Join(string(dir), "16384"))
	if err != nil {
		t.Fatal(err)
	}
	g.Bytes("statistics file", file)
	if got := dir.read(oid); got == nil || got.ID != 7 || got.Count != 3 {
		t.Errorf("read %+v from the file", got)
	}

	g.Constants("kinds of requests", formattest.Names{
		"begin sample": BeginSample, "install": Install, "fetch": Fetch, "list statistics": ListStatistics, "list changes": ListChanges,
	})
	formattest.JSON[Request](g, "request")
	formattest.JSON[[]Report](g, "reports")
}
