package main

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

const (
	minifluxProgram  = "miniflux.app"
	minifluxPassword = "capacity"
	articlesPerFeed  = 20
)

// miniflux runs one Miniflux server for each gateway, outside the quotas. A tenant is a user with one feed.
type miniflux struct {
	client    *http.Client
	addresses []string // by gateway
	users     []minifluxUser
}

type minifluxUser struct {
	token   string
	entries []struct{ ID int64 }
}

func installMiniflux(c *cluster, tenants, connections int) application {
	m := &miniflux{
		client:    &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: connections}},
		addresses: harness.FreePorts(c.r, len(c.gateways)),
	}
	for i, gateway := range c.gateways {
		server := exec.Command(minifluxProgram)
		server.Env = append(os.Environ(), "DATABASE_URL="+dsn(gateway), "LISTEN_ADDR="+m.addresses[i], "RUN_MIGRATIONS=1", "CREATE_ADMIN=1",
			"ADMIN_USERNAME=admin", "ADMIN_PASSWORD="+minifluxPassword, "FETCHER_ALLOW_PRIVATE_NETWORKS=1", "DISABLE_SCHEDULER_SERVICE=1",
			fmt.Sprint("DATABASE_MAX_CONNS=", connections), fmt.Sprint("DATABASE_MIN_CONNS=", connections), "LOG_LEVEL=error")
		server.Stderr = os.Stderr
		if err := server.Start(); err != nil {
			c.r.Fatal(err)
		}
		c.r.Cleanup(func() {
			_ = server.Process.Kill()
			_ = server.Wait()
		})
		if err := poll.Retry(time.Minute, func() error { return m.call(i, "", "GET /healthcheck", "", nil) }); err != nil {
			c.r.Fatal(err)
		}
	}
	feed := httptest.NewServer(http.HandlerFunc(serveFeed))
	defer feed.Close()
	// Signing up through the API would spend most of its time on password hashes.
	c.exec(fmt.Sprintf(`INSERT INTO users (username, password) SELECT 'user' || n, '' FROM generate_series(1, %d) n`, tenants),
		"INSERT INTO categories (user_id, title) SELECT id, 'All' FROM users WHERE NOT is_admin",
		"INSERT INTO integrations (user_id) SELECT id FROM users WHERE NOT is_admin",
		"INSERT INTO api_keys (user_id, token, description) SELECT id, username, 'capacity' FROM users WHERE NOT is_admin")
	for tenant := range tenants {
		u := minifluxUser{token: fmt.Sprint("user", tenant+1)}
		var list struct{ Entries *[]struct{ ID int64 } }
		list.Entries = &u.entries
		err := m.call(0, u.token, "POST /v1/feeds", fmt.Sprintf(`{"feed_url": %q}`, feed.URL), nil)
		if err == nil {
			err = m.call(0, u.token, "GET /v1/entries", "", &list)
		}
		if err != nil || len(u.entries) != articlesPerFeed {
			c.r.Fatalf("a new user of Miniflux has %d entries: %v", len(u.entries), err)
		}
		m.users = append(m.users, u)
	}
	return m
}

func serveFeed(w http.ResponseWriter, r *http.Request) {
	var items strings.Builder
	for i := range articlesPerFeed {
		fmt.Fprintf(&items, "<item><title>Article %d</title><link>http://%s/%[1]d</link><description>Some text.</description></item>", i, r.Host)
	}
	_, _ = fmt.Fprintf(w, `<rss version="2.0"><channel><title>News</title><link>http://%s/</link>%s</channel></rss>`, r.Host, items.String())
}

// call sends a request, such as "GET /v1/me". It decodes the response into result, unless that is nil.
func (m *miniflux) call(gateway int, token, route, body string, result any) error {
	method, path, _ := strings.Cut(route, " ")
	request, err := http.NewRequest(method, "http://"+m.addresses[gateway]+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("X-Auth-Token", token)
	response, err := m.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
		return err
	case response.StatusCode >= http.StatusMultipleChoices:
		return fmt.Errorf("%s: %s: %s", route, response.Status, text)
	case result == nil:
		return nil
	}
	return json.Unmarshal(text, result)
}

func (m *miniflux) serve(request string, tenant, gateway int) error {
	u := m.users[tenant]
	if request == page {
		return m.call(gateway, u.token, "GET /v1/entries?status=unread&limit=10", "", nil)
	}
	return m.call(gateway, u.token, fmt.Sprintf("PUT /v1/entries/%d/star", u.entries[rand.IntN(len(u.entries))].ID), "", nil)
}
