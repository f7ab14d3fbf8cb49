package console

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/observe/workload"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
	"github.com/ssmr/ssmr/planner"
	"github.com/ssmr/ssmr/planner/execute"
	"github.com/ssmr/ssmr/tests/lib/memcluster"
)

// fixture is a console in front of the real planner and an in-memory cluster.
type fixture struct {
	*Console
	t       *testing.T
	cluster *memcluster.Cluster
	rules   auth.Rules
	now     time.Time
}

// newFixture creates the user ada with the password "secret". The default rule trusts everyone.
func newFixture(t *testing.T, cfg Config, rules ...string) *fixture {
	t.Helper()
	f := &fixture{t: t, cluster: memcluster.New(t, 4), now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
	deps := f.cluster.Dependencies()
	deps.Sampler = workload.NewSampler(workload.Config{})
	deps.Samples = deps.Sampler
	x, err := execute.New(execute.Config{}, deps)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(x.Close)
	backend, err := planner.New(planner.Config{}, planner.Dependencies{Executor: x, Catalog: f.cluster, Policies: f.cluster})
	if err != nil {
		t.Fatal(err)
	}
	if len(rules) == 0 {
		rules = []string{"host all all all trust"}
	}
	if f.rules, err = auth.Parse(rules); err != nil {
		t.Fatal(err)
	}
	cfg.Now, cfg.Memory = func() time.Time { return f.now }, memory.New(memory.Config{Bytes: 256 << 20})
	f.Console = New(cfg, Dependencies{Access: f, Sessions: backend, Catalog: f.catalog})
	t.Cleanup(func() {
		if taken := cfg.Memory.Taken(); taken != 0 {
			t.Errorf("%d bytes were not released", taken)
		}
	})
	f.exec("CREATE USER ada PASSWORD 'secret'")
	return f
}

// catalog makes all tables with the option placement.group share placement groups. The in-memory cluster has none.
func (f *fixture) catalog() *catalog.Snapshot {
	snap := *f.cluster.Catalog()
	tables := make(map[object.TableID]*catalog.Table)
	for id, t := range snap.Tables.All() {
		if tables[id] = new(*t); t.Placement.Group.Columns > 0 {
			tables[id].Placement.Group.ID = 1 << 20
		}
	}
	snap.SetTables(tables)
	snap.DeriveGroups(new(catalog.Snapshot))
	return &snap
}

func (f *fixture) Rule(c *auth.Client) (*auth.Rule, error) { return f.rules.Match(c), nil }

func (f *fixture) Secret(_ context.Context, user string) (string, error) {
	if role := f.cluster.Catalog().Role(user); role != nil {
		return role.Secret, nil
	}
	return "", nil
}

type discardRows struct{}

func (discardRows) Columns([]session.Column) error { return nil }
func (discardRows) Row([]datum.Datum) error        { return nil }

// exec runs statements as a superuser.
func (f *fixture) exec(statements ...string) {
	f.t.Helper()
	ctx := f.t.Context()
	s, err := f.deps.Sessions.Open(ctx, session.Startup{User: "postgres", Database: "postgres", PID: 1, Client: silentClient{}})
	if err != nil {
		f.t.Fatal(err)
	}
	defer s.Close()
	for _, sql := range statements {
		if _, err := s.Query(ctx, session.StatementText{SQL: sql}, 0, 1, discardRows{}); err != nil {
			f.t.Fatalf("%s: %v", sql, err)
		}
		if err := s.Sync(ctx, false); err != nil {
			f.t.Fatal(err)
		}
	}
}

// option changes a request, which by default comes from a browser on the node's machine without TLS.
type option func(*http.Request)

func header(name, value string) option { return func(r *http.Request) { r.Header.Set(name, value) } }
func host(name string) option          { return func(r *http.Request) { r.Host = name } }
func from(address string) option       { return func(r *http.Request) { r.RemoteAddr = address } }
func encrypted(r *http.Request)        { r.TLS = &tls.ConnectionState{} }

func certificateOf(name string) option {
	chain := []*x509.Certificate{{Subject: pkix.Name{CommonName: name}}}
	return func(r *http.Request) {
		r.TLS = &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
	}
}

type reply struct{ *httptest.ResponseRecorder }

// send sends a request, with a JSON body unless body is nil.
func (f *fixture) send(method, path string, body any, options ...option) reply {
	encoded, _ := json.Marshal(body)
	r := httptest.NewRequest(method, "http://localhost:8433"+path, bytes.NewReader(encoded))
	r.RemoteAddr = "127.0.0.1:50000"
	r.Header.Set("Content-Type", "application/json")
	for _, o := range options {
		o(r)
	}
	w := httptest.NewRecorder()
	f.ServeHTTP(w, r)
	return reply{w}
}

// member decodes one member of a response.
func member[T any](t *testing.T, r reply, name string) (value T) {
	t.Helper()
	var members map[string]json.RawMessage
	if json.Unmarshal(r.Body.Bytes(), &members) != nil || json.Unmarshal(members[name], &value) != nil {
		t.Fatalf("no %q in the response: %d %s", name, r.Code, r.Body)
	}
	return value
}

// as logs in and returns an option that sends the token.
func (f *fixture) as(user, password string, options ...option) option {
	f.t.Helper()
	r := f.send("POST", "/api/login", credentials{User: user, Password: password}, options...)
	return header("Authorization", "Bearer "+member[string](f.t, r, "token"))
}

func TestPagesAreSelfContained(t *testing.T) {
	f := newFixture(t, Config{})
	page := f.send("GET", "/", nil)
	if page.Code != http.StatusOK || !strings.HasPrefix(page.Header().Get("Content-Security-Policy"), "default-src 'none';") {
		t.Fatalf("%d %v", page.Code, page.Header())
	}
	files, err := assets.ReadDir("assets")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, _ := assets.ReadFile("assets/" + file.Name())
		text = bytes.ReplaceAll(text, []byte("http://www.w3.org/2000/svg"), nil) // a namespace, not a request
		for _, banned := range []string{"http://", "https://", "innerHTML", "insertAdjacentHTML", "eval("} {
			if bytes.Contains(text, []byte(banned)) {
				t.Errorf("%s contains %s", file.Name(), banned)
			}
		}
	}
}

func TestRequestsAreChecked(t *testing.T) {
	f := newFixture(t, Config{Loopback: true})
	ada := credentials{User: "ada"}
	for name, tt := range map[string]struct {
		got  reply
		want int
	}{
		"same origin":    {f.send("POST", "/api/login", ada, header("Origin", "http://localhost:8433")), http.StatusOK},
		"other origin":   {f.send("POST", "/api/login", ada, header("Origin", "http://localhost:3000")), http.StatusForbidden},
		"other site":     {f.send("POST", "/api/login", ada, header("Sec-Fetch-Site", "cross-site")), http.StatusForbidden},
		"form":           {f.send("POST", "/api/login", ada, header("Content-Type", "text/plain")), http.StatusBadRequest},
		"large body":     {f.send("POST", "/api/login", credentials{User: "ada", Password: strings.Repeat("x", maxRequestBytes)}), http.StatusBadRequest},
		"long name":      {f.send("POST", "/api/login", credentials{User: strings.Repeat("x", 64)}), http.StatusBadRequest},
		"not an object":  {f.send("POST", "/api/login", 1), http.StatusBadRequest},
		"cluster":        {f.send("GET", "/api/cluster", nil), http.StatusUnauthorized},
		"placement":      {f.send("GET", "/api/placement", nil), http.StatusUnauthorized},
		"activity":       {f.send("GET", "/api/activity", nil), http.StatusUnauthorized},
		"locate":         {f.send("POST", "/api/locate", keySearch{}), http.StatusUnauthorized},
		"invented token": {f.send("GET", "/api/cluster", nil, header("Authorization", "Bearer x")), http.StatusUnauthorized},
	} {
		if tt.got.Code != tt.want {
			t.Errorf("%s: got %d %s, want %d", name, tt.got.Code, tt.got.Body, tt.want)
		}
	}
}

func TestBusyAndClosed(t *testing.T) {
	f := newFixture(t, Config{Loopback: true})
	for range maxRequests {
		f.slots <- struct{}{}
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if e := pgerror.As(f.acquireSlot(ctx)); e == nil || e.Code != pgerror.TooManyConnections {
		t.Errorf("all slots are taken: got %v", e)
	}
	for range maxRequests {
		<-f.slots
	}
	f.Close()
	if e := member[pgerror.Error](t, f.send("GET", "/api/login", nil), "error"); e.Code != pgerror.CannotConnectNow {
		t.Errorf("after Close: got %v", e)
	}
}

// slowReader is a client that does not read its response until resume is closed.
type slowReader struct {
	*httptest.ResponseRecorder
	blocked chan<- struct{}
	resume  <-chan struct{}
}

func (r slowReader) Write(b []byte) (int, error) {
	r.blocked <- struct{}{}
	<-r.resume
	return r.ResponseRecorder.Write(b)
}

func TestOneRoleCannotOccupyAllSlots(t *testing.T) {
	f := newFixture(t, Config{Loopback: true})
	ada, admin := f.as("ada", ""), f.as("postgres", "")
	blocked, resume := make(chan struct{}), make(chan struct{})
	var readers sync.WaitGroup
	for range maxRequestsPerRole {
		r := httptest.NewRequest("GET", "http://localhost/api/cluster", nil)
		ada(r)
		readers.Go(func() { f.ServeHTTP(slowReader{httptest.NewRecorder(), blocked, resume}, r) })
		<-blocked
	}
	rejected, other := f.send("GET", "/api/cluster", nil, ada), f.send("GET", "/api/cluster", nil, admin)
	close(resume)
	readers.Wait()
	if e := member[pgerror.Error](t, rejected, "error"); e.Code != pgerror.TooManyConnections {
		t.Errorf("got %v", e)
	}
	member[section](t, other, "nodes")
	member[section](t, f.send("GET", "/api/cluster", nil, ada), "nodes")
}
