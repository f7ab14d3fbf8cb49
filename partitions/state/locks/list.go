package locks

import (
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/command"
	"github.com/ssmr/ssmr/internal/object"
)

// Info tells of a lock, or of one that is waited for.
type Info struct {
	// Span is the range that is locked; [ID, ID+"\x00") for an object. Start and End
	// are empty where everything is meant.
	Span        command.Span
	Object      object.ID // empty where it is a range
	Mode        command.LockMode
	Transaction object.TransactionID // zero: a single command, which waits
	Waiting     bool
	Command     object.CommandID // that waits
	Since       uint64           // the log entry of it; 0 for a lock that is held
}

// List lists at most limit locks that are held or waited for: first those of objects,
// ascending, then those of ranges. It may be called at any time.
func (l *Table) List(limit int) []Info {
	l.mu.Lock()
	defer l.mu.Unlock()
	var list []Info
	add := func(i Info) bool {
		if len(list) < limit {
			list = append(list, i)
		}
		return len(list) < limit
	}
	l.objects.ascend("", func(id object.ID, lock *objectLock) bool {
		span := command.Span{Start: id, End: id + "\x00"}
		for _, h := range lock.holds {
			add(Info{Span: span, Object: id, Mode: h.mode, Transaction: h.by.Transaction})
		}
		for _, w := range lock.waiting {
			add(w.w.info(Info{Span: span, Object: id, Mode: w.mode}))
		}
		return len(list) < limit
	})
	for h := range l.allRanges {
		if !add(Info{Span: h.Span, Mode: h.Mode, Transaction: h.by.Transaction}) {
			break
		}
	}
	for _, w := range l.wide {
		if w.print.all {
			add(w.info(Info{Mode: command.LockExclusive}))
		}
		for _, s := range w.print.Ranges {
			add(w.info(Info{Span: s.Span, Mode: s.Mode}))
		}
		if len(list) >= limit {
			break
		}
	}
	return list
}

func (w *Waiter) info(i Info) Info {
	i.Waiting, i.Transaction, i.Command, i.Since = true, w.Transaction, w.ID, w.Ticket.Index
	return i
}

// WaitsFor adds to list whom a command in the queue waits for, up to so many. It may be called at any time.
func (l *Table) WaitsFor(w *Waiter, list []object.TransactionID, most int) []object.TransactionID {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.requesterOf(w)
	l.visit(&w.print, &r, func(o Obstacle) bool {
		if !slices.Contains(list, o.By) {
			list = append(list, o.By)
		}
		return len(list) < most
	})
	return list
}

// Check looks for what must not be: a command in the queue that waits for nobody, after all that Next has given
// was executed.
func (l *Table) Check() error {
	for _, w := range l.waiters {
		if !l.blocked(w) {
			return fmt.Errorf("%T %v waits for nobody", w.Body, w.ID)
		}
	}
	return nil
}

// Counts is what the table counts, for comparisons with one that was made anew.
func (l *Table) Counts() string {
	return fmt.Sprintf("%d held of %d objects, %d intents of %d, %d who wait, %d of them moves, %d who may pass, %d wide, of %d bytes",
		l.held, l.objects.len(), l.Intents.Count(), l.Intents.objects.len(), len(l.waiters), l.moves, l.holding, len(l.wide), l.bytes)
}
