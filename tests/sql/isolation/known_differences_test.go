//go:build integration

package isolation

import (
	"regexp"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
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
	return d.failsWithoutWaiting() || d.holdsOriginal() || d.acceptsUnchangedKey() || d.waitsForInsert()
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

// waitsForInsert reports whether an UPDATE by primary key outside a transaction block waits for an uncommitted INSERT.
func (d difference) waitsForInsert() bool {
	e := d.want[d.at]
	inBlock := slices.ContainsFunc(d.want, func(b event) bool { return b.session == e.session && strings.HasPrefix(b.sql, "BEGIN") })
	return d.got == waiting && e.outcome == "UPDATE 0" && strings.Contains(e.sql, "WHERE id =") && !inBlock && d.follows("^INSERT INTO parent")
}

// failsWithoutWaiting reports whether ssmr returns 40001 at once, and PostgreSQL after a wait.
func (d difference) failsWithoutWaiting() bool {
	rest := d.want[d.at:]
	end := slices.IndexFunc(rest, func(e event) bool { return e.session == rest[0].session && e.outcome != waiting })
	return d.got == "ERROR 40001" && rest[end].outcome == d.got
}

var (
	noWait           = regexp.MustCompile(`NOWAIT|SKIP LOCKED`)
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

// awaitRelease waits until only open transactions hold row locks. Unlike PostgreSQL, a cluster can release them just after
// it has answered COMMIT or ROLLBACK.
func (p *player) awaitRelease() {
	const late = `SELECT FROM ssmr.locks WHERE granted AND partition IS NOT NULL AND transaction IS NOT NULL
		AND transaction NOT IN (SELECT virtualtransaction FROM pg_locks WHERE virtualtransaction IS NOT NULL)`
	poll.Until(p.t, "the locks of ended transactions are released", func() bool { return p.observe(late) == "SELECT 0" })
}
