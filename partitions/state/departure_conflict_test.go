package state

import (
	"context"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Partitions are validated at different times. An object can enter a range after it was read, and then move to a
// partition that was already validated. It appears in neither state, so its departure must count as a conflict.
func TestValidationDetectsObjectThatEnteredAndLeft(t *testing.T) {
	f := newFixture(t, 1)
	f.write(create(directoryTable, 1, 1, 10))
	read := func() *command.TransactionPart {
		q := f.m.Begin(&command.Read{Table: directoryTable, Schema: schemaVersion, Spans: wholeTable(directoryTable), Limit: -1, View: command.StateView{Track: true}})
		defer q.Close()
		if err := q.Pin(); err != nil {
			t.Fatal(err)
		}
		c := must(q.Next(context.Background()))
		return &command.TransactionPart{Tables: []command.TableVersion{{Table: directoryTable, Schema: schemaVersion}},
			Ranges: []command.ReadRange{{Table: directoryTable, Spans: wholeTable(directoryTable), Fingerprint: c.Fingerprint}}}
	}
	first := read()
	f.write(create(directoryTable, 7, 1, 10))
	f.do(departs(20, 2, idOf(directoryTable, 7)))
	f.do(&command.CleanUpMove{Moves: []object.LocationVersion{20}})
	f.expect("the object entered and left", f.validate(first), "conflict")
	f.write(increment(directoryTable, 1, 0))
	second := read()
	f.write(create(directoryTable, 9, 1, 30))
	f.write(remove(directoryTable, 9, 30))
	f.expect("the object was created and deleted, and nothing has departed since", f.validate(second), "yes")
	// Raising the floor deletes the departure's marker. Validation of earlier reads must then assume a conflict.
	third := read()
	f.write(create(directoryTable, 11, 1, 40))
	f.do(departs(41, 2, idOf(directoryTable, 11)))
	f.do(&command.CleanUpMove{Moves: []object.LocationVersion{41}})
	f.do(&command.RaiseVersionFloor{Floor: 50})
	f.expect("the object's marker is gone", f.validate(third), "conflict")
	f.expect("nothing has changed", f.validate(read()), "yes")
	f.reopen()
	f.expect("nor after a restart", f.validate(read()), "yes")
	f.expect("a read from before the restart", f.validate(third), "conflict")
}

// A read of a placement group fails validation if the placement group has since moved away, even if the read found
// no rows.
func TestRangeValidationFailsAfterGroupMove(t *testing.T) {
	a, _ := grouped(t, false)
	for n := range 100 {
		a.createMember(groupTable, 7, 2*n, 10)
	}
	read := func(group int) *command.TransactionPart { // reads an empty range
		spans := []command.Span{{Start: memberID(t, groupTable, group, 31), End: memberID(t, groupTable, group, 32)}}
		c := a.readTracked(&command.Read{Table: groupTable, Schema: schemaVersion, Spans: spans, Limit: -1, View: command.StateView{Track: true}})
		return &command.TransactionPart{Ranges: []command.ReadRange{{Table: groupTable, Spans: spans, Fingerprint: c.Fingerprint}}}
	}
	leaves, stays := read(7), read(8)
	a.do(departure(t, 20, 2, 7))
	a.expect("rows have departed", a.validate(leaves), "conflict")
	a.expect("another placement group", a.validate(stays), "yes")
	a.expect("rows had departed earlier", a.validate(read(7)), "yes")
}
