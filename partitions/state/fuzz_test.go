package state

import (
	"context"
	"reflect"
	"slices"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/partitions/state/locks"
	"github.com/ssmr/ssmr/partitions/state/objects"
	"github.com/ssmr/ssmr/partitions/state/stored"
)

// Every command that can be decoded is executed or rejected, without a panic. Only a commit without a vote stops the replica.
// The state accumulates across inputs.
func FuzzApply(f *testing.F) {
	x := idOf(directoryTable, 1)
	write := func(w *command.Write) *command.Write { w.Schema = schemaVersion; return w }
	for _, body := range []command.Body{
		write(create(directoryTable, 1, 1, 10)), write(increment(directoryTable, 1, 10)), write(remove(directoryTable, 1, 10)),
		write(&command.Write{Kind: command.Update, Table: directoryTable, PushdownExpr: incrementProgram(), Spans: wholeTable(directoryTable)}),
		departs(20, 2, x), departs(21, 0, x), &command.Arrive{Move: 22, Objects: []command.ArrivingObject{{ID: x, Row: rowOf(1, 1, "")}, {ID: "x"}}},
		&command.CleanUpMove{Moves: []object.LocationVersion{20}}, &command.RaiseVersionFloor{Floor: 5},
		&command.InstallSlots{Slots: []object.HashSlot{1}, Version: 9}, &command.DropTable{Table: 7},
		&command.InstallTable{Table: testTable(f, 5)},
		prep(tx(1), two, increment(directoryTable, 1, 10), create(directoryTable, 2, 1, 10)),
		waitingPrepare(prep(tx(2), two[:1], &command.Write{Kind: command.Delete, Table: directoryTable, Spans: wholeTable(directoryTable)})),
		effects(tx(3), two, effectOn(x, 10, command.EffectPut, 5, rowOf(1, 2, "")), effectOn(idOf(directoryTable, 3), 10, command.EffectDelete, 0, nil)),
		&command.Prepare{Transaction: tx(4), Participants: two, More: true, Part: command.TransactionPart{Tables: bothTables,
			Ranges: []command.ReadRange{{Table: directoryTable, Spans: wholeTable(directoryTable)}}}},
		&command.Prepare{Transaction: tx(4), Participants: two, Continues: true, Owner: tx(5)},
		&command.Finalize{Commit: []object.TransactionID{tx(1), tx(4)}, Abort: []object.TransactionID{tx(2)}, Forget: []object.TransactionID{tx(1)}},
		&command.Resolve{Transaction: tx(3)}, &command.CancelCommand{Command: object.CommandID{Node: "a", Incarnation: 1, Sequence: 3}},
	} {
		f.Add(command.AppendBody(nil, body), uint64(1), uint64(0))
	}
	fx := newFixture(f, 1).allSlots(5)
	fx.keepLog = false
	f.Fuzz(func(t *testing.T, b []byte, sequence, acknowledged uint64) {
		body, err := command.DecodeBody(b)
		if err != nil {
			return
		}
		fx.t = t
		if sequence%64 == 63 {
			fx.reopen()
		}
		isUnprepared := func(id object.TransactionID) bool {
			t := fx.m.transactions.byID[id]
			return t != nil && t.uncommitted() && t.State != command.TransactionPrepared
		}
		if b, ok := body.(*command.Finalize); ok && slices.ContainsFunc(b.Commit, isUnprepared) {
			fx.wantStop("a commit without a vote", b)
			return
		}
		fx.do(body)
		fx.entry(&command.Command{ID: object.CommandID{Node: "f", Incarnation: sequence % 4, Sequence: sequence}, Acknowledged: acknowledged, Body: body})
	})
}

func FuzzQuery(f *testing.F) {
	f.Add(command.AppendRead(nil, nil, &command.Read{Table: staticTable, Schema: schemaVersion, Spans: wholeTable(staticTable), PushdownExpr: projectAll(), Limit: -1}))
	f.Add(command.AppendRead(nil, nil, &command.Read{Table: staticTable, Schema: schemaVersion, PushdownExpr: projectAll(), Limit: 1,
		Targets: []command.Target{{ID: idOf(staticTable, 1)}, {ID: idOf(staticTable, 99), Version: 4}}}))
	fx := loaded(f, 20)
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := command.DecodeRead(b)
		if err != nil {
			return
		}
		q := fx.m.Begin(r)
		defer q.Close()
		if err := q.Pin(); err != nil {
			t.Fatal(err)
		}
		for !q.Done() {
			if _, err := q.Next(context.Background()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// FuzzStored checks that arbitrary stored transaction records either decode or return an error.
func FuzzStored(f *testing.F) {
	key := stored.AppendTransactionID(nil, tx(1))
	held := stored.AppendLocks(nil, []locks.Object{{ID: idOf(directoryTable, 1), Mode: command.LockShared}},
		[]locks.Range{{Span: spanOf(directoryTable, 1, 2), Mode: command.LockExclusive}})
	f.Add(key, stored.AppendTransaction(nil, &stored.Transaction{State: command.TransactionPrepared, Since: 7, Participants: two, Owner: tx(2),
		LockChunks: 1, Staged: 2, Bytes: 3, Forgotten: true, Locks: held}))
	f.Add(key, append(stored.AppendEffectHeader(nil, &stored.Effect{Present: true, Unmark: true, Record: objects.Record{Version: 1, Revision: 2}}), rowOf(1, 2, "s")...))
	f.Add(key, stored.AppendDeparture(nil, &command.DepartedObject{Gone: true, Row: rowOf(1, 2, "s"), Revision: 9}))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		if record, err := stored.DecodeTransaction(key, value); err == nil {
			again, err := stored.DecodeTransaction(stored.AppendTransactionID(nil, record.ID), stored.AppendTransaction(nil, record))
			if err != nil || !reflect.DeepEqual(record, again) {
				t.Fatalf("%+v became %+v, %v", record, again, err)
			}
			if held, err := stored.DecodeLocks(record.Locks); err == nil {
				if again, err := stored.DecodeLocks(stored.AppendLocks(nil, held.Objects, held.Ranges)); err != nil || !reflect.DeepEqual(held, again) {
					t.Fatalf("%+v became %+v, %v", held, again, err)
				}
			}
		}
		if e, err := stored.DecodeEffect(value); err == nil {
			if again, err := stored.DecodeEffect(append(stored.AppendEffectHeader(nil, &e), e.Record.Row...)); err != nil || !reflect.DeepEqual(e, again) {
				t.Fatalf("%+v became %+v, %v", e, again, err)
			}
		}
		_, _, _ = stored.DecodeMove(value)
		_, _, _ = stored.DecodeOutgoing(value)
	})
}
