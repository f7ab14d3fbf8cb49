//go:build integration

package isolation

import (
	"regexp"
	"slices"
	"strings"
)

// difference is the first event of a scenario in which ssmr's outcome is not PostgreSQL's.
type difference struct {
	placement string
	want      transcript // PostgreSQL's, to the end of the scenario
	at        int
	got       string
}

// isKnown reports whether docs/reference/compatibility.md lists the difference. Remove a rule together with its cause.
func (d difference) isKnown() bool {
	return d.failsWithoutWaiting() || d.keepsUpgrade() || d.acceptsUnchangedKey()
}

// follows reports whether another session has sent a matching statement before the difference, without an error.
func (d difference) follows(pattern string) bool {
	matches := regexp.MustCompile(pattern).MatchString
	return slices.ContainsFunc(d.want[:d.at], func(e event) bool {
		return e.session != d.want[d.at].session && matches(e.sql) && !strings.HasPrefix(e.outcome, "ERROR")
	})
}

// acceptsUnchangedKey reports whether only PostgreSQL rejects FOR KEY SHARE on a row that was updated under FOR UPDATE.
func (d difference) acceptsUnchangedKey() bool {
	e := d.want[d.at]
	sharesKey := checksForeignKey.MatchString(e.sql) && d.got == "INSERT 0 1" || strings.Contains(e.sql, "KEY SHARE") && strings.HasPrefix(d.got, "SELECT")
	return e.outcome == "ERROR 40001" && sharesKey && d.follows("FOR UPDATE") && !d.follows("^DELETE|SET code")
}

// failsWithoutWaiting reports whether ssmr returns 40001 at once, and PostgreSQL after a wait.
func (d difference) failsWithoutWaiting() bool {
	rest := d.want[d.at:]
	end := slices.IndexFunc(rest, func(e event) bool { return e.session == rest[0].session && e.outcome != waiting })
	return d.got == "ERROR 40001" && rest[end].outcome == d.got
}

var (
	checksForeignKey = regexp.MustCompile(`^INSERT INTO (child|part)`)
	locksRows        = regexp.MustCompile(`UPDATE|SHARE|^INSERT INTO (child|part)`)
	locksForUpdate   = regexp.MustCompile(`^DELETE|FOR UPDATE|SET code`)
)

// keepsUpgrade reports whether the difference arose while FOR UPDATE was waiting for another session's foreign key check of a
// reference table. The waiter cannot release a lock that an earlier statement took, and has upgraded it by then.
func (d difference) keepsUpgrade() bool {
	if d.placement != "reference" {
		return false
	}
	for _, waiter := range d.want[max(0, d.at-2):d.at] { // a waiter's events alternate with those of the others
		checked := func(e event) bool { return e.session != waiter.session && checksForeignKey.MatchString(e.sql) }
		locked := func(e event) bool {
			return e.session == waiter.session && e.outcome != waiting && locksRows.MatchString(e.sql)
		}
		if waiter.outcome == waiting && locksForUpdate.MatchString(waiter.sql) &&
			slices.ContainsFunc(d.want[:d.at], checked) && slices.ContainsFunc(d.want[:d.at], locked) {
			return true
		}
	}
	return false
}
