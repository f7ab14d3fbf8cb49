package rwset

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/spill"
	"github.com/ssmr/ssmr/planner/execute/spilled"
)

func tempFile(t *testing.T, limit int64) *spill.TempFile {
	store, err := spill.Open(spill.Config{Dir: t.TempDir(), Bytes: limit})
	if err != nil {
		t.Fatal(err)
	}
	file := store.Account().NewTempFile(nil)
	t.Cleanup(file.Close)
	return file
}

// twins holds a set that stays in memory, and one that spills.
type twins struct {
	t    *testing.T
	rnd  *rand.Rand
	sets [2]*ReadWriteSet
	opts SpillOptions
}

const twinObjects = 60

// compare fails unless both sets give the same answer.
func (p *twins) compare(what string, ask func(*ReadWriteSet) any) {
	if want, got := fmt.Sprint(ask(p.sets[0])), fmt.Sprint(ask(p.sets[1])); got != want {
		p.t.Fatalf("%s: got %s, want %s", what, got, want)
	}
}

// nest plays some steps within a scope.
func (p *twins) nest(depth int, begin func(*ReadWriteSet) (end func())) {
	for _, f := range p.sets {
		defer begin(f)()
	}
	p.play(depth + 1)
}

func (p *twins) play(depth int) {
	for range 200 >> (2 * depth) {
		one, row := id(p.rnd.IntN(twinObjects)), fmt.Append(nil, p.rnd.Int())
		switch step := p.rnd.IntN(40); {
		case step < 20:
			kind := command.EffectPut
			if step < 4 {
				kind, row = command.EffectDelete, nil
			}
			for _, f := range p.sets {
				f.Read(one, at(1, 0), object.Revision(one[len(one)-1]%2), command.UsedColumns{})
				f.Write(one, kind, row)
			}
		case step < 24:
			if err := errors.Join(p.sets[1].Spill(p.t.Context(), p.opts), p.sets[1].Maintain(p.t.Context(), 1<<20)); err != nil {
				p.t.Fatal(err)
			}
		case step < 27:
			p.nest(depth, func(f *ReadWriteSet) func() {
				f.Savepoint("s")
				return func() { _ = (step == 24 || f.RollbackTo("s")) && f.Release("s") }
			})
		case step == 27:
			p.nest(depth, (*ReadWriteSet).BeginStatementSnapshot)
		case step == 28:
			p.nest(depth, (*ReadWriteSet).SuspendStatementSnapshot)
		case step < 31:
			p.compare("range", func(f *ReadWriteSet) any { return p.overlay(f, step == 30) })
		default:
			p.compare("object", func(f *ReadWriteSet) any {
				return []any{f.OverlayOf([]command.Target{{ID: one}}), f.LastWrite(one), f.WrittenByStatement(f.Object(one))}
			})
		}
	}
}

func (p *twins) overlay(f *ReadWriteSet, reverse bool) any {
	var err error
	for rest := command.SpanSet(all()); f.Spilled(7) && len(rest) > 0 && err == nil; {
		rest, err = f.LoadWindow(p.t.Context(), 7, rest, 500, reverse)
	}
	var view command.StateView
	overlay, _ := f.OverlayFor(p.t.Context(), f.Table(7), &command.Read{Spans: all(), Limit: -1})
	err = errors.Join(err, overlay.Fill(p.t.Context(), &view, 1, true, 1))
	return []any{view.Overlay, err}
}

// committed returns the effects that a commit would send.
func (p *twins) committed(f *ReadWriteSet) any {
	objects := f.Written()
	if p.opts.KeepReads {
		objects = f.Objects()
	}
	effects := make(map[object.ID]command.Effect)
	for _, o := range f.InMemory(objects) {
		effects[o.ID] = o.Effect(command.Target{}, true)
	}
	var err error
	if f.Spilled(7) {
		err = f.EachSpilled(p.t.Context(), 7, func(rows []spilled.Row) error {
			for i := range rows {
				o := ObjectOf(&rows[i])
				effects[o.ID] = o.Effect(command.Target{}, true)
			}
			return nil
		})
	}
	return []any{effects, err, f.Err()}
}

// TestSpillingIsInvisible checks that a set gives the same answers whether or not it spills at random times.
func TestSpillingIsInvisible(t *testing.T) {
	for seed := range uint64(48) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			p := &twins{t: t, rnd: rand.New(rand.NewPCG(seed, 0)), sets: [2]*ReadWriteSet{newReadWriteSet(), newReadWriteSet()}}
			p.opts = SpillOptions{File: tempFile(t, 1<<30), KeepReads: seed%2 == 1, Inserted: func(object.ID) {}}
			p.play(min(int(seed/6), 1))
			p.compare("commit", p.committed)
			p.opts.KeepReads = false
			if f := p.sets[1]; f.Spill(t.Context(), p.opts) != nil || f.Bytes() != 0 || f.Writes() != 0 {
				t.Errorf("%d bytes and %d writes remain in memory", f.Bytes(), f.Writes())
			}
		})
	}
}

// TestSpillToFullDisk checks that the writes stay in memory if they cannot be spilled.
func TestSpillToFullDisk(t *testing.T) {
	f := newReadWriteSet()
	for n := range 100 {
		f.Create(id(n), at(1, 0), make([]byte, 1000))
	}
	err := f.Spill(t.Context(), SpillOptions{File: tempFile(t, 4*spill.BufferBytes)})
	if err == nil || f.AnySpilled() || f.Writes() != 100 {
		t.Errorf("Spill returned %v, and left %d writes in memory", err, f.Writes())
	}
}
