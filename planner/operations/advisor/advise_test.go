package advisor

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/planner/sysviews/status"
)

const projects = 200

// tracker creates the tables of a task tracker. Each project has ten tasks and one user with the project's ID.
func tracker(db *database, tenants int64) {
	db.create("status", 1, "id serial")
	db.create("tenant", 1, "id serial")
	db.create("member", 1, "id serial", "tenant_id references tenant", "email unique")
	db.create("project", 1, "id serial", "tenant_id references tenant")
	db.create("task", 1, "id serial", "project_id references project", "status_id references status")
	db.create("comment", 1, "id serial", "task_id references task", "author_id references member")
	for id := range int64(3) {
		db.store("status", id)
	}
	for id := range tenants {
		db.store("tenant", id)
	}
	for id := range int64(projects) {
		db.store("member", id, id%tenants, -1-id)
		db.store("project", id, id%tenants)
		for n := range int64(10) {
			db.store("task", 10*id+n, id, 0)
		}
	}
}

const insertComment = "INSERT INTO comment (task_id, author_id) VALUES ($1, $2)"

func (db *database) newID() int64 { return int64(1_000_000 + len(db.samples)) }

// comment records a transaction that changes a task of a project and comments on it.
func (db *database) comment(insert string) {
	project := db.Int64N(projects)
	task := 10*project + db.Int64N(10)
	db.update("project", project)
	db.update("task", task)
	db.read("status", db.Int64N(3))
	db.insert(insert, "comment", db.newID(), task, project)
}

func commenting(db *database) {
	tracker(db, 40)
	db.run(1000, func() { db.comment(insertComment) })
}

// warehouses records orders in tables without foreign keys. One order in ten takes stock from another warehouse.
func warehouses(db *database) {
	const n = 100
	db.create("warehouse", 1, "w_id")
	db.create("stock", 2, "s_w_id", "s_i_id")
	db.create("history", 1, "h_id", "h_amount", "h_w_id")
	db.create("item", 1, "i_id")
	db.table("history").Columns[0].Hidden = true
	db.run(1000, func() {
		w, item := db.between(1, n), db.between(1, 5000)
		db.update("warehouse", w)
		db.read("item", item)
		if db.IntN(10) == 0 {
			db.update("stock", db.between(1, n), item)
		} else {
			db.update("stock", w, item)
		}
		db.insert("INSERT INTO history VALUES ($1, $2)", "history", db.newID(), db.between(1, 500), w)
	})
}

const (
	replicateStatus = "ALTER TABLE public.status SET (placement = 'replicated');"
	groupTenant     = "ALTER TABLE public.tenant SET ('placement.group' = 'id', 'placement.group_name' = 'tenant');"
	followMember    = "ALTER TABLE public.member SET ('placement.follow' = 'member_tenant_id_fkey');"
	followProject   = "ALTER TABLE public.project SET ('placement.follow' = 'project_tenant_id_fkey');"
	groupProject    = "ALTER TABLE public.project SET ('placement.group' = 'id', 'placement.group_name' = 'project');"
	followTask      = "ALTER TABLE public.task SET ('placement.follow' = 'task_project_id_fkey');"
	followComment   = "ALTER TABLE public.comment SET ('placement.follow' = 'comment_task_id_fkey');"
	commentLocalIDs = "ALTER SEQUENCE public.comment_id_seq SET (local_to_group = true);"
)

var trackerAdvice = []string{replicateStatus, groupTenant, followMember, followProject, followTask, followComment, commentLocalIDs}

func TestAdvise(t *testing.T) {
	for _, c := range []struct {
		name       string
		record     func(*database)
		statements []string
		predicted  float64 // within five points; negative if there is no prediction
		mentions   string  // in the summary, a crossing or a note
	}{
		{"rows follow their tenant", commenting, trackerAdvice, 1, "to 100%"},
		{"shared key columns without foreign keys", warehouses, []string{
			"ALTER TABLE public.item SET (placement = 'replicated');",
			"ALTER TABLE public.warehouse SET ('placement.group' = 'w_id', 'placement.group_name' = 'warehouse');",
			"ALTER TABLE public.stock SET ('placement.group' = 's_w_id', 'placement.group_name' = 'warehouse');",
			"ALTER TABLE public.history SET ('placement.group' = 'h_w_id', 'placement.group_name' = 'warehouse');",
		}, 0.925, `table "stock" in another placement group`},
		{"a unique index includes the tenant", func(db *database) {
			tracker(db, 40)
			x := &db.table("member").Indexes[0]
			x.Keys = append(x.Keys, catalog.IndexKey{Column: 1, Type: datum.Int8})
			db.run(1000, func() {
				project := db.Int64N(projects)
				db.update("project", project)
				db.insert("INSERT INTO member (tenant_id, email) VALUES ($1, $2)", "member", db.newID(), project%40, db.newID())
			})
		}, []string{
			groupTenant, "ALTER TABLE public.member SET ('placement.group' = 'tenant_id', 'placement.group_name' = 'tenant');",
			followProject, "ALTER SEQUENCE public.member_id_seq SET (local_to_group = true);",
		}, 1, ""},
		{"independent trees", func(db *database) {
			tracker(db, 40)
			db.create("room", 1, "id")
			db.create("message", 2, "room_id references room", "n")
			db.run(500, func() { db.comment(insertComment) })
			db.run(500, func() {
				room := db.Int64N(100)
				db.update("room", room)
				db.search("message", 0, room)
			})
		}, []string{
			replicateStatus, groupTenant, "ALTER TABLE public.room SET ('placement.group' = 'id', 'placement.group_name' = 'room');",
			"ALTER TABLE public.message SET ('placement.group' = 'room_id', 'placement.group_name' = 'room');",
			followMember, followProject, followTask, followComment, commentLocalIDs,
		}, 1, ""},
		{"searches by foreign key and joins", func(db *database) {
			tracker(db, 40)
			db.run(1000, func() {
				project := db.Int64N(projects)
				db.update("project", project)
				db.search("task", 1, project, "comment")
				db.search("comment", -1, 0, "task")
			})
		}, []string{groupProject, followTask, followComment}, 1, ""},
		{"a join that starts with a scan", func(db *database) {
			tracker(db, 40)
			db.run(500, func() { db.update("task", db.Int64N(projects)) })
			db.run(500, func() {
				db.search("task", -1, 0, "project")
				db.update("project", db.Int64N(projects))
			})
		}, nil, 0.5, `Searches in table "task" ask every partition`},
		{"searches without a group still cross", func(db *database) {
			commenting(db)
			db.run(1000, func() { db.search("task", 2, 1) })
		}, trackerAdvice, 0.5, `Searches in table "task" ask every partition`},
		{"keys from the client", func(db *database) {
			tracker(db, 40)
			db.run(500, func() { db.comment("INSERT INTO comment VALUES ($1, $2, $3)") })
			db.run(500, func() { db.comment("INSERT INTO comment VALUES (DEFAULT, $1, $2)") })
		}, trackerAdvice, 0.625, `Inserts and deletes in table "comment"`},
		{"a global unique index", func(db *database) {
			commenting(db)
			db.run(1000, func() {
				db.insert("INSERT INTO member (tenant_id, email) VALUES ($1, $2)", "member", db.newID(), db.Int64N(40), db.newID())
			})
		}, trackerAdvice, 0.53, `index "member_email_key"`},
		{"more rows than hints", func(db *database) {
			db.create("project", 1, "id")
			db.create("task", 1, "id", "project_id references project")
			db.run(1000, func() {
				task, project := db.newID(), db.Int64N(projects)
				db.store("task", task, project)
				db.read("task", task) // the second use in a transaction does not show that the node knew the row
				db.update("task", task)
				db.update("project", project)
			})
			db.sizes[db.table("task").ID] = status.Size{Objects: 2 * hintCapacity}
		}, []string{groupProject, followTask}, 0.625, "cannot remember the placement groups of all rows of these tables: task"},
		{"a huge table does not displace the hints of small ones", func(db *database) {
			commenting(db)
			db.sizes[db.table("comment").ID] = status.Size{Objects: 1e9}
		}, trackerAdvice, 1, "all rows of these tables: comment"},
		{"searches and inserts need the parent's hint", func(db *database) {
			tracker(db, 40)
			db.table("comment").ForeignKeys = db.table("comment").ForeignKeys[:1]
			db.run(1000, func() {
				task, project := db.newID(), db.Int64N(projects)
				db.store("task", task, project, 0)
				if db.IntN(2) == 0 {
					db.search("comment", 1, task)
				} else {
					db.insert(insertComment, "comment", db.newID(), task, project)
				}
				db.update("project", project)
			})
			db.sizes[db.table("task").ID] = status.Size{Objects: 2 * hintCapacity}
		}, []string{groupProject, followTask, followComment, commentLocalIDs}, 0.625, "does not know its placement group"},
		{"lookups in a huge table would get slower", func(db *database) {
			tracker(db, 40)
			db.run(1000, func() {
				task, project := db.newID(), db.Int64N(projects)
				db.store("task", task, project, 0)
				db.update("task", task)
				db.update("project", project)
			})
			db.sizes[db.table("task").ID] = status.Size{Objects: 1e9}
		}, nil, 0.25, "Nothing to gain"},
		{"a cycle of foreign keys", func(db *database) {
			commenting(db)
			project := db.table("project") // its first key leads to a task
			project.Columns = append(project.Columns, catalog.Column{Name: "first_task", Type: datum.Int8, NotNull: true})
			project.ForeignKeys = slices.Insert(project.ForeignKeys, 0, catalog.ForeignKey{OID: db.oid(), Columns: []int{2}, Parent: db.table("task").OID, ParentColumns: []int{0}})
			for id := range int64(projects) {
				db.rows[objectID(project.ID, id)] = []int64{id, id % 40, 10 * id}
			}
		}, trackerAdvice, 1, ""},
		{"a table of plans is replicated, and is not the root", func(db *database) {
			const plans = 6
			db.create("plan", 1, "id")
			db.create("tenant", 1, "id", "plan_id references plan")
			db.create("project", 1, "id", "tenant_id references tenant")
			for id := range int64(projects) {
				db.store("plan", id%plans)
				db.store("tenant", id, id%plans)
				db.store("project", id, id)
			}
			db.sizes[db.table("plan").ID] = status.Size{Objects: plans}
			db.run(1000, func() {
				tenant := db.Int64N(projects)
				db.update("tenant", tenant)
				db.read("plan", tenant%plans)
				db.update("project", tenant)
			})
		}, []string{"ALTER TABLE public.plan SET (placement = 'replicated');", groupTenant, followProject}, 1, ""},
		{"a table that grows is not replicated", func(db *database) {
			tracker(db, 40)
			for range 10 {
				db.run(100, func() { db.comment(insertComment) })
				db.run(1, func() { db.insert("INSERT INTO status DEFAULT VALUES", "status", db.newID()) })
			}
		}, nil, 0.01, "Nothing to gain"},
		{"a table that was filled before the workload is replicated", func(db *database) {
			tracker(db, 40)
			db.run(10, func() { db.insert("INSERT INTO status DEFAULT VALUES", "status", db.newID()) })
			db.run(1000, func() { db.comment(insertComment) })
		}, trackerAdvice, 1, "Writes to reference table"},
		{"a table near the row limit is not replicated", func(db *database) {
			commenting(db)
			db.sizes[db.table("status").ID] = status.Size{Objects: 150_000}
		}, nil, 0.01, "Nothing to gain"},
		{"the root is grouped even if it is not used", func(db *database) {
			tracker(db, 40)
			db.deferKeys()
			db.run(1000, func() {
				project := db.Int64N(projects)
				db.update("project", project)
				db.update("member", project)
			})
		}, []string{
			groupTenant, "ALTER TABLE public.member SET ('placement.group' = 'tenant_id', 'placement.group_name' = 'tenant');",
			"ALTER TABLE public.project SET ('placement.group' = 'tenant_id', 'placement.group_name' = 'tenant');",
		}, 1, ""},
		{"a deferrable primary key", func(db *database) {
			commenting(db)
			task := db.table("task")
			task.Indexes = []catalog.Index{{OID: db.oid(), Primary: true, Unique: true, Deferrable: true, Keys: []catalog.IndexKey{{Column: 0, Type: datum.Int8}}}}
		}, nil, 0.01, "Nothing to gain"},
		{"a single tenant is not the root", func(db *database) {
			tracker(db, 1)
			db.table("comment").ForeignKeys = db.table("comment").ForeignKeys[:1]
			db.run(1000, func() { db.comment(insertComment) })
		}, []string{replicateStatus, groupProject, followTask, followComment, commentLocalIDs}, 1, ""},
		{"users are not replicated", func(db *database) {
			tracker(db, 1)
			db.run(1000, func() { db.comment(insertComment) })
		}, nil, 0.01, "seem to grow with the users: member"},
		{"many cheap reads do not hide the writes", func(db *database) {
			tracker(db, 40)
			db.run(150, func() { db.comment(insertComment) })
			db.run(1850, func() { db.read("project", db.Int64N(projects)) })
		}, trackerAdvice, 1, ""},
		{"one placement group would take the load", func(db *database) {
			tracker(db, 1)
			db.run(1000, func() {
				db.update("project", db.Int64N(projects))
				db.update("member", db.Int64N(projects))
			})
		}, nil, 0.25, "most of the load on one partition"},
		{"two placement groups with the same home", func(db *database) {
			db.create("counter", 2, "shard", "n")
			shards := []int64{0, 1}
			for hashPartition(db.snap, objectID(0, shards[1]).Key()) != hashPartition(db.snap, objectID(0, 0).Key()) {
				shards[1]++
			}
			db.run(1000, func() {
				shard := shards[db.IntN(2)]
				db.update("counter", shard, db.Int64N(1000))
				db.update("counter", shard, db.Int64N(1000))
			})
		}, nil, 0.25, "Nothing to gain"},
		{"random transfers", func(db *database) {
			db.create("account", 1, "id")
			db.run(1000, func() {
				db.update("account", db.Int64N(1000))
				db.update("account", db.Int64N(1000))
			})
		}, nil, 0.25, "Nothing to gain"},
		{"random rows of related tables", func(db *database) {
			tracker(db, 40)
			db.run(1000, func() {
				db.update("project", db.Int64N(projects))
				task := db.Int64N(10 * projects)
				db.update("task", task)
				db.insert(insertComment, "comment", db.newID(), task, task/10)
			})
		}, nil, 0.01, "Nothing to gain"},
		{"a foreign key that often changes", func(db *database) {
			tracker(db, 40)
			db.run(1000, func() {
				project, task := db.Int64N(projects), db.table("task")
				db.update("task", 10*project)
				db.update("project", project)
				db.record(workload.Access{Table: task.ForeignKeys[0].Parent, ForeignKey: task.ForeignKeys[0].OID, ID: []byte(objectID(db.table("project").ID, project))})
			})
		}, nil, 0.25, "Nothing to gain"},
		{"random rows under two roots", func(db *database) {
			tracker(db, 2)
			db.run(1000, func() {
				db.update("project", db.Int64N(projects))
				db.update("task", db.Int64N(10*projects))
			})
		}, nil, 0.25, "Nothing to gain"},
		{"single rows", func(db *database) {
			tracker(db, 40)
			db.run(1000, func() { db.read("task", db.Int64N(10*projects)) })
		}, nil, 1, "Nothing to gain"},
		{"a table with a plugin", func(db *database) {
			commenting(db)
			db.table("task").Placement = catalog.Placement{Policy: "geo", IsPlugin: true}
		}, nil, 0.01, "keep their own placement policy or requirement: task"},
		{"a table with a requirement", func(db *database) {
			commenting(db)
			db.table("status").Rules.Require = map[string]string{"region": "eu"}
		}, nil, 0.01, "keep their own placement policy or requirement: status"},
		{"a large table is not replicated", func(db *database) {
			commenting(db)
			db.sizes[db.table("status").ID] = status.Size{Objects: 3, Bytes: 2 * maxReplicatedBytes}
		}, nil, 0.01, "Nothing to gain"},
		{"too few samples", func(db *database) {
			tracker(db, 40)
			db.run(minSamples-1, func() { db.comment(insertComment) })
		}, nil, -1, "Too few samples: 99"},
		{"samples of another database", func(db *database) {
			commenting(db)
			db.snap.Schemas = catalog.SchemaSet{}
		}, nil, -1, "Too few samples: 0"},
		{"samples of an earlier placement", func(db *database) {
			commenting(db)
			rewritten := *db.table("status")
			rewritten.ID, rewritten.Placement.Replicated = object.TableID(db.oid()), true
			db.snap.PutTable(&rewritten)
		}, nil, -1, "Too few samples: 0"},
	} {
		t.Run(c.name, func(t *testing.T) {
			db := newDatabase()
			c.record(db)
			advice := db.advise(t)
			var statements []string
			for _, change := range advice.Changes {
				statements = append(statements, change.Statement)
			}
			if !slices.Equal(statements, c.statements) {
				t.Errorf("the statements are\n%s\nwant\n%s", strings.Join(statements, "\n"), strings.Join(c.statements, "\n"))
			}
			if p := advice.Prediction; (p == nil) != (c.predicted < 0) || p != nil && math.Abs(p.Predicted.All.Share()-c.predicted) > 0.05 {
				t.Errorf("the prediction is %+v, want a share of %v", p, c.predicted)
			}
			if text := fmt.Sprint(advice.Summary, advice.Crossings, advice.Notes); !strings.Contains(text, c.mentions) {
				t.Errorf("%q is missing in %s", c.mentions, text)
			}
		})
	}
}

func TestDeferrableKeys(t *testing.T) {
	db := newDatabase()
	commenting(db)
	db.deferKeys()
	advice := db.advise(t)
	follows := slices.ContainsFunc(advice.Changes, func(c Change) bool { return c.Kind == Follow && c.Table.Name == "comment" })
	if !follows || len(advice.Prerequisites) > 0 || advice.Prediction.Predicted.All.Share() < 0.99 {
		t.Errorf("the advice is %+v", advice)
	}
}

// TestNullableKeys checks that a table follows a nullable key only if most of its rows have a parent.
func TestNullableKeys(t *testing.T) {
	for nullsInTen, want := range map[int64]bool{0: true, 1: true, 5: false} {
		db := newDatabase()
		tracker(db, 40)
		task := db.table("task")
		task.Columns[1].NotNull, task.ForeignKeys = false, task.ForeignKeys[:1]
		db.run(1000, func() {
			project := db.Int64N(projects)
			db.update("project", project)
			db.update("task", 10*project)
		})
		in := db.input()
		in.LookUp = func(ctx context.Context, t *catalog.Table, key []int, values [][]datum.Datum, columns []int) ([][]datum.Datum, error) {
			rows, err := db.lookUp(ctx, t, key, values, columns)
			for _, row := range rows {
				if t == task && row[0].Int()/10%10 < nullsInTen {
					row[slices.Index(columns, 1)] = datum.Null
				}
			}
			return rows, err
		}
		advice, err := Advise(t.Context(), in)
		if err != nil {
			t.Fatal(err)
		}
		follows := slices.ContainsFunc(advice.Changes, func(c Change) bool { return c.Kind == Follow && c.Table == task })
		if follows != want || strings.Contains(fmt.Sprint(advice.Crossings), "NULL in many rows") == want {
			t.Errorf("with %d NULLs in ten rows, the advice is %+v", nullsInTen, advice)
		}
	}
}

// A small database has too few rows to estimate the share of NULLs, but an empty parent table proves that all keys are NULL.
func TestKeyToEmptyTableIsNotFollowed(t *testing.T) {
	for parentRows, want := range map[int64]bool{0: false, projects: true} {
		db := newDatabase()
		tracker(db, 40)
		task := db.table("task")
		task.Columns[1].NotNull, task.ForeignKeys = false, task.ForeignKeys[:1]
		db.run(1000, func() {
			db.update("task", 10*db.Int64N(4))
			db.update("comment", db.Int64N(4))
		})
		in := db.input()
		in.Tenant = db.table("tenant")
		size := in.Sizes[db.table("project").ID]
		size.Objects = parentRows
		in.Sizes[db.table("project").ID] = size
		advice, err := Advise(t.Context(), in)
		if err != nil {
			t.Fatal(err)
		}
		if follows := slices.ContainsFunc(advice.Changes, func(c Change) bool { return c.Kind == Follow && c.Table == task }); follows != want {
			t.Errorf("with %d projects, tasks follow them: %v, want %v", parentRows, follows, want)
		}
	}
}

// TestChanceGivesNoAdvice uses few samples and few placement groups, so that many rows meet by chance.
func TestChanceGivesNoAdvice(t *testing.T) {
	for seed := range uint64(100) {
		db := newDatabase()
		db.Rand = rand.New(rand.NewPCG(seed, seed))
		db.create("counter", 2, "shard", "n")
		db.run(minSamples, func() {
			db.update("counter", db.Int64N(5), db.Int64N(1000))
			db.update("counter", db.Int64N(5), db.Int64N(1000))
		})
		if advice := db.advise(t); len(advice.Changes) > 0 {
			t.Errorf("seed %d: the advice is %+v", seed, advice)
		}
	}
}

// manyTables records transactions that each use a tenant and three of its 100 tables. Another 400 tables are unused.
func manyTables(db *database) {
	db.create("tenant", 1, "id")
	for i := range 500 {
		db.create(fmt.Sprint("t", i), 1, "id", "tenant_id references tenant")
	}
	db.run(maxSamples, func() {
		tenant := db.Int64N(100)
		db.update("tenant", tenant)
		for range 3 {
			table := fmt.Sprint("t", db.IntN(100))
			db.store(table, db.newID(), tenant)
			db.update(table, db.newID())
		}
	})
}

func TestManyTables(t *testing.T) {
	db := newDatabase()
	manyTables(db)
	if advice := db.advise(t); len(advice.Changes) != 101 || advice.Prediction.Predicted.All.Share() < 0.99 || db.lookUps > 2*101 {
		t.Errorf("%d statements and %d lookups for the prediction %+v", len(advice.Changes), db.lookUps, advice.Prediction)
	}
}

func BenchmarkAdvise(b *testing.B) {
	for name, record := range map[string]func(*database){"tracker": commenting, "warehouses": warehouses, "many tables": manyTables} {
		b.Run(name, func(b *testing.B) {
			db := newDatabase()
			record(db)
			for b.Loop() {
				if _, err := Advise(b.Context(), db.input()); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func TestFiguresAddUp(t *testing.T) {
	db := newDatabase()
	warehouses(db)
	advice := db.advise(t)
	total := advice.Prediction.Predicted.All.Share()
	for _, c := range advice.Crossings {
		total += c.Share
	}
	if math.Abs(total-1) > 1e-9 {
		t.Errorf("the predicted share and the crossings add up to %v", total)
	}
	if p := advice.Prediction; p.Predicted.Skew < 1 || p.Predicted.Skew > 1.5 || p.Current.All.Share() > 0.05 {
		t.Errorf("the prediction is %+v", p)
	}
	if got, want := advice.Changes[3].RewriteBytes, db.sizes[db.table("history").ID].Bytes; got != want {
		t.Errorf("history has %d bytes to rewrite, want %d", got, want)
	}
}

func TestWeights(t *testing.T) {
	db := newDatabase()
	commenting(db)
	db.run(1000, func() {
		db.sample().Weight = 3
		db.search("task", -1, 0)
	})
	if p := db.advise(t).Prediction; math.Abs(p.Predicted.All.Share()-0.25) > 0.05 {
		t.Errorf("the prediction is %+v, want a share of 0.25", p)
	}
}

func TestReadsAreBounded(t *testing.T) {
	db := newDatabase()
	tracker(db, 40)
	db.run(maxSamples, func() {
		for range 40 {
			db.update("task", db.Int64())
		}
	})
	if advice := db.advise(t); db.reads > maxRowReads || advice.Prediction == nil {
		t.Errorf("read %d rows for %+v", db.reads, advice)
	}
}

func TestErrors(t *testing.T) {
	db := newDatabase()
	commenting(db)
	failure := errors.New("failure")
	for name, change := range map[string]func(*Input, context.CancelCauseFunc){
		"memory": func(in *Input, _ context.CancelCauseFunc) { in.Reserve = func(int64) error { return failure } },
		"lookup": func(in *Input, _ context.CancelCauseFunc) {
			in.LookUp = func(context.Context, *catalog.Table, []int, [][]datum.Datum, []int) ([][]datum.Datum, error) {
				return nil, failure
			}
		},
		"cancellation before the lookups": func(_ *Input, cancel context.CancelCauseFunc) { cancel(failure) },
		"cancellation before the search": func(in *Input, cancel context.CancelCauseFunc) {
			in.Samples = in.Samples[:minSamples]
			in.Reserve = func(int64) error {
				cancel(failure)
				return nil
			}
		},
	} {
		ctx, cancel := context.WithCancelCause(t.Context())
		in := db.input()
		change(&in, cancel)
		if _, err := Advise(ctx, in); !errors.Is(err, failure) {
			t.Errorf("%s: the error is %v", name, err)
		}
		cancel(nil)
	}
}
