//go:build integration

package isolation

import (
	"regexp"
	"slices"
)

// difference is the first event of a scenario in which ssmr's outcome is not PostgreSQL's.
type difference struct {
	placement string
	want      transcript // PostgreSQL's, to the end of the scenario
	at        int
	got       string
}

// isKnown reports whether docs/reference/compatibility.md lists the difference. Remove a rule together with its cause.
func (d difference) isKnown() bool { return d.failsWithoutWaiting() || d.holdsOriginal() }

// failsWithoutWaiting reports whether ssmr returns 40001 at once, and PostgreSQL after a wait.
func (d difference) failsWithoutWaiting() bool {
	rest := d.want[d.at:]
	end := slices.IndexFunc(rest, func(e event) bool { return e.session == rest[0].session && e.outcome != waiting })
	return d.got == "ERROR 40001" && rest[end].outcome == d.got
}

var (
	checksForeignKey = regexp.MustCompile(`^INSERT INTO (child|part)`)
	locksForUpdate   = regexp.MustCompile(`^DELETE|FOR UPDATE|SET code`)
)

// holdsOriginal reports whether the difference arose while FOR UPDATE was waiting for another session's foreign key check of a
// reference table. The waiter has locked the original row by then, and waits for a copy.
func (d difference) holdsOriginal() bool {
	if d.placement != "reference" {
		return false
	}
	for _, waiter := range d.want[max(0, d.at-2):d.at] { // a waiter's events alternate with those of the others
		checked := func(e event) bool { return e.session != waiter.session && checksForeignKey.MatchString(e.sql) }
		if waiter.outcome == waiting && locksForUpdate.MatchString(waiter.sql) && slices.ContainsFunc(d.want[:d.at], checked) {
			return true
		}
	}
	return false
}
