package httpport

import (
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ssmr/ssmr/server/observe/console"
	"github.com/ssmr/ssmr/server/observe/health"
)

func TestExposedPortWithoutTLS(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		insecure bool
		status   int
		warning  string
	}{{false, http.StatusForbidden, "the console is off"}, {true, http.StatusOK, "insecure: the console accepts passwords"}} {
		var log strings.Builder
		s, err := Open(Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}, new(health.Probes), http.NotFoundHandler())
		if err != nil {
			t.Fatal(err)
		}
		s.URL, s.cfg.Port.Address = "http://192.0.2.1", &net.TCPAddr{IP: net.ParseIP("192.0.2.1")}
		if s.MountConsole(console.Config{Insecure: tt.insecure}, console.Dependencies{}); !strings.Contains(log.String(), tt.warning) {
			t.Errorf("insecure %t: the log lacks %q:\n%s", tt.insecure, tt.warning, &log)
		}
		for path, want := range map[string]int{"/": tt.status, "/main.js": tt.status, "/healthz": http.StatusOK} {
			got := httptest.NewRecorder()
			if s.mux.ServeHTTP(got, httptest.NewRequest("GET", path, nil)); got.Code != want {
				t.Errorf("insecure %t: %s gave %d, want %d", tt.insecure, path, got.Code, want)
			}
		}
	}
}
