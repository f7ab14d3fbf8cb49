package registry

import (
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	budget "github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
)

// TestLongTextsRespectMemoryBudget uses two-byte values whose text form takes megabytes. Only a few of those
// texts may be in memory at once, and a text that would not fit must be rejected before it is built.
func TestLongTextsRespectMemoryBudget(t *testing.T) {
	f := newFixture(t, nil)
	f.catalog.policies(catalog.PlacementPolicy{Name: "remote", Plugin: f.program("reads-country")})
	poll.Until(t, "it is ready", func() bool { return f.status("remote").Version == "reads-country" })
	for i, c := range []struct {
		rows, length, elements int
		want                   string
	}{{64, 1 << 20, 1, ""}, {1, 10 << 20, 4, pgerror.OutOfMemory}, {1, 10 << 20, 7, pgerror.ProgramLimitExceeded}} {
		typ, _ := datum.Char.WithMod(int32(c.length) + 4).Array()
		of := table("remote", func(t *catalog.Table) { t.ID, t.Columns[1].Type = object.TableID(7+i), typ })
		r := request(of, "", slices.Repeat([]object.PartitionID{1}, c.rows)...)
		for _, row := range r.Rows {
			row[1] = datum.NewArray(datum.Char, slices.Repeat(row[1:], c.elements))
		}
		r.Memory = &budget.Reservation{Account: budget.New(budget.Config{Bytes: 64 << 20}).Open()}
		places, err := f.Place(t.Context(), r)
		if e := pgerror.As(err); c.want == "" && (err != nil || len(places.Partitions) != c.rows) || c.want != "" && (e == nil || e.Code != c.want) {
			t.Errorf("%+v: %d places, %v", c, len(places.Partitions), err)
		}
		if r.Memory.Bytes() != 0 {
			t.Errorf("%+v: %d bytes are held", c, r.Memory.Bytes())
		}
	}
}
