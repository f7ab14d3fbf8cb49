//go:build integration

package backup

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ssmr/ssmr/tests/lib/harness"
)

func TestS3(t *testing.T) {
	if !harness.HasS3() {
		t.Skip("SeaweedFS (weed) is not installed")
	}
	endpoint := harness.StartS3(t)
	open := func(t *testing.T, text string) *Destination {
		d := must(Open(must(ParseURL(text))))
		t.Cleanup(d.Close)
		return d
	}
	t.Run("round trip", func(t *testing.T) { testRoundTrip(t, open(t, harness.S3URL(endpoint, "round/trip"))) })
	t.Run("encrypted", func(t *testing.T) {
		testRoundTrip(t, open(t, harness.S3URL(endpoint, "encrypted")+"&KEY_FILE="+newKeyFile(t)))
		_, err := open(t, harness.S3URL(endpoint, "encrypted")).Latest(t.Context(), nil)
		wantError(t, err, ErrKey, "needs the parameter KEY_FILE")
	})
	t.Run("abort", func(t *testing.T) { testAbort(t, open(t, harness.S3URL(endpoint, ""))) })

	t.Run("damage and retention", func(t *testing.T) {
		d := open(t, harness.S3URL(endpoint, "prune"))
		now, rows := time.Now(), map[string][]byte{"rows": []byte("rows")}
		old := write(t, d, wholeCluster, now.Add(-time.Hour), rows)
		abandoned := start(t, d, wholeCluster, now.Add(-time.Minute), rows)
		latest := write(t, d, wholeCluster, now, rows)
		if removed := must(d.Prune(t.Context(), "c1", time.Hour, now.Add(48*time.Hour))).Removed; !slices.Equal(removed, []string{abandoned.ID(), old.ID}) {
			t.Errorf("removed %v", removed)
		}
		if ids := listIDs(t, d); !slices.Equal(ids, []string{latest.ID}) {
			t.Errorf("kept %v", ids)
		}
		check(t, d.store.Remove(t.Context(), latest.ID, "rows.zst"))
		_, err := read(t.Context(), must(d.Backup(t.Context(), "")), "rows")
		wantError(t, err, ErrDamaged, "rows.zst")
	})

	t.Run("credentials", func(t *testing.T) {
		valid := harness.S3URL(endpoint, "credentials")
		for text, want := range map[string]string{
			valid + "x": "SignatureDoesNotMatch",
			strings.Replace(valid, harness.S3KeyID, harness.S3KeyID+"X", 1): "InvalidAccessKeyId",
		} {
			_, err := open(t, text).Create(t.Context(), wholeCluster, time.Now)
			if wantError(t, err, nil, want); err != nil && (strings.Contains(err.Error(), harness.S3KeyID) || strings.Contains(err.Error(), "secret/")) {
				t.Errorf("the error shows credentials: %v", err)
			}
		}
		t.Setenv(paramEndpoint, endpoint)
		t.Setenv(paramKeyID, harness.S3KeyID)
		t.Setenv(paramSecret, harness.S3Secret)
		write(t, open(t, "s3://backups/credentials"), wholeCluster, epoch, nil)
		_, err := open(t, "s3://no-such-bucket").List(t.Context())
		wantError(t, err, nil, "NoSuchBucket")
	})

	t.Run("HTTPS and an instance role", func(t *testing.T) {
		secure := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(must(url.Parse(endpoint))))
		defer secure.Close()
		metadata := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/node") {
				fmt.Fprintf(w, `{"Code": "Success", "AccessKeyId": %q, "SecretAccessKey": %q, "Expiration": "2200-01-01T00:00:00Z"}`, harness.S3KeyID, harness.S3Secret)
			} else {
				fmt.Fprint(w, "node")
			}
		}))
		defer metadata.Close()
		bundle := filepath.Join(t.TempDir(), "ca.pem")
		check(t, os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}), 0o600))
		t.Setenv("AWS_CA_BUNDLE", bundle)
		t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", metadata.URL)
		t.Setenv(paramKeyID, "")
		testRoundTrip(t, open(t, "s3://backups/secure?AWS_ENDPOINT_URL="+secure.URL))
	})

	t.Run("broken connections", func(t *testing.T) {
		proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(endpoint)))
		var uploads, downloads atomic.Int32
		flaky := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.URL.Query().Has("partNumber") && uploads.Add(1)%2 == 1:
				io.CopyN(io.Discard, r.Body, 1000)
				panic(http.ErrAbortHandler)
			case r.Header.Get("Range") != "" && downloads.Add(1)%2 == 1:
				whole := httptest.NewRecorder()
				proxy.ServeHTTP(whole, r)
				for name, values := range whole.Header() {
					w.Header()[name] = values
				}
				w.WriteHeader(whole.Code)
				w.Write(whole.Body.Bytes()[:whole.Body.Len()/2])
			default:
				proxy.ServeHTTP(w, r)
			}
		}))
		defer flaky.Close()
		d, data := open(t, harness.S3URL(flaky.URL, "flaky")), noise(1, 9*blockSize)
		write(t, d, wholeCluster, epoch, map[string][]byte{"rows": data})
		if got := must(read(t.Context(), must(d.Backup(t.Context(), "")), "rows")); !bytes.Equal(got, data) || uploads.Load() < 4 || downloads.Load() < 6 {
			t.Errorf("read %d bytes after %d uploads and %d downloads", len(got), uploads.Load(), downloads.Load())
		}
	})
}
