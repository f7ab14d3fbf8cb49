package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/security/certs"
)

// singleNodeConfig returns the configuration of a node on free ports.
func singleNodeConfig(t *testing.T, args ...string) configs.Config {
	t.Helper()
	cfg, err := configs.Load(append([]string{"--data-dir", filepath.Join(t.TempDir(), "data"), "--listen", "127.0.0.1:0", "--http-listen", "127.0.0.1:0"}, args...), nil)
	if err != nil {
		t.Fatal(err)
	}
	return *cfg
}

func TestNodeServesEveryMetricOverTLS(t *testing.T) {
	t.Parallel()
	dir, until := filepath.Join(t.TempDir(), "certs"), time.Now().Add(time.Hour)
	ca, err := certs.CreateAuthority(dir, until)
	if err != nil {
		t.Fatal(err)
	}
	err = ca.IssueNode("n1", []string{"127.0.0.1"}, until)
	pem, readErr := os.ReadFile(filepath.Join(dir, certs.CACertificate))
	if err = cmp.Or(err, readErr); err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}

	n, err := Start(t.Context(), Config{Config: singleNodeConfig(t, "--tls-dir", dir)})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Shutdown(context.Background())
	if url := n.HTTPURL(); !strings.HasPrefix(url, "https://127.0.0.1:") || !strings.Contains(n.Greeting(), url) {
		t.Errorf("URL %q, banner:\n%s", url, n.Greeting())
	}
	get := func() (string, error) {
		response, err := client.Get(n.HTTPURL() + "/metrics")
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		return string(body), err
	}
	got, err := get()
	reference, readErr := os.ReadFile("../docs/reference/metrics.md")
	if err = cmp.Or(err, readErr); err != nil {
		t.Fatal(err)
	}
	absent := []string{"ssmr_raft_follower_lag_entries", "ssmr_change_log_consumer_lag_seconds"} // the node has no followers or consumers
	for _, m := range regexp.MustCompile("(?m)^\\| `(\\w+)`").FindAllStringSubmatch(string(reference), -1) {
		if name := m[1]; !strings.Contains(got, "# TYPE "+name+" ") && !slices.Contains(absent, name) {
			t.Errorf("the node does not export %s", name)
		}
	}

	// Scrapes may arrive while the components close, until the port closes too.
	var scraper sync.WaitGroup
	scraper.Go(func() {
		for _, err := get(); err == nil; _, err = get() {
		}
	})
	if err := n.Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
	scraper.Wait()
}

func TestTakenHTTPPort(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	cfg := singleNodeConfig(t, "--http-listen", taken.Addr().String())
	if _, err := Start(t.Context(), Config{Config: cfg}); err == nil || !strings.Contains(err.Error(), `"http-listen"`) {
		t.Fatalf("a port that the operator chose: got error %v", err)
	}
	var log strings.Builder
	cfg.HTTPListenIsDefault = true
	n, err := Start(t.Context(), Config{Config: cfg, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.Shutdown(t.Context()); err != nil || n.HTTPURL() != "" || !strings.Contains(log.String(), "running without metrics") {
		t.Errorf("the default port: error %v, URL %q, log:\n%s", err, n.HTTPURL(), &log)
	}
}
