package s3

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/internal/backup/s3/s3test"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// storeWith returns a store that sends its requests to a function instead of the network, so that time can be virtual.
func storeWith(t *testing.T, send transportFunc) *Store {
	s, err := New(Config{Endpoint: "http://127.0.0.1:1", Bucket: "bucket", KeyID: "id", Secret: "secret", PartSize: 4})
	if err != nil {
		t.Fatal(err)
	}
	s.responses.RoundTripper = send
	return s
}

func answer(r *http.Request, serve http.HandlerFunc) (*http.Response, error) {
	w := httptest.NewRecorder()
	serve(w, r)
	response := w.Result()
	response.Request = r
	return response, nil
}

func failWith(status int, code string) transportFunc {
	return func(r *http.Request) (*http.Response, error) {
		return answer(r, func(w http.ResponseWriter, _ *http.Request) { s3test.Fail(w, status, code) })
	}
}

func refuse(*http.Request) (*http.Response, error) {
	return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
}

// useEveryRequest writes, lists, reads and removes a file of three parts.
func useEveryRequest(t *testing.T, s *Store) {
	t.Helper()
	ctx, data := t.Context(), []byte("three parts")
	w, err := s.Create(ctx, "dir", "file")
	if err == nil {
		_, err = w.Write(data)
		err = errors.Join(err, w.Close())
	}
	if err != nil {
		t.Fatalf("could not write the file: %v", err)
	}
	if files, err := s.Files(ctx, "dir"); err != nil || len(files) != 1 {
		t.Fatalf("listed %v and %v, want one file", files, err)
	}
	r, err := s.Open(ctx, "dir", "file")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, data) {
		t.Fatalf("read %q and %v, want %q", got, err, data)
	}
	if err := s.RemoveDir(ctx, "dir"); err != nil {
		t.Fatal(err)
	}
}

// TestOutages lets each request but the first meet an outage of four minutes.
func TestOutages(t *testing.T) {
	for name, fail := range map[string]transportFunc{
		"503": failWith(http.StatusServiceUnavailable, "SlowDown"), "500": failWith(http.StatusInternalServerError, "InternalError"),
		"429": failWith(http.StatusTooManyRequests, "TooManyRequests"), "refused": refuse,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var bucket s3test.Bucket
				var recovery time.Time
				useEveryRequest(t, storeWith(t, func(r *http.Request) (*http.Response, error) {
					if time.Now().Before(recovery) {
						return fail(r)
					}
					if !r.URL.Query().Has("location") && !r.URL.Query().Has("uploads") { // these share their time with the next request
						recovery = time.Now().Add(4 * time.Minute)
					}
					return answer(r, bucket.ServeHTTP)
				}))
			})
		})
	}
}

func TestLostCompletion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var bucket s3test.Bucket
		completions := 0
		useEveryRequest(t, storeWith(t, func(r *http.Request) (*http.Response, error) {
			response, err := answer(r, bucket.ServeHTTP)
			if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") {
				if completions++; completions == 1 {
					return refuse(r)
				}
			}
			return response, err
		}))
		if completions != 2 {
			t.Errorf("the upload was completed %d times, want 2", completions)
		}
	})
}

func TestRetriesEnd(t *testing.T) {
	for want, c := range map[string]struct {
		fail     transportFunc
		min, max time.Duration
	}{
		"SlowDown":           {failWith(http.StatusServiceUnavailable, "SlowDown"), requestTimeout, requestTimeout},
		"NoSuchBucket":       {failWith(http.StatusNotFound, "NoSuchBucket"), 0, 0},
		"connection refused": {refuse, 0, 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_, err := storeWith(t, c.fail).Dirs(t.Context())
			if took := time.Since(began); err == nil || !strings.Contains(err.Error(), want) || took < c.min || took > c.max {
				t.Errorf("got %v after %s, want %s after %s to %s", err, took, want, c.min, c.max)
			}
		})
	}
}
