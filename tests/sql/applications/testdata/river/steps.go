package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
	"github.com/riverqueue/river/rivertype"
)

const numbers = "SELECT string_agg(args->>'n', ' ' ORDER BY (args->>'n')::int) FROM river_job"

// migrate migrates up, all the way down, and up again. The second time, the later migrations find a job in the table.
func migrate(c cluster) {
	migrator := func(node int) *rivermigrate.Migrator[pgx.Tx] {
		return must(rivermigrate.New(riverpgxv5.New(c.node(node)), nil))
	}
	all := len(migrator(0).AllVersions())
	equal(len(must(migrator(0).Migrate(ctx, rivermigrate.DirectionUp, nil)).Versions), all)
	equal(len(must(migrator(1).Migrate(ctx, rivermigrate.DirectionDown, &rivermigrate.MigrateOpts{TargetVersion: -1})).Versions), all)
	equal(c.value("SELECT count(*) FROM pg_class WHERE relname LIKE 'river%'"), "0")
	must(migrator(2).Migrate(ctx, rivermigrate.DirectionUp, &rivermigrate.MigrateOpts{TargetVersion: 2}))
	c.exec("INSERT INTO river_job (kind, max_attempts) VALUES ('task', 1)")
	must(migrator(2).Migrate(ctx, rivermigrate.DirectionUp, nil))
	equal(must(migrator(0).Validate(ctx, nil)).OK, true)
	equal(c.value("SELECT (args, tags, state) FROM river_job"), "({},{},available)")
}

// insert inserts jobs singly, in transactions, in a batch and with COPY.
func insert(c cluster) {
	queue := c.inserter(0)
	job := must(queue.Insert(ctx, task{1}, &river.InsertOpts{Priority: 2, Tags: []string{"red", "blue"}})).Job
	equal(job.Tags, []string{"red", "blue"})
	equal(must(c.inserter(1).JobGet(ctx, job.ID)), job)

	tx := must(c.node(1).Begin(ctx))
	must(queue.InsertTx(ctx, tx, task{99}, nil))
	check(tx.Rollback(ctx))
	tx = must(c.node(1).Begin(ctx))
	must(queue.InsertTx(ctx, tx, task{2}, nil))
	equal(must(queue.InsertManyFastTx(ctx, tx, tasks(3, 4, nil))), 2)
	equal(c.value(numbers), "1")
	check(tx.Commit(ctx))

	for i, result := range must(queue.InsertMany(ctx, tasks(5, 7, nil))) {
		equal(string(result.Job.EncodedArgs), fmt.Sprintf(`{"n": %d}`, 5+i))
	}
	equal(must(queue.InsertManyFast(ctx, tasks(8, 9, nil))), 2)
	equal(c.value(numbers), "1 2 3 4 5 6 7 8 9")
}

// insertUnique inserts the same unique jobs concurrently. A job can be inserted again after it has been cancelled.
func insertUnique(c cluster) {
	unique := &river.InsertOpts{UniqueOpts: river.UniqueOpts{ByArgs: true}}
	var inserted atomic.Int32
	var inserters sync.WaitGroup
	for node := range 3 {
		inserters.Go(func() {
			for n := range 5 {
				if !must(c.inserter(node).Insert(ctx, task{n}, unique)).UniqueSkippedAsDuplicate {
					inserted.Add(1)
				}
			}
		})
	}
	inserters.Wait()
	equal(inserted.Load(), 5)

	queue := c.inserter(0)
	results := must(queue.InsertMany(ctx, tasks(4, 5, unique)))
	equal([]bool{results[0].UniqueSkippedAsDuplicate, results[1].UniqueSkippedAsDuplicate}, []bool{true, false})
	equal(must(queue.JobCancel(ctx, results[0].Job.ID)).State, rivertype.JobStateCancelled)
	equal(must(queue.Insert(ctx, task{4}, unique)).UniqueSkippedAsDuplicate, false)
	equal(c.value(numbers), "0 1 2 3 4 4 5")
}

// workOnce has three clients compete for jobs. Half of the jobs complete in a transaction of their own.
func workOnce(c cluster) {
	const jobs = 120
	c.exec("CREATE TABLE receipt (n int PRIMARY KEY)")
	var runs [jobs]atomic.Int32
	var idle sync.WaitGroup // no job ends before every client has one
	idle.Add(3)
	var clients []*client
	for node := range 3 {
		busy := sync.OnceFunc(idle.Done)
		clients = append(clients, c.start(node, river.Config{}, func(ctx context.Context, job *river.Job[task]) error {
			busy()
			idle.Wait()
			runs[job.Args.N].Add(1)
			if job.Args.N%2 == 0 {
				return river.RecordOutput(ctx, job.Args.N)
			}
			return pgx.BeginFunc(ctx, c.node(node), func(tx pgx.Tx) error {
				must(tx.Exec(ctx, "INSERT INTO receipt VALUES ($1)", job.Args.N))
				_, err := river.JobCompleteTx[*riverpgxv5.Driver](ctx, tx, job)
				return err
			})
		}))
	}
	must(c.inserter(0).InsertManyFast(ctx, tasks(0, jobs-1, nil)))
	c.await("0", "SELECT count(*) FROM river_job WHERE state <> 'completed'")
	stop(clients...)
	for n := range runs {
		equal(runs[n].Load(), 1)
	}
	equal(c.value("SELECT (max(attempt), count(DISTINCT attempted_by), count(metadata->'output')) FROM river_job"), "(1,3,60)")
	equal(c.value("SELECT count(*) FROM receipt"), "60")
}

// wakeUp inserts jobs for a client that does not poll, so only a notification makes it fetch them.
func wakeUp(c cluster) {
	defer stop(c.start(0, river.Config{FetchPollInterval: time.Hour}, succeed))
	for node := range 3 {
		c.awaitState(must(c.inserter(node).Insert(ctx, task{node}, nil)).Job.ID, rivertype.JobStateCompleted)
	}
}

// cancelRunning cancels a job that runs on another node.
func cancelRunning(c cluster) {
	running := make(chan struct{})
	defer stop(c.start(1, river.Config{}, func(ctx context.Context, _ *river.Job[task]) error {
		close(running)
		<-ctx.Done()
		return ctx.Err()
	}))
	id := must(c.inserter(0).Insert(ctx, task{}, nil)).Job.ID
	<-running
	_, err := c.inserter(0).JobDelete(ctx, id)
	equal(errors.Is(err, rivertype.ErrJobRunning), true)
	equal(must(c.inserter(2).JobCancel(ctx, id)).State, rivertype.JobStateRunning)
	c.awaitState(id, rivertype.JobStateCancelled)
}

// pause pauses and resumes a queue from another node.
func pause(c cluster) {
	worker, queue := c.start(1, river.Config{}, succeed), c.inserter(0)
	defer stop(worker)
	events, unsubscribe := worker.Subscribe(river.EventKindQueuePaused, river.EventKindQueueResumed, river.EventKindJobCompleted)
	defer unsubscribe()
	check(queue.QueuePause(ctx, river.QueueDefault, nil))
	equal((<-events).Kind, river.EventKindQueuePaused)
	must(queue.Insert(ctx, task{}, nil))
	must(queue.QueueUpdate(ctx, river.QueueDefault, &river.QueueUpdateParams{Metadata: []byte(`{"team": "a"}`)}))
	listed := must(queue.QueueList(ctx, river.NewQueueListParams())).Queues[0]
	equal(listed.PausedAt != nil, true)
	equal(string(listed.Metadata), `{"team": "a"}`)
	check(queue.QueueResume(ctx, "*", nil))
	equal((<-events).Kind, river.EventKindQueueResumed)
	equal((<-events).Kind, river.EventKindJobCompleted)
}

// elect stops the leader until no client is left. Each new leader inserts a periodic job that names it.
func elect(c cluster) {
	clients := make(map[string]*client)
	for node := range 3 {
		periodic := river.NewPeriodicJob(river.PeriodicInterval(time.Hour),
			func() (river.JobArgs, *river.InsertOpts) { return task{node}, nil }, &river.PeriodicJobOpts{RunOnStart: true})
		started := c.start(node, river.Config{PeriodicJobs: []*river.PeriodicJob{periodic}}, succeed)
		clients[started.ID()] = started
	}
	for len(clients) > 0 {
		leader := c.value("SELECT leader_id FROM river_leader")
		if clients[leader] == nil {
			time.Sleep(20 * time.Millisecond)
			continue
		}
		c.await("true", "SELECT count(*) > 0 FROM river_job WHERE state = 'completed' AND 'client' || (args->>'n') = $1", leader)
		stop(clients[leader])
		delete(clients, leader)
	}
}

// retrySoon replaces River's exponential backoff.
type retrySoon struct{}

func (retrySoon) NextRetry(*rivertype.JobRow) time.Time {
	return time.Now().Add(100 * time.Millisecond)
}

// retry runs jobs that fail, snooze and cancel themselves, and then retries a discarded job by hand.
func retry(c cluster) {
	const flaky, broken, snoozing, cancelling = 1, 2, 3, 4
	var snoozed atomic.Bool
	defer stop(c.start(1, river.Config{RetryPolicy: retrySoon{}}, func(_ context.Context, job *river.Job[task]) error {
		switch n := job.Args.N; {
		case n == flaky && job.Attempt == 1, n == broken && job.Attempt <= 2:
			return fmt.Errorf("attempt %d", job.Attempt)
		case n == snoozing && !snoozed.Swap(true):
			return river.JobSnooze(time.Millisecond)
		case n == cancelling:
			return river.JobCancel(errors.New("pointless"))
		}
		return nil
	}))
	queue := c.inserter(0)
	results := must(queue.InsertMany(ctx, tasks(flaky, cancelling, &river.InsertOpts{MaxAttempts: 2})))
	const outcomes = "SELECT string_agg(concat_ws(' ', state, attempt, cardinality(errors)), ', ' ORDER BY args->>'n') FROM river_job"
	c.await("completed 2 1, discarded 2 2, completed 1, cancelled 1 1", outcomes)
	equal(must(queue.JobRetry(ctx, results[1].Job.ID)).Errors[1].Error, "attempt 2")
	c.await("completed 2 1, completed 3 2, completed 1, cancelled 1 1", outcomes)
}

// maintain has the leader schedule, rescue and delete jobs, and insert periodic ones. It then rebuilds the indexes, as the leader
// does every night.
func maintain(c cluster) {
	queue := c.inserter(0)
	due := must(queue.Insert(ctx, task{1}, &river.InsertOpts{
		ScheduledAt: time.Now().Add(200 * time.Millisecond), UniqueOpts: river.UniqueOpts{ByArgs: true},
	})).Job
	equal(due.State, rivertype.JobStateScheduled)
	later := must(queue.Insert(ctx, task{2}, &river.InsertOpts{ScheduledAt: time.Now().Add(time.Hour)})).Job
	stuck := must(queue.Insert(ctx, task{3}, nil)).Job
	c.exec("UPDATE river_job SET state = 'running', attempt = 1, attempted_at = now() - interval '1 day' WHERE id = $1", stuck.ID)
	old := must(queue.Insert(ctx, task{4}, nil)).Job
	c.exec("UPDATE river_job SET state = 'completed', finalized_at = now() - interval '1 week' WHERE id = $1", old.ID)

	periodic := river.NewPeriodicJob(river.PeriodicInterval(200*time.Millisecond),
		func() (river.JobArgs, *river.InsertOpts) { return task{5}, nil }, nil)
	defer stop(c.start(1, river.Config{PeriodicJobs: []*river.PeriodicJob{periodic}}, succeed))
	c.awaitState(due.ID, rivertype.JobStateCompleted)
	c.await("1", "SELECT metadata->>'river:rescue_count' FROM river_job WHERE id = $1", stuck.ID)
	c.awaitState(old.ID, "")
	c.await("true", "SELECT count(*) >= 2 FROM river_job WHERE state = 'completed' AND args->>'n' = '5'")
	equal(must(queue.JobGet(ctx, later.ID)).State, rivertype.JobStateScheduled)

	executor := queue.Driver().GetExecutor()
	indexes := river.ReindexerIndexNamesDefault()
	exists := must(executor.IndexesExist(ctx, &riverdriver.IndexesExistParams{IndexNames: indexes}))
	for _, index := range indexes {
		equal(exists[index], true)
		check(executor.IndexReindex(ctx, &riverdriver.IndexReindexParams{Index: index}))
		equal(len(must(executor.IndexReindexArtifacts(ctx, &riverdriver.IndexReindexArtifactsParams{Index: index}))), 0)
	}
}

// list lists jobs by page and with filters, and deletes them.
func list(c cluster) {
	queue := c.inserter(1)
	must(queue.InsertMany(ctx, tasks(1, 3, &river.InsertOpts{Queue: "mail", Tags: []string{"red", "blue"}})))
	must(queue.InsertMany(ctx, tasks(4, 5, &river.InsertOpts{Priority: 3, Metadata: []byte(`{"tenant": 7}`)})))
	expect := func(params *river.JobListParams, want ...int) *river.JobListResult {
		result := must(queue.JobList(ctx, params))
		equal(len(result.Jobs), len(want))
		for i, job := range result.Jobs {
			equal(string(job.EncodedArgs), fmt.Sprintf(`{"n": %d}`, want[i]))
		}
		return result
	}
	all := river.NewJobListParams()
	page := expect(all.First(2), 1, 2)
	expect(all.First(2).After(page.LastCursor), 3, 4)
	latest := all.States(rivertype.JobStateAvailable).OrderBy(river.JobListOrderByTime, river.SortOrderDesc).First(3)
	expect(latest.After(expect(latest, 5, 4, 3).LastCursor), 2, 1)
	expect(all.Queues("mail").Kinds("task"), 1, 2, 3)
	expect(all.TagsAll("red", "blue"), 1, 2, 3)
	expect(all.Metadata(`{"tenant": 7}`).Priorities(3), 4, 5)
	expect(all.Where("args @> @part", river.NamedArgs{"part": `{"n": 2}`}), 2)

	must(queue.JobDelete(ctx, page.Jobs[0].ID))
	equal(len(must(queue.JobDeleteMany(ctx, river.NewJobDeleteManyParams().Queues("mail"))).Jobs), 2)
	expect(all, 4, 5)
}
