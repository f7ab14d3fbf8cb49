package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ssmr/ssmr/configs"
	"github.com/ssmr/ssmr/internal/certs"
	"github.com/ssmr/ssmr/server/metrics"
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
	for _, m := range regexp.MustCompile("(?m)^\\| `(\\w+)`").FindAllStringSubmatch(string(reference), -1) {
		if name := m[1]; !strings.Contains(got, "# TYPE "+name+" ") && name != "ssmr_raft_follower_lag_entries" { // a single node has no followers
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

func TestProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h nodeHealth
		expect := func(live int, ready string) {
			t.Helper()
			liveness, readiness := httptest.NewRecorder(), httptest.NewRecorder()
			h.serveLiveness(liveness, nil)
			h.serveReadiness(readiness, nil)
			if liveness.Code != live || !strings.Contains(readiness.Body.String(), ready) || (readiness.Code == http.StatusOK) != (ready == "ok") {
				t.Errorf("got %d and %d %q, want %d and %q", liveness.Code, readiness.Code, readiness.Body, live, ready)
			}
		}
		expect(200, "starting")
		var problem error
		h.setServing(func(context.Context) error { return problem })
		expect(200, "ok")
		problem = errors.New("no leader")
		expect(200, "ok") // the previous result is reused
		time.Sleep(leaderCheckReuse)
		expect(200, "no leader")
		h.draining.Store(true)
		expect(200, "shutting down")
		h.failed.Store(true)
		expect(503, "failed")
	})
}

// The metric follows the readiness without any probe, and does not wait for a check that hangs.
func TestReadinessMetric(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h nodeHealth
		var hangs atomic.Bool
		h.setServing(func(ctx context.Context) error {
			if hangs.Load() {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		go h.checkPeriodically(t.Context())
		for i, step := range []struct {
			hangs bool
			wait  time.Duration
			want  bool
		}{{false, 0, true}, {true, readyCheckInterval, true}, {true, leaderCheckTimeout, false}, {false, notReadyCheckInterval, true}} {
			hangs.Store(step.hangs)
			time.Sleep(step.wait)
			synctest.Wait()
			if h.wasReady() != step.want {
				t.Errorf("step %d: the metric is not %v", i, step.want)
			}
		}
	})
}

func TestDiskSpaceWarnings(t *testing.T) {
	var log strings.Builder
	l, now := diskSpaceLog{log: slog.New(slog.NewTextHandler(&log, nil))}, time.Now()
	for i, step := range []struct {
		after       time.Duration
		percentFree int64
		want        string
	}{
		{0, 50, ""}, {0, 11, ""}, {0, 9, "almost full"}, {0, 8, ""}, {0, 11, ""}, {0, 9, ""}, {0, 4, "available=4096MiB percent=4.0"},
		{time.Hour, 4, "almost full"}, {0, 0, "almost full"}, {0, 0, ""}, {0, 12, "enough free space"}, {0, 13, ""}, {0, 9, "almost full"},
	} {
		log.Reset()
		now = now.Add(step.after)
		l.observe(now, metrics.Disk{Size: 100 << 30, Available: step.percentFree << 30})
		if got := log.String(); !strings.Contains(got, step.want) || step.want == "" && got != "" {
			t.Errorf("step %d: logged %q, want %q", i, got, step.want)
		}
	}
}

func httpGet(t *testing.T, url string) (status int, body string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(text)
}

func TestExposedPortWithoutTLS(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		insecure bool
		status   int
		warning  string
	}{{false, http.StatusForbidden, "the console is off"}, {true, http.StatusOK, "insecure: the console accepts passwords"}} {
		var log strings.Builder
		n := &Node{log: slog.New(slog.NewTextHandler(&log, nil)), http: httpPort{mux: http.NewServeMux(), url: "http://192.0.2.1"}}
		n.cfg.Insecure, n.ports.http.address = tt.insecure, &net.TCPAddr{IP: net.ParseIP("192.0.2.1")}
		n.http.mux.HandleFunc("GET /healthz", n.health.serveLiveness)
		if err := n.mountConsole(t.Context()); err != nil || !strings.Contains(log.String(), tt.warning) {
			t.Errorf("insecure %t: error %v, log:\n%s", tt.insecure, err, &log)
		}
		for path, want := range map[string]int{"/": tt.status, "/main.js": tt.status, "/healthz": http.StatusOK} {
			got := httptest.NewRecorder()
			if n.http.mux.ServeHTTP(got, httptest.NewRequest("GET", path, nil)); got.Code != want {
				t.Errorf("insecure %t: %s gave %d, want %d", tt.insecure, path, got.Code, want)
			}
		}
	}
}
