// Package httpport serves a node's probes, metrics and console, and the profiles on their own port.
package httpport

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"sync"
	"time"

	"github.com/ssmr/ssmr/server/node/ports"
	"github.com/ssmr/ssmr/server/observe/console"
)

// Limits of the HTTP port.
const (
	maxHTTPConnections = 128
	maxHTTPHeaderBytes = 32 << 10
	maxHTTPBodyBytes   = 64 << 10
	httpHeaderTimeout  = 5 * time.Second // includes the TLS handshake
	httpReadTimeout    = 10 * time.Second
	httpWriteTimeout   = 30 * time.Second
	httpIdleTimeout    = 30 * time.Second
	httpCloseTimeout   = 2 * time.Second // for the requests that are in flight at shutdown
)

// Config configures a Server.
type Config struct {
	Port ports.Port
	// Optional lets the node run without the port if it cannot be bound.
	Optional bool
	TLS      func() *tls.Config // nil if TLS is off
	Logger   *slog.Logger
}

// Probes answers the liveness and readiness probes, and the checks of load balancers. See health.Probes.
type Probes interface {
	ServeLiveness(http.ResponseWriter, *http.Request)
	ServeReadiness(http.ResponseWriter, *http.Request)
	ServeLeader(http.ResponseWriter, *http.Request)
}

// Server is the HTTP port. It opens before the stores and closes after them, so that it answers during startup and
// shutdown. Its handlers can therefore be called after the components that they use have closed.
type Server struct {
	URL     string           // without a trailing slash; empty if the port is not open
	Console *console.Console // nil if the port serves no console

	cfg  Config
	mux  *http.ServeMux
	stop func() error
}

// Open opens the HTTP port, unless it is disabled, or it is optional and cannot be bound.
func Open(cfg Config, probes Probes, metrics http.Handler) (*Server, error) {
	s := &Server{cfg: cfg, mux: http.NewServeMux(), stop: func() error { return nil }}
	s.mux.HandleFunc("GET /healthz", probes.ServeLiveness)
	s.mux.HandleFunc("GET /readyz", probes.ServeReadiness)
	s.mux.HandleFunc("GET /leader", probes.ServeLeader)
	s.mux.Handle("GET /metrics", metrics)
	if cfg.Port.Address == nil {
		return s, nil
	}
	l, err := cfg.Port.Listen()
	if err != nil && cfg.Optional {
		cfg.Logger.Warn("running without metrics, probes and console; choose another address with --http-listen", "reason", err)
		return s, nil
	} else if err != nil {
		return nil, err
	}
	scheme := "http"
	if cfg.TLS != nil {
		scheme = "https"
		l = tls.NewListener(l, &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return cfg.TLS(), nil }})
	}
	s.URL = scheme + "://" + net.JoinHostPort(ports.ConnectAddress(l.Addr()))

	requests, cancelRequests := context.WithCancel(context.Background())
	srv := &http.Server{
		Handler:           http.MaxBytesHandler(s.mux, maxHTTPBodyBytes),
		BaseContext:       func(net.Listener) context.Context { return requests },
		ReadHeaderTimeout: httpHeaderTimeout, ReadTimeout: httpReadTimeout, WriteTimeout: httpWriteTimeout, IdleTimeout: httpIdleTimeout,
		MaxHeaderBytes: maxHTTPHeaderBytes, ConnState: newHTTPConnections(maxHTTPConnections).track,
		// Any client can cause these messages, for example with a failed TLS handshake.
		ErrorLog: slog.NewLogLogger(cfg.Logger.With("part", "http").Handler(), slog.LevelDebug),
	}
	s.stop = serve(srv, l, cfg.Logger, "HTTP server stopped", func() error {
		cancelRequests()
		ctx, cancel := context.WithTimeout(context.Background(), httpCloseTimeout)
		defer cancel()
		if err := srv.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
		return srv.Close()
	})
	return s, nil
}

// Close closes the port. It does not close the console.
func (s *Server) Close() error { return s.stop() }

// serve runs srv in the background, and logs the message if srv stops by itself. The returned function calls shutDown and
// waits for srv.
func serve(srv *http.Server, l net.Listener, log *slog.Logger, message string, shutDown func() error) func() error {
	var running sync.WaitGroup
	running.Go(func() {
		if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			log.Warn(message, "error", err)
		}
	})
	return func() error {
		defer running.Wait()
		return shutDown()
	}
}

// ServeProfiles serves package pprof on a port until stop is called.
func ServeProfiles(port ports.Port, log *slog.Logger) (stop func() error, err error) {
	l, err := port.Listen()
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	srv := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	return serve(srv, l, log, "profiling server stopped", srv.Close), nil
}

// MountConsole adds the console to the port, if that is open. It sets cfg.Loopback.
//
// Without TLS or --insecure, the login form is not served to other machines. The node would reject their passwords, and
// an attacker on the network could alter the form to steal them.
func (s *Server) MountConsole(cfg console.Config, deps console.Dependencies) {
	if s.URL == "" {
		return
	}
	if cfg.Loopback = !s.cfg.Port.Exposed(); !cfg.Loopback && s.cfg.TLS == nil {
		address := s.cfg.Port.Address.String()
		if !cfg.Insecure {
			s.cfg.Logger.Warn("the console is off, because other machines can reach the HTTP port and it has no certificate (see --tls-dir)", "address", address)
			s.mux.HandleFunc("/", rejectConsole)
			return
		}
		s.cfg.Logger.Warn("insecure: the console accepts passwords in clear text from other machines (see --tls-dir)", "address", address)
	}
	s.Console = console.New(cfg, deps)
	s.mux.Handle("/", s.Console)
}

func rejectConsole(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "The console is off, because other machines can reach this port and it does not use TLS.\n"+
		"Give the node a certificate with --tls-dir, bind --http-listen to a loopback address, or accept the risk with --insecure.\n"+
		"/metrics, /healthz, /readyz and /leader are available.", http.StatusForbidden)
}
