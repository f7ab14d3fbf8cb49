//go:build integration

package applications

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// writer is an application that writes while its database is migrated.
type writer interface {
	// install creates the application's tables.
	install(t *testing.T, url string)
	// start makes the application write, and keep trying after failures, until stop is called.
	start(t *testing.T, url string) (stop func())
	// growingTable returns a table that gets more rows as the application writes.
	growingTable() string
	// verify checks the application's data while it does not write.
	verify(t *testing.T, url string)
}

// TestMigration tells the story of docs/guides/migrating.md, while the command and both servers are killed.
func TestMigration(t *testing.T) {
	postgres := harness.StartLogicalPostgres(t)
	cluster := harness.Start(t, 3)
	var hosts []string
	for _, n := range cluster.Nodes {
		hosts = append(hosts, n.SQL)
	}
	url := func(user, host, database string) string {
		return fmt.Sprintf("postgres://%s@%s/%s?sslmode=disable", user, host, database)
	}
	for _, app := range []struct {
		name, program string
		writer
	}{{"miniflux", minifluxProgram, &feedReader{}}, {"pgbench", "pgbench", bank{}}} {
		t.Run(app.name, func(t *testing.T) {
			if _, err := exec.LookPath(app.program); err != nil {
				t.Skipf("%s is not installed", app.program)
			}
			psql(t, url("postgres", postgres.Address, "postgres"), fmt.Sprintf("CREATE USER %[1]s; CREATE DATABASE %[1]s OWNER %[1]s", app.name))
			psql(t, url("postgres", hosts[0], "postgres"), "CREATE DATABASE "+app.name)
			onPostgres, onSSMR := url(app.name, postgres.Address, app.name), url(app.name, hosts[2], app.name)
			migration := harness.Migration{T: t, Source: url("postgres", postgres.Address, app.name), Target: url("postgres", strings.Join(hosts, ","), app.name)}
			// grows waits until a database has received more rows.
			grows := func(url string) {
				t.Helper()
				var first string
				poll.NoError(t, "more rows arrive", func() error {
					out, err := exec.Command("psql", "-XAtc", "SELECT count(*) FROM "+app.growingTable(), url).CombinedOutput()
					if err == nil && first == "" {
						first = string(out)
					}
					if err != nil || string(out) == first {
						return fmt.Errorf("%v: %s", err, out)
					}
					return nil
				})
			}
			// restart kills the given nodes, and starts them again.
			restart := func(nodes ...*harness.Node) {
				for _, n := range nodes {
					n.Kill()
				}
				for _, n := range nodes {
					n.Start()
				}
			}

			app.install(t, onPostgres)
			stop := app.start(t, onPostgres)
			grows(onPostgres)
			contains(t, migration.Run(0, "check"), "ready to migrate")

			// The schema and the rows are copied. Each failure follows the end of a step, and so hits the next one.
			job := migration.Start("run")
			reaches := func(pattern string) {
				t.Helper()
				poll.NoError(t, "migrate run prints "+pattern, func() error {
					if output := job.Log(100); !regexp.MustCompile(pattern + "|following").MatchString(output) {
						return errors.New(output)
					}
					return nil
				})
			}
			reaches("ready to migrate")
			job.Kill()
			job = migration.Start("run")
			reaches("created the tables|copied")
			postgres.Crash()
			reaches("copied")
			restart(cluster.Nodes[0])
			reaches("following")

			// Changes are applied.
			grows(migration.Target)
			restart(job)
			grows(migration.Target)
			postgres.Crash()
			grows(onPostgres)
			restart(cluster.Nodes...)
			for _, n := range cluster.Nodes {
				n.WaitReady(time.Minute)
			}
			grows(migration.Target)

			// The application is still writing when the cutover begins.
			contains(t, migration.Run(0, "cutover", "--yes", "--fail-back", "--trust-owners"), "are equal", "the cutover is complete")
			if code := job.WaitExit(time.Minute); code != 0 {
				t.Errorf("migrate run exited with %d", code)
			}
			t.Logf("output of migrate run:\n%s", job.Log(100))
			stop()
			app.verify(t, onSSMR)
			stop = app.start(t, onSSMR)
			grows(onSSMR)
			stop()
			app.verify(t, onSSMR)

			t.Run("go back", func(t *testing.T) {
				migration.T = t
				stop := app.start(t, onSSMR)
				restart(cluster.Nodes[0]) // the subscription connects to this node first
				cluster.Nodes[0].WaitReady(time.Minute)
				grows(migration.Source)
				contains(t, migration.Run(0, "failback", "--yes"), "are equal", "the fail-back is complete")
				stop()
				app.verify(t, onPostgres)
				stop = app.start(t, onPostgres)
				grows(onPostgres)
				stop()
				app.verify(t, onPostgres)
				if left := psql(t, migration.Target, "SELECT slot_name FROM pg_replication_slots UNION ALL SELECT pubname FROM pg_publication"); left != "" {
					t.Errorf("ssmr still has a slot or a publication: %s", left)
				}
			})
		})
	}
}

func psql(t *testing.T, url, script string) string {
	t.Helper()
	return strings.TrimSpace(run(t, script, "psql", "-XAtq", "-v", "ON_ERROR_STOP=1", url))
}

// repeat calls work with short pauses until stop is called or the test ends.
func repeat(t *testing.T, work func()) (stop func()) {
	var stopped atomic.Bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		for !stopped.Load() && backoff.Sleep(t.Context(), 50*time.Millisecond) {
			work()
		}
	}()
	stop = func() {
		stopped.Store(true)
		<-done
	}
	t.Cleanup(stop)
	return stop
}

// bank is pgbench with its built-in transaction.
type bank struct{}

func (bank) install(t *testing.T, url string) {
	run(t, "", "pgbench", "--initialize", "--quiet", "--foreign-keys", url)
	psql(t, url, "ALTER TABLE pgbench_history REPLICA IDENTITY FULL")
}

func (bank) start(t *testing.T, url string) func() {
	return repeat(t, func() {
		_ = exec.CommandContext(t.Context(), "pgbench", "--no-vacuum", "--client=8", "--rate=200", "--time=1", url).Run()
	})
}

func (bank) growingTable() string { return "pgbench_history" }

func (bank) verify(t *testing.T, url string) {
	totals := psql(t, url, `SELECT sum(abalance) FROM pgbench_accounts UNION SELECT sum(tbalance) FROM pgbench_tellers
		UNION SELECT sum(bbalance) FROM pgbench_branches UNION SELECT sum(delta) FROM pgbench_history`)
	if len(strings.Fields(totals)) != 1 {
		t.Errorf("the totals of accounts, tellers, branches and history differ:\n%s", totals)
	}
}

// feedReader is Miniflux. It keeps refreshing a feed that has a new article each time, and marks the articles as read.
type feedReader struct {
	feedPath  string
	published atomic.Int32
	// acknowledged lists the articles whose refresh has succeeded.
	acknowledged []int32
}

// serve starts Miniflux, and returns the URL of its API.
func (*feedReader) serve(t *testing.T, url string) (api string, stop func()) {
	address, server := harness.FreePorts(t, 1)[0], exec.Command(minifluxProgram)
	server.Env = append(os.Environ(), "DATABASE_URL="+url, "FETCHER_ALLOW_PRIVATE_NETWORKS=1", "DISABLE_SCHEDULER_SERVICE=1", "LISTEN_ADDR="+address,
		"RUN_MIGRATIONS=1", "CREATE_ADMIN=1", "ADMIN_USERNAME=admin", "ADMIN_PASSWORD=correct-horse")
	startWebServer(t, address, server)
	return "http://admin:correct-horse@" + address + "/v1", func() { _ = server.Process.Kill() }
}

func (f *feedReader) install(t *testing.T, url string) {
	feed := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The text is large enough for TOAST, so the change that marks an article as read omits it.
		n := f.published.Load()
		var text strings.Builder
		for i := range int32(2000) {
			fmt.Fprintf(&text, "%x ", uint32(n+i)*2654435761)
		}
		fmt.Fprintf(w, `<rss version="2.0"><channel><title>News</title><link>http://%[1]s/</link>
			<item><title>%[2]d</title><link>http://%[1]s/%[2]d</link><description>Gardens %[3]s</description></item></channel></rss>`, r.Host, n, &text)
	}))
	t.Cleanup(feed.Close)
	api, stop := f.serve(t, url)
	defer stop()
	psql(t, url, "ALTER TABLE schema_version REPLICA IDENTITY FULL")
	id := jsonResponse{t, fetch(t, http.DefaultClient, "POST", api+"/feeds", "application/json", fmt.Sprintf(`{"feed_url": %q}`, feed.URL))}.get("feed_id")
	f.feedPath = "/feeds/" + id
}

func (f *feedReader) start(t *testing.T, url string) func() {
	api, stopServer := f.serve(t, url)
	put := func(path string) bool {
		request, _ := http.NewRequestWithContext(t.Context(), "PUT", api+f.feedPath+path, nil)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		_, _ = io.Copy(io.Discard, response.Body)
		return response.StatusCode < 300
	}
	stopRequests := repeat(t, func() {
		if n := f.published.Add(1); put("/refresh") {
			f.acknowledged = append(f.acknowledged, n)
		}
		put("/mark-all-as-read")
	})
	return func() {
		stopRequests()
		stopServer()
	}
}

func (*feedReader) growingTable() string { return "entries" }

// verify checks that a search finds each acknowledged article once.
func (f *feedReader) verify(t *testing.T, url string) {
	api, stop := f.serve(t, url)
	defer stop()
	found := make(map[string]int)
	for offset := 0; ; offset += 500 {
		titles := jsonResponse{t, fetch(t, http.DefaultClient, "GET", fmt.Sprintf("%s/entries?search=garden&order=id&limit=500&offset=%d", api, offset), "", "")}.get("entries.title")
		if titles == "" {
			break
		}
		for title := range strings.SplitSeq(titles, ",") {
			found[title]++
		}
	}
	if len(f.acknowledged) == 0 {
		t.Error("no refresh has succeeded")
	}
	for _, n := range f.acknowledged {
		if times := found[fmt.Sprint(n)]; times != 1 {
			t.Errorf("article %d was found %d times, want once", n, times)
		}
	}
}
