package keyhistory

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAgeOfKeyChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const changed, other = 1, 2
		r := NewRecent()
		check := func(when string, wantChanged, wantOther time.Duration) {
			time.Sleep(time.Second)
			if a, b := r.Age(changed), r.Age(other); a != wantChanged || b != wantOther {
				t.Errorf("%s: the ages are %v and %v, want %v and %v", when, a, b, wantChanged, wantOther)
			}
		}
		check("after the start", time.Second, time.Second)
		endFirst, endSecond := r.BeginCommit(changed), r.BeginCommit(changed)
		endFirst()
		check("during a commit", 0, 2*time.Second)
		endSecond()
		check("after the commits", time.Second, 3*time.Second)
	})
}
