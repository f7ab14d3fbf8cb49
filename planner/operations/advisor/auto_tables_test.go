package advisor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
)

// useAuto gives all tables the policy auto, and changes the samples accordingly.
func (db *database) useAuto() {
	for t := range db.snap.Tables.Values() {
		t.Placement = catalog.AutoPlacement(0)
	}
	for i := range db.samples {
		s := &db.samples[i]
		s.Partitions = []object.PartitionID{1}
		for n := range s.Accesses {
			s.Accesses[n].Partition = 1
		}
	}
}

func TestAdviceForAutoTables(t *testing.T) {
	counters := func(load int64) func(*database) {
		return func(db *database) {
			db.snap.Cluster.Weights.Databases = map[object.HashSlot]catalog.Usage{0: {Load: load}}
			db.create("counter", 1, "id")
			db.create("job", 1, "id")
			db.run(500, func() { db.update("counter", db.Int64N(1000)) })
			db.run(500, func() { db.search("job", -1, 0); db.update("job", db.Int64N(1000)) })
		}
	}
	for _, c := range []struct {
		name       string
		record     func(*database)
		statements []string
		mentions   string
	}{
		{"small", commenting, trackerAdvice, "spreading is not needed yet"},
		{"large", func(db *database) {
			commenting(db)
			db.snap.Cluster.Settings.SplitSize = 1000
		}, trackerAdvice, "spreading is needed"},
		{"rarely used tables", func(db *database) {
			commenting(db)
			db.create("reaction", 1, "id", "comment_id references comment")
			db.create("country", 1, "id")
			db.create("migration", 1, "id")
			db.run(5, func() { db.comment(insertComment); db.read("country", 1) })
		}, []string{
			replicateStatus, "ALTER TABLE public.country SET (placement = 'replicated');", groupTenant, followMember, followProject, followTask, followComment,
			"ALTER TABLE public.reaction SET ('placement.follow' = 'reaction_comment_id_fkey');", commentLocalIDs,
		}, "stay in the partition of the database: migration."},
		{"a child that is searched across tenants", func(db *database) {
			commenting(db)
			db.create("job", 1, "id", "tenant_id references tenant")
			db.run(200, func() { db.search("job", -1, 0); db.update("job", db.Int64N(1000)) })
		}, trackerAdvice, "stay in the partition of the database: job."},
		{"quiet counters", counters(0), nil, "Nothing to gain"},
		{"busy counters", counters(1 << 30), []string{"ALTER TABLE public.counter SET (placement = 'hash');"}, "spreading is needed"},
	} {
		t.Run(c.name, func(t *testing.T) {
			db := newDatabase()
			c.record(db)
			db.useAuto()
			advice := db.advise(t)
			var statements []string
			for _, change := range advice.Changes {
				statements = append(statements, change.Statement)
			}
			if !slices.Equal(statements, c.statements) {
				t.Errorf("got the statements %q, want %q", statements, c.statements)
			}
			if p := advice.Prediction; p.Current.All.Share() != 1 || p.Predicted.All.Share() != 1 {
				t.Errorf("got the prediction %+v, want both shares to be 1", p)
			}
			if text := fmt.Sprint(advice.Summary, advice.Notes); !strings.Contains(text, c.mentions) {
				t.Errorf("%q does not mention %q", text, c.mentions)
			}
		})
	}
}
