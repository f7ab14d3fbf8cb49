//go:build integration

package applications

import (
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// minifluxProgram is the name that "go install" gives Miniflux.
const minifluxProgram = "miniflux.app"

const minifluxPassword = "correct-horse"

// articles are the items of the feed that Miniflux subscribes to. They were published on consecutive days. Three of
// them mention gardens: in the title, twice in the text, and once in the text.
var articles = []struct{ title, text, extra string }{
	{"Gardening", "Sow the beans in May.", "<category>outdoors</category><category>food</category>"},
	{"Tomatoes", "A garden needs water, and dry gardens need more.", "<category>food</category>"},
	{"Podcast", "We talk about running shoes.", `<enclosure url="http://example.org/1.mp3" type="audio/mpeg" length="1000"/>`},
	{"Birds", "A robin runs through the garden.", "<category>outdoors</category>"},
	{"Weather", "It is raining in Zürich.", ""},
	{"Trains", "The night train is late.", ""},
}

// serveFeed serves an RSS feed of as many articles as published says, and its icon. It returns the feed's URL.
func serveFeed(t *testing.T, published *atomic.Int32) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/icon.svg" {
			w.Header().Set("Content-Type", "image/svg+xml")
			_, _ = fmt.Fprint(w, `<svg xmlns="http://www.w3.org/2000/svg"/>`)
			return
		}
		var items strings.Builder
		for i := range int(published.Load()) {
			a := articles[i%len(articles)]
			fmt.Fprintf(&items, `<item><title>%s</title><link>http://%s/%d</link><pubDate>2024-03-%02dT12:00:00Z</pubDate>
				<description>%s</description>%s</item>`, a.title, r.Host, i, i%31+1, a.text, a.extra)
		}
		_, _ = fmt.Fprintf(w, `<rss version="2.0"><channel><title>News</title><link>http://%[1]s/</link>
			<image><url>http://%[1]s/icon.svg</url></image>%[2]s</channel></rss>`, r.Host, items.String())
	}))
	t.Cleanup(server.Close)
	return server.URL + "/feed"
}

func minifluxEnvironment(databaseURL string) []string {
	return []string{"DATABASE_URL=" + databaseURL, "FETCHER_ALLOW_PRIVATE_NETWORKS=1", "DISABLE_SCHEDULER_SERVICE=1"}
}

// checkMinifluxLog returns the log, which must have no errors. Miniflux only logs the failures of many statements.
func checkMinifluxLog(t *testing.T, log string) string {
	t.Helper()
	if strings.Contains(log, "level=ERROR") || strings.Contains(log, "pq: ") {
		t.Errorf("Miniflux logged an error:\n%s", log)
	}
	return log
}

// startMiniflux starts a server with the user admin, and checks its log when the test ends.
func startMiniflux(t *testing.T, databaseURL, address string) {
	server := exec.Command(minifluxProgram)
	server.Env = append(append(os.Environ(), minifluxEnvironment(databaseURL)...),
		"LISTEN_ADDR="+address, "RUN_MIGRATIONS=1", "CREATE_ADMIN=1", "ADMIN_USERNAME=admin", "ADMIN_PASSWORD="+minifluxPassword)
	output := startWebServer(t, address, server)
	t.Cleanup(func() { checkMinifluxLog(t, output()) })
}

// useMiniflux runs the migrations of the Miniflux feed reader, and then reads a feed through two of its servers.
func useMiniflux(t *testing.T, db database) {
	command := func(node int, args ...string) string {
		t.Helper()
		return checkMinifluxLog(t, run(t, "", "env", append(append(minifluxEnvironment(db.node(node)), minifluxProgram), args...)...))
	}
	contains(t, command(2, "-migrate"), "current_version=0")
	addresses := harness.FreePorts(t, 2)
	for node, address := range addresses {
		startMiniflux(t, db.node(node), address)
	}
	// Requests alternate between the servers.
	requests := 0
	as := func(user string) func(method, path, body string) jsonResponse {
		return func(method, path, body string) jsonResponse {
			t.Helper()
			requests++
			target := fmt.Sprintf("http://%s:%s@%s/v1%s", user, minifluxPassword, addresses[requests%len(addresses)], path)
			return jsonResponse{t, fetch(t, http.DefaultClient, method, target, "application/json", body)}
		}
	}
	admin, ada := as("admin"), as("ada")
	list := func(query, titles string) jsonResponse {
		t.Helper()
		return ada("GET", "/entries?"+query, "").expect("entries.title", titles)
	}
	conn, err := pgx.ConnectConfig(harness.StepContext(t), db.ConnConfig)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close(harness.StepContext(t)) }()

	// Users, categories and subscriptions.
	user := admin("POST", "/users", fmt.Sprintf(`{"username": "Ada", "password": %q}`, minifluxPassword)).expect("username", "ada").get("id")
	ada("PUT", "/users/"+user, `{"timezone": "Europe/Zurich"}`).expect("timezone", "Europe/Zurich")
	admin("GET", "/users", "").expect("username", "ada,admin")
	ada("POST", "/api-keys", `{"description": "phone"}`)
	ada("GET", "/api-keys", "").expect("description", "phone")
	category := ada("POST", "/categories", `{"title": "Hobies"}`).get("id")
	ada("PUT", "/categories/"+category, `{"title": "Hobbies"}`)
	var published atomic.Int32
	published.Store(4)
	feedURL := serveFeed(t, &published)
	feed := ada("POST", "/feeds", fmt.Sprintf(`{"feed_url": %q, "category_id": %s}`, feedURL, category)).get("feed_id")
	adminFeed := admin("POST", "/feeds", fmt.Sprintf(`{"feed_url": %q}`, feedURL)).get("feed_id")
	ada("GET", "/feeds", "").expect("title", "News").expect("category.title", "Hobbies")
	ada("GET", "/feeds/"+feed+"/icon", "").expect("mime_type", "image/svg+xml")
	contains(t, ada("GET", "/export", "").text, feedURL)
	db.lose()

	// Refreshing, on request and in a batch.
	published.Store(5)
	ada("PUT", "/feeds/"+feed+"/refresh", "")
	list("direction=desc&limit=2", "Weather,Birds").expect("total", "5")
	published.Store(6)
	command(0, "-reset-feed-next-check-at")
	contains(t, command(1, "-refresh-feeds"), "nb_feeds=2")
	ids := strings.Split(list("direction=asc", "Gardening,Tomatoes,Podcast,Birds,Weather,Trains").get("entries.id"), ",")
	if t.Failed() {
		t.FailNow()
	}
	list("direction=asc&limit=2&offset=3", "Birds,Weather").expect("total", "6").
		expect("entries.published_at", "2024-03-04T13:00:00+01:00,2024-03-05T13:00:00+01:00")
	list("order=title&direction=asc&limit=3&category_id="+category, "Birds,Gardening,Podcast")
	list("direction=asc&published_after=1709600000", "Weather,Trains")
	list("tags=outdoors&tags=food", "Gardening")

	// Search. All entries have the same status, so they are sorted by rank.
	for query, titles := range map[string]string{
		"gardens": "Gardening,Tomatoes,Birds", "garden -water -beans": "Birds", `"running shoe"`: "Podcast", `"shoe running"`: "",
		"zürich or train": "Trains,Weather", "the": "",
	} {
		list("order=status&search="+url.QueryEscape(query), titles)
	}
	ada("PUT", "/entries/"+ids[5], `{"content": "The ferry is late."}`)
	list("search=ferries", "Trains")
	list("search=night", "")

	// Status, counters and enclosures.
	ada("PUT", "/entries", fmt.Sprintf(`{"entry_ids": [%s, %s], "status": "read"}`, ids[0], ids[1]))
	ada("PUT", "/entries/"+ids[1]+"/star", "")
	list("status=read&direction=asc", "Gardening,Tomatoes")
	list("starred=true", "Tomatoes")
	ada("GET", "/feeds/counters", "").expect("reads."+feed, "2").expect("unreads."+feed, "4")
	ada("GET", "/categories?counts=true", "").expect("title", "Hobbies,All").expect("feed_count", "1,0").expect("total_unread", "4,0")
	enclosure := ada("GET", "/entries/"+ids[2], "").expect("enclosures.url", "http://example.org/1.mp3").get("enclosures.id")
	ada("PUT", "/enclosures/"+enclosure, `{"media_progression": 42}`)
	ada("PUT", "/feeds/"+feed+"/refresh?force=true", "")
	ada("GET", "/enclosures/"+enclosure, "").expect("media_progression", "42")

	// The web interface. An entry's page links to its neighbors, which are found with window functions.
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	browser := &http.Client{Jar: jar}
	page := func(path string) string {
		t.Helper()
		return fetch(t, browser, "GET", "http://"+addresses[0]+path, "", "")
	}
	csrf := regexp.MustCompile(`name="csrf" value="([^"]+)"`).FindStringSubmatch(page("/"))
	if csrf == nil {
		t.Fatal("the login form has no token")
	}
	form := url.Values{"csrf": {csrf[1]}, "username": {"ada"}, "password": {minifluxPassword}}
	contains(t, fetch(t, browser, "POST", "http://"+addresses[1]+"/login", "application/x-www-form-urlencoded", form.Encode()), "Weather")
	contains(t, page("/search?q=garden"), "Gardening", "Tomatoes", "Birds")
	contains(t, page("/search/entry/"+ids[1]+"?q=garden"), "dry gardens", `title="Gardening"`, `title="Birds"`)
	contains(t, page("/history"), "Gardening")
	contains(t, page("/feeds"), "News")
	contains(t, page("/tags/outdoors/entries/all"), "Birds")

	// The cleanup removes old read entries unless they are starred, and a refresh does not bring them back.
	harness.MustExec(t, conn, "UPDATE entries SET created_at = created_at - interval '100 days'")
	contains(t, command(1, "-run-cleanup-tasks"), "read_entries_archived=1", "unread_entries_archived=0")
	ada("PUT", "/feeds/"+feed+"/refresh", "")
	list("direction=asc", "Tomatoes,Podcast,Birds,Weather,Trains")
	ada("PUT", "/categories/"+category+"/mark-all-as-read", "")
	list("status=unread", "")
	ada("PUT", "/flush-history", "")
	poll.Until(t, "the history is flushed", func() bool { return ada("GET", "/entries", "").get("entries.title") == "Tomatoes" })

	// Deletions cascade.
	admin("GET", "/entries?status=unread&limit=1", "").expect("total", "6")
	admin("DELETE", "/feeds/"+adminFeed, "")
	admin("GET", "/entries", "").expect("total", "0")
	admin("DELETE", "/users/"+user, "")
	poll.Until(t, "the user is deleted", func() bool { return admin("GET", "/users", "").get("username") == "admin" })
	contains(t, command(0, "-run-cleanup-tasks"), "orphan_icons_removed=1")
	for _, table := range []string{"feeds", "entries", "enclosures", "entry_tombstones", "api_keys"} {
		var rows int
		if err := conn.QueryRow(harness.StepContext(t), "SELECT count(*) FROM "+table).Scan(&rows); err != nil || rows != 0 {
			t.Errorf("%s has %d rows, want none: %v", table, rows, err)
		}
	}
}
