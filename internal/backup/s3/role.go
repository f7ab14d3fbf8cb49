package s3

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	// roleTimeout limits a request for credentials to a service that the environment names.
	roleTimeout = 30 * time.Second
	// instanceRoleTimeout is shorter, because nothing answers at the address of the metadata service outside EC2.
	instanceRoleTimeout = 3 * time.Second
)

var amazonEndpoint = regexp.MustCompile(`\.amazonaws\.com(\.cn)?(:[0-9]+)?$`)

// role obtains and renews the temporary credentials of an IAM role. It is safe for concurrent use.
//
// The client library cannot cancel a request for credentials. A store therefore calls renew before each of its
// requests, and the library only reads the result through the credentials.Provider interface.
type role struct {
	source           string // names the service in errors
	endpoint, region string
	transport        *http.Transport
	timeout          time.Duration
	// optional means that requests are anonymous if the service has never provided credentials.
	optional bool
	latest   atomic.Pointer[roleCredentials]
}

// roleCredentials is the result of asking for credentials.
type roleCredentials struct {
	credentials.Value
	renewAt time.Time
	missing error // if it is not nil, the requests are anonymous for this reason
}

// findRole returns the role that the environment provides, or nil if there is none. It follows the order and the
// variables of the AWS SDKs. Only Amazon S3 knows an instance role, so a store on another server does not wait for one.
func findRole(cfg Config, transport *http.Transport) *role {
	r := &role{region: cfg.Region, transport: transport.Clone(), timeout: roleTimeout}
	r.transport.DisableKeepAlives = true
	r.latest.Store(&roleCredentials{})
	metadata := strings.TrimSuffix(os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
	switch {
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		r.source, r.endpoint = "web identity", os.Getenv("AWS_ENDPOINT_URL_STS")
	case cmp.Or(os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")) != "":
		r.source, r.transport.Proxy = "container role", nil
	case strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		return nil
	case metadata != "" || cfg.Endpoint == "" || amazonEndpoint.MatchString(cfg.Endpoint):
		r.source, r.transport.Proxy = "instance role", nil
		r.endpoint, r.timeout, r.optional = metadata, instanceRoleTimeout, true
	default:
		return nil
	}
	return r
}

// renew asks for new credentials if half the lifetime of the current ones has passed. If that fails, the current ones
// are used until they expire.
func (r *role) renew(ctx context.Context) error {
	next := *r.latest.Load()
	if next.missing != nil || time.Now().Before(next.renewAt) {
		return nil
	}
	switch value, err := r.fetch(ctx); {
	case err == nil:
		next.Value = value
	case ctx.Err() != nil:
		return err
	case r.optional && next.AccessKeyID == "":
		next.missing, next.SignerType = err, credentials.SignatureAnonymous
	case !time.Now().Before(next.Expiration):
		return err
	}
	next.renewAt = time.Now().Add(time.Until(next.Expiration) / 2)
	r.latest.Store(&next)
	return nil
}

func (r *role) fetch(ctx context.Context) (credentials.Value, error) {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	iam := credentials.IAM{Endpoint: r.endpoint, Region: r.region, Client: &http.Client{Transport: cancelableTransport{ctx, r.transport}}}
	value, err := iam.RetrieveWithCredContext(nil)
	if err != nil {
		return value, fmt.Errorf("could not get the credentials of the %s: %s", r.source, describe(err))
	}
	return value, nil
}

// RetrieveWithCredContext returns the credentials that renew has obtained.
func (r *role) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	return r.Retrieve()
}

// Retrieve returns the credentials that renew has obtained.
func (r *role) Retrieve() (credentials.Value, error) { return r.latest.Load().Value, nil }

// IsExpired returns true, so that the client library keeps no copy of the credentials.
func (r *role) IsExpired() bool { return true }

// cancelableTransport ends each request when either ctx or the request's own context is done.
type cancelableTransport struct {
	ctx  context.Context
	next http.RoundTripper
}

func (t cancelableTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(request.Context())
	context.AfterFunc(t.ctx, func() { cancel(t.ctx.Err()) })
	return t.next.RoundTrip(request.WithContext(ctx))
}
