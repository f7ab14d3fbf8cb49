//go:build integration

package applications

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/internal/testhooks/poll"
	"github.com/ssmr/ssmr/tests/lib/harness"
)

// useDirectus lets the Directus content management system create its system tables, and then creates user tables
// through its API.
func useDirectus(t *testing.T, db database) {
	address := harness.FreePorts(t, 1)[0]
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	const email, password = "admin@example.com", "correct horse"
	environment := append(os.Environ(), "DB_CLIENT=pg", "DB_HOST="+db.Host, fmt.Sprint("DB_PORT=", db.Port), "DB_DATABASE="+db.Database, "DB_USER="+db.User,
		"DB_PASSWORD=none", "HOST="+host, "PORT="+port, "KEY=k", "SECRET=s", "ADMIN_EMAIL="+email, "ADMIN_PASSWORD="+password, "TELEMETRY=false")
	directus := func(command string) (*exec.Cmd, *bytes.Buffer) {
		cmd, log := exec.CommandContext(harness.StepContext(t), "directus", command), new(bytes.Buffer)
		cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = t.TempDir(), environment, log, log
		return cmd, log
	}
	if cmd, log := directus("bootstrap"); cmd.Run() != nil {
		t.Fatalf("directus bootstrap:\n%s", log)
	}
	server, log := directus("start")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Kill()
		_ = server.Wait()
		if t.Failed() {
			t.Logf("directus output:\n%s", log)
		}
	})

	var token string
	// ask sends an HTTP request and returns the response body, or an error if the request did not succeed.
	ask := func(method, path, body string) (string, error) {
		r, err := http.NewRequestWithContext(harness.StepContext(t), method, "http://"+address+path, strings.NewReader(body))
		if err != nil {
			return "", err
		}
		r.Header.Set("Content-Type", "application/json")
		if token != "" {
			r.Header.Set("Authorization", "Bearer "+token)
		}
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			return "", err
		}
		defer func() { _ = answer.Body.Close() }()
		text, err := io.ReadAll(answer.Body)
		if err == nil && answer.StatusCode >= 300 {
			err = fmt.Errorf("%s %s: %s: %s", method, path, answer.Status, text)
		}
		return string(text), err
	}
	var response string
	poll.NoError(t, "directus responds", func() (err error) {
		response, err = ask("POST", "/auth/login", fmt.Sprintf(`{"email": %q, "password": %q}`, email, password))
		return err
	})
	var login struct {
		Data struct {
			Token string `json:"access_token"`
		}
	}
	if err := json.Unmarshal([]byte(response), &login); err != nil {
		t.Fatal(err)
	}
	token = login.Data.Token
	do := func(method, path, body string, parts ...string) {
		t.Helper()
		text, err := ask(method, path, body)
		if err != nil {
			t.Fatal(err)
		}
		contains(t, text, parts...)
	}
	do("POST", "/collections", `{"collection": "author", "schema": {}, "meta": {}, "fields": [
		{"field": "id", "type": "integer", "schema": {"is_primary_key": true, "has_auto_increment": true}},
		{"field": "name", "type": "string", "schema": {}}]}`)
	do("POST", "/collections", `{"collection": "article", "schema": {}, "meta": {}, "fields": [
		{"field": "id", "type": "uuid", "schema": {"is_primary_key": true}, "meta": {"special": ["uuid"]}},
		{"field": "title", "type": "string", "schema": {"is_nullable": false}},
		{"field": "price", "type": "decimal", "schema": {"numeric_precision": 10, "numeric_scale": 2}},
		{"field": "tags", "type": "json", "schema": {}, "meta": {"special": ["cast-json"]}},
		{"field": "published", "type": "timestamp", "schema": {}}]}`)
	do("POST", "/fields/article", `{"field": "author", "type": "integer", "schema": {}, "meta": {"special": ["m2o"]}}`)
	do("POST", "/relations", `{"collection": "article", "field": "author", "related_collection": "author",
		"schema": {"on_delete": "SET NULL"}, "meta": {"one_field": "articles"}}`, "article_author_foreign")
	do("POST", "/fields/author", `{"field": "articles", "type": "alias", "meta": {"special": ["o2m"]}}`)
	do("POST", "/items/author", `[{"name": "Ada"}, {"name": "Grace"}]`, `"id":1`, `"id":2`)
	db.lose()
	do("POST", "/items/article", `[{"title": "One", "price": 1.5, "tags": ["a", "b"], "author": 1, "published": "2024-01-02T03:04:05Z"},
		{"title": "Two", "price": 20, "author": 1}, {"title": "Three", "author": {"name": "New"}}]`)
	do("GET", "/items/article?fields=title,price,author.name&sort=-price,title&limit=2&meta=*", "",
		`"total_count":3`, `{"title":"Two","price":"20.00","author":{"name":"Ada"}}`)
	do("GET", "/items/author?fields=name,articles.title&sort=name&deep[articles][_sort]=title&deep[articles][_limit]=1", "",
		`[{"name":"Ada","articles":[{"title":"One"}]},{"name":"Grace","articles":[]},{"name":"New","articles":[{"title":"Three"}]}]`)
	do("GET", "/items/article?aggregate[sum]=price&groupBy[]=author&filter[price][_nnull]=true", "", `"21.50"`)
	do("GET", "/items/article?fields=title&filter[year(published)][_eq]=2024", "", `[{"title":"One"}]`)
	do("PATCH", "/fields/article/title", `{"type": "string", "schema": {"max_length": 100}}`, `"max_length":100`)
	do("DELETE", "/items/author/1", "")
	do("GET", "/items/article?fields=title,author&sort=title", "", `{"title":"One","author":null},{"title":"Three","author":3}`)
	do("DELETE", "/fields/article/price", "")
	do("DELETE", "/collections/article", "")
}
