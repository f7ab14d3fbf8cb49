package console

import (
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"mime"
	"net/http"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/security/auth"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/internal/sql/session"
)

// Config configures a Console. Zero values select the defaults.
type Config struct {
	// Loopback is true if the listener is bound to a loopback address. Otherwise trust rules require a password.
	Loopback bool
	// Insecure allows passwords on connections without TLS.
	Insecure bool
	// Database is the database that the login form suggests. The default is postgres.
	Database string
	// Memory is the budget that sessions and their results are charged to. nil means unlimited.
	Memory *memory.Budget
	Now    func() time.Time // nil means the system clock
	Logger *slog.Logger     // nil discards log output
	// Audit logs successful and rejected logins. If it is nil, rejected logins go to Logger.
	Audit *slog.Logger
}

// AccessControl supplies the rules and secrets for authenticating users.
type AccessControl interface {
	// Rule returns the access rule that applies to a client, or nil if there is none.
	Rule(c *auth.Client) (*auth.Rule, error)
	// Secret returns a user's current SCRAM secret, or "" if the user has no password or it has expired.
	Secret(ctx context.Context, user string) (string, error)
}

// Dependencies holds the components that a Console uses. All are required.
type Dependencies struct {
	Access AccessControl
	// Sessions opens SQL sessions. It must assign their process IDs.
	Sessions session.Backend
	// Catalog returns the node's catalog, or nil while the node is starting.
	Catalog func() *catalog.Snapshot
}

const (
	maxRequestBytes = 16 << 10
	// maxRequests limits the API requests that do work at the same time. Further requests wait for up to
	// queueTimeout, and then fail with 53300.
	maxRequests  = 8
	queueTimeout = 3 * time.Second
	// maxRequestsPerRole keeps a role that is not a superuser from occupying all slots. Further requests fail at once.
	maxRequestsPerRole = maxRequests / 2
	// requestTimeout limits the work for one request. transferTimeout limits reading its body, and writing its
	// response.
	requestTimeout  = 12 * time.Second
	transferTimeout = 5 * time.Second
)

// contentSecurityPolicy allows only the console's own files. Trusted Types additionally disable the DOM functions
// that parse strings as HTML or as scripts.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

//go:embed assets
var assets embed.FS

// Console is the http.Handler of the web console. It uses only relative URLs.
type Console struct {
	cfg     Config
	deps    Dependencies
	handler http.Handler
	slots   chan struct{}   // holds one element for each running request
	closed  context.Context // done after Close
	close   context.CancelFunc

	logins           loginTable
	running          roleRequests
	guessesByAddress throttle
	guessesByUser    throttle
	history          history
	changes          changeHistory
}

// New returns a Console. Its charts stay empty unless Record is running.
func New(cfg Config, deps Dependencies) *Console {
	cfg.Database = cmp.Or(cfg.Database, catalog.MaintenanceDatabase)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	c := &Console{
		cfg: cfg, deps: deps, slots: make(chan struct{}, maxRequests),
		// The limit per user is higher, so that a single address cannot lock a user out.
		guessesByAddress: throttle{burst: 5, interval: 10 * time.Second},
		guessesByUser:    throttle{burst: 20, interval: 3 * time.Second},
	}
	c.closed, c.close = context.WithCancel(context.Background())
	files, _ := fs.Sub(assets, "assets") // cannot fail: the name is valid
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(files))
	mux.Handle("GET /api/login", c.endpoint(c.loginMethods))
	mux.Handle("POST /api/login", c.endpoint(c.logIn))
	mux.Handle("DELETE /api/login", c.endpoint(c.logOut))
	mux.Handle("GET /api/cluster", c.view(c.cluster))
	mux.Handle("GET /api/placement", c.view(c.placement))
	mux.Handle("POST /api/tenants", c.view(tenants))
	mux.Handle("GET /api/locality", c.view(locality))
	mux.Handle("POST /api/advice", c.view(advice))
	mux.Handle("GET /api/activity", c.view(activity))
	mux.Handle("POST /api/locate", c.view(locate))
	c.handler = http.NewCrossOriginProtection().Handler(mux)
	return c
}

// Close cancels the running requests and waits for them. Later requests fail with 57P03. It must be called only once.
func (c *Console) Close() {
	c.close()
	for range maxRequests {
		c.slots <- struct{}{}
	}
}

// ServeHTTP implements http.Handler.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("Cache-Control", "no-store")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	c.handler.ServeHTTP(w, r)
}

// request is an API request whose body has been read.
type request struct {
	*http.Request
	body    json.RawMessage
	catalog *catalog.Snapshot
	memory  *memory.Account // closed after the response is written
	results memory.Reservation
	counted object.RoleID // the role that Console.running counts the request for; 0 if none
}

// decode parses the request's body.
func (r *request) decode(into any) error {
	if format.Unmarshal(r.body, into) != nil {
		return errInvalidBody()
	}
	return nil
}

func errInvalidBody() error {
	return pgerror.New(pgerror.ProtocolViolation, "request body must be a JSON object of at most %d bytes", maxRequestBytes)
}

// endpoint returns a handler that calls f within the limits on requests, and sends its result or error as JSON.
func (c *Console) endpoint(f func(*request) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, raw *http.Request) {
		// Read the body first, so that a slow client does not occupy a slot.
		body, err := readBody(w, raw)
		if err == nil {
			err = c.acquireSlot(raw.Context())
		}
		if err != nil {
			c.respond(w, nil, err)
			return
		}
		defer func() { <-c.slots }()
		ctx, cancel := context.WithTimeout(raw.Context(), requestTimeout)
		defer cancel()
		defer context.AfterFunc(c.closed, cancel)()
		r := &request{Request: raw.WithContext(ctx), body: body, catalog: c.deps.Catalog(), memory: c.cfg.Memory.Open()}
		defer r.memory.Close()
		r.results.Account = r.memory
		defer r.results.Release()
		defer c.running.leave(r) // after the response, which a client may read slowly
		if r.catalog == nil {
			c.respond(w, nil, pgerror.New(pgerror.CannotConnectNow, "the database system is starting up"))
			return
		}
		result, err := f(r)
		c.respond(w, result, err)
	})
}

// readBody reads the body of a POST request. It requires the JSON media type, which a form on another site cannot
// send.
func readBody(w http.ResponseWriter, r *http.Request) (body json.RawMessage, _ error) {
	if r.Method != http.MethodPost {
		return nil, nil
	}
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Now().Add(transferTimeout))
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if kind != "application/json" {
		return nil, errInvalidBody()
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequestBytes))
	if err != nil {
		return nil, errInvalidBody()
	}
	_ = control.SetReadDeadline(time.Time{})
	return body, nil
}

func (c *Console) acquireSlot(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, queueTimeout)
	defer cancel()
	select {
	case c.slots <- struct{}{}:
		return nil
	case <-c.closed.Done():
		return pgerror.New(pgerror.CannotConnectNow, "the database system is shutting down")
	case <-ctx.Done():
		return pgerror.New(pgerror.TooManyConnections, "too many console requests")
	}
}

func (c *Console) respond(w http.ResponseWriter, result any, err error) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(transferTimeout))
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		e := c.clientError(err)
		w.WriteHeader(httpStatus(e.Code))
		result = map[string]any{"error": e}
	}
	_ = json.NewEncoder(w).Encode(result)
}

// clientError returns the error that the user may see. It logs and hides errors that have no SQLSTATE.
func (c *Console) clientError(err error) *pgerror.Error {
	if e := pgerror.As(err); e != nil {
		return e
	}
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return pgerror.New(pgerror.QueryCanceled, "the cluster did not answer in time").
			WithHint("The Cluster view shows whether a majority of the nodes is reachable.")
	}
	c.cfg.Logger.Error("console request failed", "error", err)
	return pgerror.OpaqueInternal()
}

// httpStatus returns the HTTP status for the SQLSTATE of a failed request. The page shows the login form after 401.
func httpStatus(code string) int {
	switch code {
	case pgerror.InvalidAuthorization, pgerror.InvalidPassword, pgerror.InsufficientPrivilege, pgerror.InvalidCatalogName:
		return http.StatusUnauthorized
	case pgerror.ProtocolViolation:
		return http.StatusBadRequest
	case pgerror.ConfigurationLimitExceeded:
		return http.StatusTooManyRequests
	case pgerror.InternalError:
		return http.StatusInternalServerError
	}
	return http.StatusServiceUnavailable
}
