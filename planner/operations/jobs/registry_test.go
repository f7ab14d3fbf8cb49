package jobs

import (
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/planner/sysviews/pgcatalog"
)

func TestPeriodicJobKeepsItsIdentity(t *testing.T) {
	due := []entry{{Job: Job{Role: 7}, id: 1, kind: "count", periodic: true}, {id: 2, kind: "count", periodic: true}}
	owner := pgcatalog.Activity{PID: 5, User: catalog.Bootstrap().Name, Application: applicationName(1), Job: pgcatalog.JobProgress{Command: "COUNT"}}
	first := statementID(&owner)
	owner.QueryBegan++
	got := withOwners(due, []pgcatalog.Activity{owner}, nil)
	if len(got) != 1 || got[0].id != 1 || got[0].kind != "count" || got[0].Role != 7 {
		t.Errorf("got %+v; want only the running job, with its record", got)
	}
	if got = withOwners(nil, []pgcatalog.Activity{owner}, nil); len(got) != 1 || got[0].id != first {
		t.Errorf("without a record, got %+v; want the ID %d in all statements", got, first)
	}
}

func TestSessionOwnsNoJobOfAnotherDatabase(t *testing.T) {
	e := entry{Job: Job{Database: 20000}, id: 1}
	e.findOwner([]pgcatalog.Activity{{User: catalog.Bootstrap().Name, Application: applicationName(1), DatabaseOID: 30000}})
	if e.owner != nil {
		t.Errorf("the owner is %+v", e.owner)
	}
}
