package s3

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// fakeAWS serves the three services that issue credentials, and a bucket that rejects every request. The credentials
// are numbered in the order of issue.
type fakeAWS struct {
	*httptest.Server
	issued atomic.Int32
	down   atomic.Bool  // no credentials are issued
	signer atomic.Value // the key ID and the session token of the latest request to the bucket
}

func startAWS(t *testing.T) *fakeAWS {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	f := &fakeAWS{}
	f.Server = httptest.NewServer(f)
	t.Cleanup(f.Close)
	return f
}

func (f *fakeAWS) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	issue := func(format string) {
		fmt.Fprintf(w, format, f.issued.Add(1), time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	}
	const asJSON = `{"Code": "Success", "AccessKeyId": "KEY%[1]d", "SecretAccessKey": "s3cr3t", "Token": "TOKEN%[1]d", "Expiration": %[2]q}`
	path, hasSession := r.URL.Path, r.Header.Get("X-aws-ec2-metadata-token") == "session"
	switch {
	case strings.HasPrefix(path, "/bucket"):
		_, scope, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		key, _, _ := strings.Cut(scope, "/")
		signer := strings.TrimSpace(key + " " + r.Header.Get("X-Amz-Security-Token"))
		f.signer.Store(signer)
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>AccessDenied</Code><Message>denied %s</Message></Error>", signer)
	case f.down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case path == "/latest/api/token" && r.Method == http.MethodPut:
		fmt.Fprint(w, "session")
	case path == "/latest/meta-data/iam/security-credentials/" && hasSession:
		fmt.Fprint(w, "node")
	case path == "/latest/meta-data/iam/security-credentials/node" && hasSession, path == "/container" && r.Header.Get("Authorization") == "identity":
		issue(asJSON)
	case r.PostFormValue("WebIdentityToken") == "identity" && r.PostFormValue("RoleArn") == "arn":
		issue(`<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>
			<AccessKeyId>KEY%[1]d</AccessKeyId><SecretAccessKey>s3cr3t</SecretAccessKey><SessionToken>TOKEN%[1]d</SessionToken><Expiration>%[2]s</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`)
	default:
		w.WriteHeader(http.StatusUnauthorized)
	}
}

// wantSigner sends a request to the bucket, checks the credentials that it carried, and returns its error.
func (f *fakeAWS) wantSigner(t *testing.T, s *Store, want string) error {
	t.Helper()
	f.signer.Store("no request")
	_, err := s.Dirs(t.Context())
	if got := f.signer.Load(); got != want || err == nil {
		t.Fatalf("the request had the credentials %q, want %q: %v", got, want, err)
	}
	for secret := range strings.FieldsSeq(want) {
		if want != "no request" && strings.Contains(err.Error(), secret) {
			t.Errorf("the error shows credentials: %v", err)
		}
	}
	return err
}

func open(t *testing.T, cfg Config) *Store {
	t.Helper()
	cfg.Bucket = "bucket"
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func writeFile(t *testing.T, content []byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got the error %v, want one with %q", err, text)
	}
}

// age makes the credentials of a store older by d.
func age(s *Store, d time.Duration) {
	c := s.role.latest.Load()
	c.renewAt, c.Expiration = c.renewAt.Add(-d), c.Expiration.Add(-d)
}

func TestRoles(t *testing.T) {
	token := writeFile(t, []byte("identity"))
	for source, variables := range map[string][]string{
		"web identity":   {"AWS_WEB_IDENTITY_TOKEN_FILE=" + token, "AWS_ROLE_ARN=arn", "AWS_ENDPOINT_URL_STS=<url>"},
		"container role": {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=" + token, "AWS_CONTAINER_CREDENTIALS_FULL_URI=<url>/container"},
		"instance role":  {"AWS_EC2_METADATA_SERVICE_ENDPOINT=<url>/"},
	} {
		t.Run(source, func(t *testing.T) {
			f := startAWS(t)
			for _, variable := range variables {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, strings.Replace(value, "<url>", f.URL, 1))
			}
			f.wantSigner(t, open(t, Config{Endpoint: f.URL, KeyID: "OWN", Secret: "s3cr3t"}), "OWN")
			s := open(t, Config{Endpoint: f.URL})
			f.wantSigner(t, s, "KEY1 TOKEN1")
			f.wantSigner(t, s, "KEY1 TOKEN1")
			age(s, 40*time.Minute)
			f.wantSigner(t, s, "KEY2 TOKEN2")

			f.down.Store(true)
			age(s, 40*time.Minute)
			f.wantSigner(t, s, "KEY2 TOKEN2")
			age(s, 40*time.Minute)
			wantError(t, f.wantSigner(t, s, "no request"), "could not get the credentials of the "+source)
			f.down.Store(false)
			f.wantSigner(t, s, "KEY3 TOKEN3")
		})
	}
}

func TestAnonymousWithoutRole(t *testing.T) {
	f := startAWS(t)
	for endpoint, want := range map[string]bool{
		"": true, "https://s3.eu-west-1.amazonaws.com:443": true, "https://s3.amazonaws.com.example.org": false, f.URL: false,
	} {
		if got := open(t, Config{Endpoint: endpoint}).role != nil; got != want {
			t.Errorf("endpoint %q: looks for an instance role: %t, want %t", endpoint, got, want)
		}
	}
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", f.URL)
	f.down.Store(true)
	wantError(t, f.wantSigner(t, open(t, Config{Endpoint: f.URL}), ""), "instance role: 503")
	f.down.Store(false)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	wantError(t, f.wantSigner(t, open(t, Config{Endpoint: f.URL}), ""), "AWS_ACCESS_KEY_ID")
}

func TestCancelWhileWaitingForCredentials(t *testing.T) {
	f := startAWS(t)
	ctx, cancel := context.WithCancel(t.Context())
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		<-r.Context().Done()
	}))
	defer silent.Close()
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", silent.URL)
	if _, err := open(t, Config{Endpoint: f.URL}).Dirs(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
}

func TestPrivateCertificateAuthority(t *testing.T) {
	f := startAWS(t)
	secure := httptest.NewUnstartedServer(f)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	cfg := Config{Endpoint: secure.URL, KeyID: "OWN", Secret: "s3cr3t"}
	wantError(t, f.wantSigner(t, open(t, cfg), "no request"), "AWS_CA_BUNDLE")
	cfg.CABundle = writeFile(t, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}))
	f.wantSigner(t, open(t, cfg), "OWN")

	_, err := New(Config{CABundle: writeFile(t, []byte("text"))})
	wantError(t, err, "no certificate")
	_, err = New(Config{CABundle: writeFile(t, []byte("-----BEGIN CERTIFICATE-----\n"))})
	wantError(t, err, "malformed PEM block")
	_, err = New(Config{CABundle: filepath.Join(t.TempDir(), "missing")})
	wantError(t, err, "could not read AWS_CA_BUNDLE")
}
