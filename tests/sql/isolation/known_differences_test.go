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
	postgres  *player
}

// isKnown reports whether docs/reference/compatibility.md lists the difference. Remove a rule together with its cause.
func (d difference) isKnown() bool {
	return d.failsWithoutWaiting() || d.keepsUpgrade() || d.acceptsUnchangedKey() ||
		d.usesReinsertedRow() || d.deadlocksOnDuplicate() || d.honorsNoWait() || d.waitsForNewParent() || d.releasesUnmatchedRow()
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
	return e.outcome == "ERROR 40001" && sharesKey && d.follows("FOR UPDATE") && !d.follows(removesKeyOf(parentOf(e.sql)))
}

var parentNumber = regexp.MustCompile(`\b[1-3]\b`)

// parentOf returns $key of an INSERT, a DELETE or a query by key.
func parentOf(sql string) string { return parentNumber.FindString(sql) }

// removesKeyOf returns a pattern for the statements that delete a parent or change its key.
func removesKeyOf(parent string) string { return `(^DELETE|SET code).* WHERE \D*` + parent }

// usesReinsertedRow reports whether ssmr's statement succeeds on a row whose key another session had deleted, while PostgreSQL
// still considers the deleted row. The outcome must be correct for the new row.
func (d difference) usesReinsertedRow() bool {
	last := d.want[d.at]
	if d.got == waiting || last.outcome == waiting || strings.HasPrefix(d.got, "ERROR") || last.outcome == "ERROR 23505" || last.sql == contents {
		return false
	}
	ours := slices.Clone(d.want[:d.at+1])
	ours[d.at].outcome = d.got
	hasWaited := slices.ContainsFunc(ours, func(e event) bool { return e.session == last.session && e.sql == last.sql && e.outcome == waiting })
	hasSnapshot := slices.ContainsFunc(ours, func(e event) bool { return e.session == last.session && e.sql == repeatableRead })
	deleters := make(map[string]int)
	for _, e := range ours {
		deleter, deleted := deleters[parentOf(e.sql)]
		switch {
		case strings.HasPrefix(e.outcome, "DELETE 1") && e.session != last.session:
			deleters[parentOf(e.sql)] = e.session
		case !deleted || !strings.HasPrefix(e.sql, "INSERT INTO parent") || !strings.HasPrefix(e.outcome, "INSERT 0 1"):
		case hasSnapshot && e.session == last.session, !hasSnapshot && hasWaited && e.session == deleter,
			last.outcome == "ERROR 40001" && checksForeignKey.MatchString(last.sql) && parentOf(last.sql) == parentOf(e.sql):
			return d.got == d.serialOutcome()
		}
	}
	return false
}

var changedRows = regexp.MustCompile(`^(INSERT 0|UPDATE|DELETE|MERGE) [1-9]`)

// serialOutcome returns PostgreSQL's outcome of the statement if it runs alone, after the committed writes and those of its own
// transaction.
func (d difference) serialOutcome() string {
	last, before := d.want[d.at], d.want[:d.at]
	var uncommitted [maxSessions]bool
	for _, e := range before {
		uncommitted[e.session] = strings.HasPrefix(e.sql, "BEGIN") || uncommitted[e.session] && e.outcome != "COMMIT"
	}
	var steps []step
	for _, e := range before {
		if changedRows.MatchString(e.outcome) && (e.session == last.session || !uncommitted[e.session]) {
			steps = append(steps, step{0, e.sql})
		}
	}
	return d.postgres.record(append(steps, step{0, last.sql}), 0)[len(steps)].outcome
}

// deadlocksOnDuplicate reports whether an INSERT deadlocks with a change of the same key, or with an INSERT that moves parent 2
// to the default tenant.
func (d difference) deadlocksOnDuplicate() bool {
	e := d.want[d.at]
	if d.got == "ERROR 40P01" && d.at > 0 && d.want[d.at-1].outcome == "ERROR 23505" { // the waiting session was the victim
		d.at--
		e = d.want[d.at]
	}
	if d.got != "ERROR 40P01" || !strings.HasPrefix(e.sql, "INSERT INTO parent") {
		return false
	}
	return d.follows("SET code") && d.follows(checksForeignKey.String()) ||
		d.placement == "following" && parentOf(e.sql) == "2" && d.follows(`^INSERT INTO parent VALUES \(2,`)
}

// honorsNoWait reports whether PostgreSQL waits in spite of NOWAIT.
func (d difference) honorsNoWait() bool {
	e := d.want[d.at]
	return e.outcome == waiting && strings.HasSuffix(e.sql, "KEY SHARE NOWAIT") && d.got == "ERROR 55P03"
}

// waitsForNewParent reports whether a foreign key check waits for a parent that another session has inserted and then locked
// FOR UPDATE, deleted or given another key, while PostgreSQL does not see that row.
func (d difference) waitsForNewParent() bool {
	e := d.want[d.at]
	if e.outcome != "ERROR 23503" || d.got != waiting || !checksForeignKey.MatchString(e.sql) {
		return false
	}
	parent := parentOf(e.sql)
	return d.follows(`^INSERT INTO parent VALUES \(`+parent+`,`) && d.follows(`\b`+parent+`\b.* FOR UPDATE|`+removesKeyOf(parent))
}

// releasesUnmatchedRow reports whether only PostgreSQL waits, after another session's UPDATE by ctid has waited for a row and
// then skipped it. PostgreSQL keeps the lock on that row, whereas ssmr's restarted statement no longer selects it.
func (d difference) releasesUnmatchedRow() bool {
	last, before := d.want[d.at], d.want[:d.at]
	if last.outcome != waiting || strings.HasPrefix(d.got, "ERROR") {
		return false
	}
	for i, e := range before {
		waited := func(w event) bool { return w.session == e.session && w.sql == e.sql && w.outcome == waiting }
		skipped := e.session != last.session && strings.Contains(e.sql, "WHERE ctid") && e.outcome == "UPDATE 0"
		if skipped && slices.ContainsFunc(before[:i], waited) {
			return true
		}
	}
	return false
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
