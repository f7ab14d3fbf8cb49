package state

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/expr"
)

func (f *fixture) pinLocal() command.LocalState {
	state := f.m.BeginLocal()
	f.t.Cleanup(state.Close)
	if err := state.Pin(); err != nil {
		f.t.Fatal(err)
	}
	return state
}

// scanLocal returns the keys of the objects of staticTable that a scan visits, or "declined".
func (f *fixture) scanLocal(state command.LocalState, o command.LocalObjects) string {
	o.Table, o.Schema = staticTable, schemaVersion
	width := f.m.PublishedSchema.Load().Tables.Get(staticTable).Columns + len(catalog.SystemColumns)
	s := &command.LocalScan{LocalObjects: o, Expr: new(command.PushdownExpr), Env: new(expr.Env), Columns: datum.ColumnSet{}.With(0), Row: make([]datum.Datum, width)}
	var keys []string
	s.Visit = func() error {
		keys = append(keys, fmt.Sprint(s.Row[0].Int()))
		return nil
	}
	if err := state.Scan(s); errors.Is(err, command.ErrDeclined) {
		return "declined"
	} else if err != nil {
		f.t.Fatal(err)
	}
	return strings.Join(keys, " ")
}

// A prepared transaction may have been acknowledged. The snapshot lacks it even after it has been applied.
func TestLocalStateDeclinesIntentsOfItsInstant(t *testing.T) {
	f := loaded(t, 2)
	all := command.LocalObjects{Spans: wholeTable(staticTable)}
	byID := func(id int) command.LocalObjects {
		return command.LocalObjects{IDs: []object.ID{idOf(staticTable, id)}}
	}
	earlier := f.pinLocal()
	f.do(prep(tx(1), two, create(staticTable, 5, 5, 0)))
	prepared := f.pinLocal()
	f.do(commits(tx(1)))
	f.expect("pinned before the transaction", f.scanLocal(earlier, all), "0 1")
	f.expect("a range with the intent", f.scanLocal(prepared, all), "declined")
	f.expect("the object with the intent", f.scanLocal(prepared, byID(5)), "declined")
	f.expect("another object", f.scanLocal(prepared, byID(1)), "1")
	f.expect("pinned after the transaction", f.scanLocal(f.pinLocal(), all), "0 1 5")
}

func TestLocalStateDeclinesLargeReads(t *testing.T) {
	f := loaded(t, 3000)
	f.expect("3,000 objects", f.scanLocal(f.pinLocal(), command.LocalObjects{Spans: wholeTable(staticTable)}), "declined")
}
