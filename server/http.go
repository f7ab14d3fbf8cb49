package server

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/ssmr/ssmr/server/console"
	"github.com/ssmr/ssmr/server/metrics"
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

// httpPort serves the probes, the metrics and the console.
//
// The port opens before the stores and closes after them, so that it answers during startup and shutdown. A later
// step of Start may add handlers to mux. Such handlers can be called after the components of that step have closed.
type httpPort struct {
	mux     *http.ServeMux
	url     string           // empty if the port is not open
	console *console.Console // nil if the port is not open, or serves no console
}

// serveHTTP opens the HTTP port, unless it is disabled, or it is the default port and cannot be bound.
func (n *Node) serveHTTP(context.Context) error {
	n.http.mux = http.NewServeMux()
	n.http.mux.HandleFunc("GET /healthz", n.health.serveLiveness)
	n.http.mux.HandleFunc("GET /readyz", n.health.serveReadiness)
	n.http.mux.Handle("GET /metrics", metrics.Handler(n.metricsSnapshot, n.log.With("part", "metrics")))
	if n.ports.http.address == nil {
		return nil
	}
	l, err := n.ports.http.listen()
	if err != nil && n.cfg.HTTPListenIsDefault {
		n.log.Warn("running without metrics, probes and console; choose another address with --http-listen", "reason", err)
		return nil
	} else if err != nil {
		return err
	}
	scheme := "http"
	if n.certs != nil {
		scheme = "https"
		l = tls.NewListener(l, &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return n.certs.ServerConfig(tls.VerifyClientCertIfGiven), nil
		}})
	}
	n.http.url = scheme + "://" + net.JoinHostPort(connectAddress(l.Addr()))

	requests, cancelRequests := context.WithCancel(context.Background())
	srv := &http.Server{
		Handler:           http.MaxBytesHandler(n.http.mux, maxHTTPBodyBytes),
		BaseContext:       func(net.Listener) context.Context { return requests },
		ReadHeaderTimeout: httpHeaderTimeout, ReadTimeout: httpReadTimeout, WriteTimeout: httpWriteTimeout, IdleTimeout: httpIdleTimeout,
		MaxHeaderBytes: maxHTTPHeaderBytes, ConnState: newHTTPConnections(maxHTTPConnections).track,
		// Any client can cause these messages, for example with a failed TLS handshake.
		ErrorLog: slog.NewLogLogger(n.log.With("part", "http").Handler(), slog.LevelDebug),
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			n.log.Warn("HTTP server stopped", "error", err)
		}
	}()
	n.onClose("HTTP port", func() error {
		cancelRequests()
		ctx, cancel := context.WithTimeout(context.Background(), httpCloseTimeout)
		defer cancel()
		err := srv.Shutdown(ctx)
		if errors.Is(err, context.DeadlineExceeded) {
			err = srv.Close()
		}
		<-served
		return err
	})
	return nil
}

// HTTPURL returns the URL of the HTTP port, without a trailing slash, or "" if the port is not open.
func (n *Node) HTTPURL() string { return n.http.url }

// connectAddress returns the host and port at which a client on this machine reaches a listener.
func connectAddress(listener net.Addr) (host, port string) {
	host, port, _ = net.SplitHostPort(listener.String())
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return host, port
}
