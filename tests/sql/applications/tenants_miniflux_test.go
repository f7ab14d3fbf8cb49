//go:build integration

package applications

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

// minifluxClients uses the API of Miniflux as a mobile client does. A tenant is a user.
type minifluxClients struct {
	balancer
	t         *testing.T
	addresses []string // by node
	admin     apiToken
	users     []*subscriber
}

type subscriber struct {
	token     apiToken
	feed      string
	published atomic.Int32
}

// apiToken authenticates requests to Miniflux.
type apiToken string

func (token apiToken) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("X-Auth-Token", string(token))
	return http.DefaultTransport.RoundTrip(r)
}

func installMiniflux(t *testing.T, b balancer) tenantApplication {
	f := &minifluxClients{balancer: b, t: t, addresses: harness.FreePorts(t, len(b.urls))}
	install := exec.CommandContext(t.Context(), minifluxProgram, "-migrate") // on a busy machine, it takes longer than a step
	install.Env = append(os.Environ(), minifluxEnvironment(b.urls[0])...)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for i, url := range b.urls {
		startMiniflux(t, url, f.addresses[i])
	}
	f.admin = f.newToken("admin")
	return f
}

func (f *minifluxClients) newToken(user string) apiToken {
	url := fmt.Sprintf("http://%s:%s@%s/v1/api-keys", user, minifluxPassword, f.addresses[f.pick()])
	return apiToken(jsonResponse{f.t, fetch(f.t, http.DefaultClient, "POST", url, "application/json", `{"description": "phone"}`)}.get("token"))
}

func (f *minifluxClients) as(token apiToken) func(method, path, body string) jsonResponse {
	return func(method, path, body string) jsonResponse {
		f.t.Helper()
		return jsonResponse{f.t, fetch(f.t, &http.Client{Transport: token}, method, "http://"+f.addresses[f.pick()]+"/v1"+path, "application/json", body)}
	}
}

func (f *minifluxClients) signUp(tenant int) {
	name := fmt.Sprint("user", tenant)
	f.as(f.admin)("POST", "/users", fmt.Sprintf(`{"username": %q, "password": %q}`, name, minifluxPassword))
	u := &subscriber{token: f.newToken(name)}
	u.published.Store(1)
	call := f.as(u.token)
	category := call("POST", "/categories", `{"title": "Hobbies"}`).get("id")
	u.feed = call("POST", "/feeds", fmt.Sprintf(`{"feed_url": %q, "category_id": %s}`, serveFeed(f.t, &u.published), category)).get("feed_id")
	call("PUT", "/feeds/"+u.feed+"/mark-all-as-read", "")
	f.users = append(f.users, u)
}

func (f *minifluxClients) visit(tenant int) {
	u := f.users[tenant]
	call := f.as(u.token)
	total := u.published.Add(2)
	call("PUT", "/feeds/"+u.feed+"/refresh", "")
	call("GET", "/me", "").expect("username", fmt.Sprint("user", tenant))
	call("GET", "/categories?counts=true", "").expect("total_unread", "2,0")
	call("GET", "/feeds", "").expect("category.title", "Hobbies")
	call("GET", "/feeds/counters", "").expect("unreads."+u.feed, "2")
	unread := call("GET", "/entries?status=unread&limit=20", "").expect("total", "2").get("entries.id")
	first, _, _ := strings.Cut(unread, ",")
	call("GET", "/entries/"+first, "").expect("feed_id", u.feed)
	call("PUT", "/entries/"+first+"/star", "")
	call("PUT", "/entries", fmt.Sprintf(`{"entry_ids": [%s], "status": "read"}`, unread))
	call("GET", "/feeds/"+u.feed+"/entries?limit=20", "").expect("total", fmt.Sprint(total))
	call("GET", "/entries?starred=true&limit=20", "").expect("total", fmt.Sprint(total/2))
}

// migrate makes the kinds of changes that past releases of Miniflux made, each in a transaction. The installed release has no
// pending migrations.
func (f *minifluxClients) migrate() {
	conn := connect(f.t, f.urls[f.pick()])
	for _, migration := range []string{
		`ALTER TABLE feeds ADD COLUMN note text DEFAULT ''; ALTER TABLE users ADD COLUMN digest bool NOT NULL DEFAULT false`,
		`ALTER TABLE feeds RENAME COLUMN note TO remark; UPDATE feeds SET remark = title; ALTER TABLE feeds ALTER COLUMN remark SET NOT NULL`,
		`ALTER TABLE users DROP COLUMN digest; ALTER TABLE feeds ALTER COLUMN category_id DROP NOT NULL`,
		`ALTER TABLE entries ALTER COLUMN reading_time TYPE bigint; CREATE INDEX ON entries (user_id, author)`,
		`CREATE TABLE highlights (id bigserial PRIMARY KEY, user_id int NOT NULL REFERENCES users ON DELETE CASCADE,
			entry_id bigint NOT NULL REFERENCES entries ON DELETE CASCADE, quote text);
		INSERT INTO highlights (user_id, entry_id, quote) SELECT user_id, id, title FROM entries WHERE starred`,
	} {
		harness.MustExec(f.t, conn, "BEGIN; "+migration+"; COMMIT")
	}
}
