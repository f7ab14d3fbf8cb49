package server

import (
	"context"
	"errors"
	"net/http"
	"net/http/pprof"
	"time"
)

// serveProfiles starts the pprof HTTP server if debug-listen is configured.
func (n *Node) serveProfiles(context.Context) error {
	if n.ports.debug.address == nil {
		return nil
	}
	l, err := n.ports.debug.listen()
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	srv := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	served := make(chan struct{})
	go func() {
		defer close(served)
		if err := srv.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			n.log.Warn("profiling server stopped", "error", err)
		}
	}()
	n.onClose("profiles", func() error {
		err := srv.Close()
		<-served
		return err
	})
	return nil
}
