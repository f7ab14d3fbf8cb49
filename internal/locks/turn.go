package locks

import "time"

// Turn is whose turn it is while a transaction waits for a whole table: its own, in which nobody who comes
// later gets anything of the table, and then that of all others, for as long. Each is longer than the last one. So
// one idle transaction does not stop everybody for its whole life, and only those that each have something for longer
// than TurnMost, one begun before the other has ended, can keep the table from who waits.
type Turn struct {
	began time.Time
	lasts time.Duration
	aside bool // it is that of the others
}

// The length of the first turn, and of the longest.
const (
	TurnFirst = time.Second
	TurnMost  = 8 * time.Second
)

// Aside reports whether others pass who waits. It is called now and then, the first time when the waiting begins.
func (t *Turn) Aside() bool {
	switch now := time.Now(); {
	case t.lasts == 0:
		t.began, t.lasts = now, TurnFirst
	case now.Sub(t.began) >= t.lasts:
		if t.aside {
			t.lasts = min(2*t.lasts, TurnMost)
		}
		t.began, t.aside = now, !t.aside
	}
	return t.aside
}
