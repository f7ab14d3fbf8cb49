package advisor

import (
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
)

func TestAwaitedKeys(t *testing.T) {
	const set = "SET ('placement.follow' = 'task_project_id_fkey');"
	for _, c := range []struct {
		name, awaited       string
		grouped, deferrable bool
		want                string
	}{
		{"renamed", "old_key", true, false, "run: ALTER TABLE public.task " + set},
		{"deferrable", "old_key", true, true, "run: ALTER TABLE public.task " + set},
		{"no parent", "old_key", false, false, "It needs a valid foreign key"},
	} {
		t.Run(c.name, func(t *testing.T) {
			db := newDatabase()
			tracker(db, 40)
			db.run(minSamples, func() { db.search("task", 1, db.Int64N(projects)) })
			if project := db.table("project"); c.grouped {
				project.Placement.Group = catalog.PlacementGroup{ID: project.ID, Name: "projects", Columns: 1}
			}
			task := db.table("task")
			task.Placement.AwaitedKey, task.ForeignKeys[0].Deferrable = c.awaited, c.deferrable
			db.table("comment").Placement.AwaitedKey = "comment_task_id_fkey"
			a := db.advise(t)
			if !strings.Contains(a.Summary, "task, comment") || strings.Contains(a.Summary, "Nothing to gain") ||
				!strings.Contains(a.Notes[0], c.want) || !strings.Contains(a.Notes[1], `Table "task" must follow first`) {
				t.Errorf("the advice is %+v", a)
			}
		})
	}
}
